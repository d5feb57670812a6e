/** A guest without its `Store`, for tests that need its executors. */
import { SpreadEngine } from '../../dist/cluster/spread/app/spread-engine.js';
import { checkOpenOptions } from '../../dist/options/open.js';
import { StoreEmitter } from '../../dist/store/monitoring/emitter.js';
import type { TestCluster } from '../support/cluster.js';

/** Starts a process that lacks all shards but shard 0, as `open` does. */
export async function openGuestEngine(
  cluster: TestCluster,
): Promise<{ engine: SpreadEngine } & AsyncDisposable> {
  const options = checkOpenOptions({ ...cluster.options('guest'), dir: undefined, replica: true });
  const engine = new SpreadEngine(options, new StoreEmitter('guest', options), {
    timeoutMs: options.openTimeoutMs,
  });
  await engine.start();
  return { engine, [Symbol.asyncDispose]: () => engine.close(Promise.resolve()) };
}
