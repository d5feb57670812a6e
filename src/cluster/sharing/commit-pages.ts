/**
 * Carries the commit pages of all shards from a sole voter to its standbys (rule F9). A standby connects to the directory's
 * second socket, and the voter replies with the descriptors. No frame is involved, so another release never sees a request.
 */

import { rethrowBug } from '../../base/bugs.ts';
import { messageOf } from '../../base/kinds.ts';
import { type NativeCommitPages, type NativePageRequest, native } from '../../native/addon.ts';
import type { Debug, Milliseconds } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';
import type { WorkerSetup } from '../protocol.ts';
import type { Alarm } from '../shard/alarm.ts';
import type { ShardDriver } from '../shard/shard-driver.ts';
import type { Network } from '../transport.ts';
import type { Lanes } from './lanes.ts';

/** How long a standby waits for a reply, and after a failure before it asks again. */
const RETRY_MS = 1_000;

/** What a voter replies to a standby. */
export interface PageOffer {
  /** The receiver must close them. */
  readonly pages: NativeCommitPages;
  /** Why the voter could not open a page, or else empty. */
  readonly refusal: string;
}

/** Dependencies of {@link CommitPages}. */
export interface CommitPagesDeps {
  readonly setup: WorkerSetup;
  readonly network: Pick<Network, 'connected' | 'active' | 'requestPages'>;
  readonly clock: Pick<Clock, 'now'>;
  readonly alarm: Pick<Alarm, 'maintainSoon'>;
  readonly lanes: Lanes;
  readonly debug: Debug | undefined;
  drivers(): readonly ShardDriver[];
}

/** Offers the pages on the active process, and requests them on a standby. */
export class CommitPages {
  readonly #deps: CommitPagesDeps;
  #request: NativePageRequest | undefined;
  /** When the request times out, or the next one may be sent. */
  #retryAtMs: Milliseconds = 0;
  #failure: string | undefined;

  constructor(deps: CommitPagesDeps) {
    this.#deps = deps;
  }

  /** Opens each page that may be opened, and returns all open ones. A store without standbys never opens any. */
  offer(): PageOffer {
    const { setup, drivers } = this.#deps;
    let refusal = '';
    try {
      for (const { page } of drivers()) page.open(setup.runId);
    } catch (error) {
      rethrowBug(error);
      refusal = `the active process cannot create it: ${messageOf(error)}`;
    }
    return { pages: native.commitPagesOf(setup.shards.map(({ keyspace }) => keyspace)), refusal };
  }

  /** On a standby without a page in this shard: the reason. */
  whyNone(driver: ShardDriver): string | undefined {
    if (this.#deps.setup.standbyOf === undefined || driver.page.exists) return undefined;
    return this.#obstacleOf(driver) ?? this.#failure ?? 'this process is attaching';
  }

  #obstacleOf({ page, raft }: ShardDriver): string | undefined {
    const { active, connected } = this.#deps.network;
    if (page.obstacle !== undefined) return page.obstacle;
    if (raft.leader !== active) return 'the voter is not a process of this directory';
    return connected.has(active) ? undefined : 'the active process is not connected';
  }

  /** Called in each maintenance pass. */
  maintain(): void {
    const { setup, network, lanes, drivers } = this.#deps;
    if (setup.standbyOf !== undefined) this.#attach();
    else if (![...network.connected.values()].some(({ waiting }) => waiting !== undefined))
      for (const { page } of drivers()) page.drop('no standby is connected');
    lanes.maintain();
  }

  #attach(): void {
    const { clock, alarm, network, drivers } = this.#deps;
    for (const { page } of drivers()) page.dropIfClosed();
    try {
      if (this.#request !== undefined) this.#receive(this.#request);
      else if (clock.now() >= this.#retryAtMs && this.#needsRequest) {
        this.#retryAtMs = clock.now() + RETRY_MS;
        this.#request = network.requestPages?.();
      }
    } catch (error) {
      rethrowBug(error);
      this.#fail(messageOf(error));
    }
    // Polling costs a few passes for each attachment, and needs no thread.
    if (this.#request !== undefined) alarm.maintainSoon();
  }

  get #needsRequest(): boolean {
    const { lanes, drivers } = this.#deps;
    return lanes.isWanted || drivers().some((driver) => this.#wantsPage(driver));
  }

  #wantsPage(driver: ShardDriver): boolean {
    return !driver.page.exists && this.#obstacleOf(driver) === undefined;
  }

  #receive(request: NativePageRequest): void {
    const { clock, alarm, network, lanes, drivers } = this.#deps;
    const pages = request.receive();
    if (pages === null) {
      if (clock.now() >= this.#retryAtMs) this.#fail('the active process does not reply');
      return;
    }
    const wanting = drivers().filter((driver) => this.#wantsPage(driver));
    try {
      for (const { page, raft } of wanting)
        page.attach(pages, network.connected.get(raft.leader)?.runId ?? '');
    } finally {
      pages.close();
    }
    if (wanting.length > 0 && !wanting.some(({ page }) => page.exists)) {
      this.#fail('the active process offers none that this release can use');
      return;
    }
    lanes.open(() => request.laneSocket());
    this.#endRequest();
    this.#failure = undefined;
    this.#retryAtMs = 0;
    // A shard may have caught up after the voter had replied.
    alarm.maintainSoon();
  }

  #fail(reason: string): void {
    this.#endRequest();
    if (reason !== this.#failure) this.#deps.debug?.(`cannot attach to the commit page: ${reason} (F9)`);
    this.#failure = reason;
  }

  /** Ends the request in flight, and closes the lanes. */
  close(): void {
    this.#endRequest();
    this.#deps.lanes.close();
  }

  #endRequest(): void {
    this.#request?.close();
    this.#request = undefined;
  }
}
