import { type Dispatched, nameOf } from '../command.ts';
import { Dispatcher } from '../connection/dispatcher.ts';
import { redirectionOfRequest } from '../topology/redirect.ts';
import { isOutdated } from './topology.ts';

/** The dispatcher of a connection to a process that may be missing some shards. */
export class PartialModeDispatcher extends Dispatcher {
  /**
   * A redirection waits until the topology is up to date, and `PartialModeWatcher` resumes the connection. If the request were
   * forwarded instead, it would overtake an earlier one that the client repeats after `MOVED`.
   */
  override dispatch(argv: readonly Buffer[]): Dispatched {
    const mayWait = this.client.cluster.isEnabled && isOutdated(this.server.recentTopology?.());
    if (mayWait && redirectionOfRequest(argv, nameOf(argv[0]), this.client, this.server)) return undefined;
    return super.dispatch(argv);
  }

  /** Commands such as `DEBUG POPULATE` choose their shards by themselves. */
  protected override noteOwnCommand(flags: readonly string[]): void {
    if (flags.includes('admin'))
      for (const shard of this.server.keyspaces.keys()) this.client.writtenShards.add(shard);
  }

  /** Another process can run a read. There the ids could name the inbox or trace of an unrelated client. */
  protected override scriptListeners(writes: boolean): string {
    return writes ? super.scriptListeners(writes) : '0 0';
  }
}
