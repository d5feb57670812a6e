/** A non-host without its `Store`, for tests that need its executors. */
import { PartialModeEngine } from '../../../dist/cluster/partial/app/partial-engine.js';
import { checkOpenOptions } from '../../../dist/options/open.js';
import { StoreEmitter } from '../../../dist/store/monitoring/emitter.js';
import type { TestCluster } from '../../support/cluster.ts';

/** Starts a process that lacks all shards but shard 0, as `open` does. */
export async function openNonHostEngine(
  cluster: TestCluster,
): Promise<{ engine: PartialModeEngine } & AsyncDisposable> {
  const options = checkOpenOptions({ ...cluster.options('nonHost'), dir: undefined, replica: true });
  const engine = new PartialModeEngine(options, new StoreEmitter('nonHost', options), {
    timeoutMs: options.openTimeoutMs,
  });
  await engine.start();
  return { engine, [Symbol.asyncDispose]: () => engine.close(Promise.resolve()) };
}
