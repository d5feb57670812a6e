/** An application process for the `resharding` question. With holdfast, it is also a peer. */
import type { SeededRandom } from '../../../test/support/random.ts';
import { serve } from '../../../test/support/script.ts';
import type { Place } from '../../applications/application.ts';
import { randomFor } from '../../applications/data.ts';
import { atFullSpeed } from '../../applications/load.ts';
import { median } from '../../harness/statistics.ts';
import type { Client, Connection } from '../../systems/clients/client.ts';
import { connect } from '../../systems/clients/connect.ts';
import { GROUP_KEYS, OwnKeys } from './data.ts';
import { Traffic } from './traffic.ts';

const state: { client?: Client; keys?: OwnKeys; random?: SeededRandom; traffic?: Traffic } = {};

function need<T>(part: T | undefined): T {
  if (part === undefined) throw new Error('the process is not ready for this call');
  return part;
}

const commands = () => need(state.client?.dataTypes).commands;

const functions = {
  async connect(connection: Connection): Promise<void> {
    state.client = await connect(connection);
  },
  close: () => need(state.client).close(),
  status: () => need(state.client?.peer).status(),
  /** Returns false if the change needs more time than the store's `timeoutMs`. */
  async changeMember(method: 'add' | 'remove', name: string): Promise<boolean> {
    try {
      await need(state.client?.peer).members[method](name);
      return true;
    } catch (error) {
      if ((error as { code?: string }).code === 'TIMEOUT') return false;
      throw error;
    }
  },

  fill(place: Place, groups: number): Promise<void> {
    state.keys = new OwnKeys(place, groups);
    state.random = randomFor(place);
    return state.keys.fill(commands());
  },
  verify: () => need(state.keys).verify(commands()),
  startTraffic(): void {
    state.traffic = new Traffic(need(state.client), need(state.keys), need(state.random));
  },
  stopTraffic: () => need(state.traffic).stop(),
  /** Returns the median latency of sequential calls on random keys in `groups`, in milliseconds. */
  async timeCalls(kind: 'read' | 'write', groups: readonly number[], seconds: number): Promise<number> {
    const [client, keys, random] = [need(state.client), need(state.keys), need(state.random)];
    const latenciesMs = await atFullSpeed({ inFlight: 1, seconds }, async () => {
      const at = random.pick(groups) * GROUP_KEYS + random.below(GROUP_KEYS);
      if (kind === 'write') await keys.write(at, client.set);
      else keys.check(at, await client.get(keys.keyOf(at)));
    });
    return median(latenciesMs);
  },
};

/** The functions that the parent can call. */
export type ProcessFunctions = typeof functions;

serve(functions);
