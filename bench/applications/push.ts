/** Message push: each request publishes a message, which each process receives for the users connected to it. */
import { type Application, dataTypesOf, expectEqual } from './application.ts';
import { clockMs } from './load.ts';

const CHANNEL = 'messages';
const TEXT = 'x'.repeat(100);

interface Message {
  /** Unique among the messages of all processes. */
  readonly number: number;
  readonly arrivalMs: number;
  readonly text: string;
}

/**
 * Every process must receive every message. Summing message numbers catches a duplicate that masks a loss.
 */
export const push: Application = {
  async start(client, { index, count }) {
    const { commands, subscribe } = dataTypesOf(client);
    const tally = { due: 0, delivered: 0, dueNumbers: 0, deliveredNumbers: 0 };
    const deliveries: number[] = [];
    await subscribe(CHANNEL, (json) => {
      const message: Message = JSON.parse(json);
      deliveries.push(clockMs() - message.arrivalMs);
      tally.delivered++;
      tally.deliveredNumbers += message.number;
    });
    let sent = 0;
    const request = async (arrivalMs: number): Promise<void> => {
      const message: Message = { number: ++sent * count + index, arrivalMs, text: TEXT };
      tally.due += count;
      tally.dueNumbers += count * message.number;
      await commands.publish(CHANNEL, JSON.stringify(message));
    };
    return { request, tally, deliveries };
  },
  async check(_, { due, delivered, dueNumbers, deliveredNumbers }) {
    expectEqual('the number of delivered messages', delivered, due);
    expectEqual('the sum of their numbers', deliveredNumbers, dueNumbers);
  },
};
