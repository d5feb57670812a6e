/** Helpers for the tests of messages and changes. */
import { type OpenOptions, open, type Store } from 'holdfast';
import { type Address, RawClient } from '../../resp-server/raw-client.ts';

/** For `expect.poll` on a busy machine. */
export const PATIENT = { timeout: 15_000, interval: 10 };

/** Returns the next items, and leaves the iterator open. */
export async function take<T>(feed: AsyncIterator<T>, count: number): Promise<T[]> {
  const items: T[] = [];
  while (items.length < count) items.push((await feed.next()).value);
  return items;
}

/** Opens a light client that tries the stores in their order. */
export function lightClient(stores: readonly Store[], options: OpenOptions = {}): Promise<Store> {
  return open({ connect: stores.map(({ respAddress }) => `127.0.0.1:${respAddress?.port}`), ...options });
}

/**
 * Runs steps such as `a MULTI; GET k; EXEC` on the clients `a` and `b`. Returns all bytes that both have received
 * after each step. `@b` is replaced by the id of `b`.
 */
export async function transcript(
  address: Address | undefined,
  protocol: number,
  steps: readonly string[],
): Promise<string[]> {
  using a = await RawClient.connect(address);
  using b = await RawClient.connect(address);
  const id = (await b.ask(['CLIENT', 'ID'])).slice(1, -2);
  const received = (client: RawClient) => client.ask(['PING', 'end'], '\r\nend\r\n');
  for (const client of [a, b]) {
    client.command('HELLO', String(protocol));
    await received(client);
  }
  const lines: string[] = [];
  for (const step of steps) {
    const [sender, other] = step.startsWith('a') ? [a, b] : [b, a];
    sender.send(`${step.slice(2).replaceAll('; ', '\r\n').replace('@b', id)}\r\n`);
    const bytes = [await received(sender), await received(other), await received(sender)];
    lines.push(`${step} => ${bytes.join('| ').replaceAll('\r\n', ' ')}`);
  }
  return lines;
}
