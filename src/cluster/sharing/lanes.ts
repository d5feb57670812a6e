/**
 * Decides when a sole voter and a standby have a lane (rule G13). The lane is the connection over which the standby has
 * asked for the commit pages. `native/src/log/lanes.rs` carries the frames, and resends them when a lane closes.
 */

import { rethrowBug } from '../../base/bugs.ts';
import { messageOf } from '../../base/kinds.ts';
import type { DiskThread } from '../../disk/disk-thread.ts';
import type { NativeLaneSocket, NativeLogs } from '../../native/addon.ts';
import type { Debug, MemberId, Milliseconds } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';
import type { ShardDriver } from '../shard/shard-driver.ts';
import type { Network } from '../transport.ts';

/** The least time between two lanes of a standby. It lets a configuration that closed a lane cross the bulk connection. */
const REOPEN_MS = 1_000;

/** Dependencies of {@link Lanes}. */
export interface LanesDeps {
  readonly logDriver: { readonly logs: NativeLogs; advanceSoon(): void };
  readonly disk: Pick<DiskThread, 'isRunning' | 'keepRunning'>;
  readonly network: Pick<Network, 'active' | 'isUp'>;
  readonly clock: Pick<Clock, 'now'>;
  readonly debug: Debug | undefined;
  drivers(): readonly ShardDriver[];
}

/** The lanes of a process. */
export class Lanes {
  readonly #deps: LanesDeps;
  #isUsed = false;
  #reopenAtMs: Milliseconds = 0;

  constructor(deps: LanesDeps) {
    this.#deps = deps;
  }

  /** Whether any lane was opened or accepted since the last {@link close}. */
  get isUsed(): boolean {
    return this.#isUsed;
  }

  /** The number of connected processes that have a lane. */
  get count(): number {
    return this.#isUsed ? this.#deps.logDriver.logs.laneCount() : 0;
  }

  /** Whether this process is a standby that should ask for a lane. */
  get isWanted(): boolean {
    const { network, clock } = this.#deps;
    const isConnected = network.active !== undefined && network.isUp(network.active);
    return isConnected && this.#hasAllPages && this.count === 0 && clock.now() >= this.#reopenAtMs;
  }

  /** A second voter closes the pages, and so the lanes. */
  get #hasAllPages(): boolean {
    const drivers = this.#deps.drivers();
    return drivers.length > 0 && drivers.every(({ page }) => page.exists);
  }

  /** On the voter: keeps a connection on which it has offered the pages. */
  accept(socketOf: () => NativeLaneSocket): void {
    if (this.#hasAllPages) this.#add(() => this.#deps.logDriver.logs.acceptLane(socketOf()));
  }

  /** On a standby: keeps the connection on which it has received the pages. */
  open(socketOf: () => NativeLaneSocket): void {
    const { logDriver, disk, network, clock, debug, drivers } = this.#deps;
    if (!this.isWanted) return;
    this.#reopenAtMs = clock.now() + REOPEN_MS;
    this.#add(() => {
      disk.keepRunning(true);
      logDriver.logs.openLane(socketOf(), drivers()[0]?.raft.status().id ?? 0, network.active ?? 0);
      debug?.('opens a lane to the active process (G13)');
    });
  }

  /** After a failure, such as a lack of descriptors, the frames stay on the bulk connection. */
  #add(add: () => void): void {
    this.#isUsed = true;
    try {
      add();
    } catch (error) {
      rethrowBug(error);
      this.#deps.debug?.(`has no lane: ${messageOf(error)} (G13)`);
    }
    this.#deps.logDriver.advanceSoon();
  }

  /** Called in each maintenance pass. */
  maintain(): void {
    if (this.#isUsed && !(this.#hasAllPages && this.#deps.disk.isRunning)) this.close();
  }

  /** See {@link Network.fence}. */
  fence(peer: MemberId): void {
    const { logDriver } = this.#deps;
    if (!this.#isUsed) return;
    logDriver.logs.fenceLane(peer);
    logDriver.advanceSoon();
  }

  /** The connections to a peer are closed. */
  down(peer: MemberId): void {
    const { logDriver, clock } = this.#deps;
    if (this.#isUsed) logDriver.logs.closeLanes(clock.now(), peer);
  }

  /** Closes all lanes. */
  close(): void {
    const { logDriver, disk, clock } = this.#deps;
    if (!this.#isUsed) return;
    this.#isUsed = false;
    logDriver.logs.closeLanes(clock.now());
    logDriver.advanceSoon();
    disk.keepRunning(false);
  }
}
