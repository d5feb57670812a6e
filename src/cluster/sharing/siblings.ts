/**
 * Collects metrics from the other processes that share this directory (rule W8). Waiting processes are not connected to
 * each other, so the process with the directory lock relays their metrics.
 */
import { count, listOf, objectOf, optional } from '../../base/json-shape.js';
import { deferred, within } from '../../base/wait.js';
import { FrameKind } from '../../net/codec/frame.js';
import { decodeJson, encodeJson } from '../../net/codec/json-body.js';
import type { MemberId } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { Network } from '../transport.js';

/** Reply timeouts: how long a process with a blocked event loop can delay the metrics. Relaying takes longer. */
const REPLY_MS = { direct: 1_000, relayed: 1_500 } as const;

/** Dependencies of {@link Siblings}. */
export interface SiblingsDeps {
  readonly self: MemberId;
  readonly network: Pick<Network, 'send' | 'connected'>;
  readonly clock: Pick<Clock, 'now' | 'after'>;
  /** Returns the id of the process with the directory lock, or undefined if this process has it. */
  active(): MemberId | undefined;
  /** Asks the application's thread for the metrics of this process. */
  ownMetrics(): Promise<unknown>;
}

/** A request, or a reply if `metrics` is set. */
interface Body {
  readonly id: number;
  readonly metrics?: readonly unknown[];
}

export const BODY = objectOf<Body>({ id: count, metrics: optional(listOf(objectOf<unknown>({}))) });

/** Exchanges metrics among the processes that share a directory. The metrics are opaque to this thread. */
export class Siblings {
  readonly #deps: SiblingsDeps;
  readonly #pending = new Map<number, { readonly to: MemberId; end(metrics: readonly unknown[]): void }>();
  #lastId = 0;

  constructor(deps: SiblingsDeps) {
    this.#deps = deps;
  }

  /** Resolves to the metrics of the other processes that reply in time. Never rejects. */
  async metrics(except?: MemberId): Promise<readonly unknown[]> {
    const timeoutMs = this.#deps.active() === undefined ? REPLY_MS.direct : REPLY_MS.relayed;
    const asked = this.#neighbours().filter((id) => id !== except);
    return (await Promise.all(asked.map((id) => this.#ask(id, timeoutMs)))).flat();
  }

  /** Handles a request or a reply. */
  received(from: MemberId, body: Buffer): void {
    const { id, metrics } = decodeJson(body, BODY, 'metrics message');
    if (!this.#neighbours().includes(from)) return;
    if (metrics !== undefined) this.#pending.get(id)?.end(metrics);
    else void this.#reply(from, id);
  }

  /** Resolves the pending requests to a disconnected process with no metrics. */
  down(peer: MemberId): void {
    for (const { to, end } of this.#pending.values()) if (to === peer) end([]);
  }

  /** The processes of this directory to which this one has a connection. */
  #neighbours(): MemberId[] {
    const { self, network, active } = this.#deps;
    const peers = [...network.connected.values()];
    return peers.filter(({ id, waiting }) => id === active() || waiting?.active === self).map(({ id }) => id);
  }

  async #ask(to: MemberId, timeoutMs: number): Promise<readonly unknown[]> {
    const { network, clock } = this.#deps;
    const id = ++this.#lastId;
    if (!network.send(to, 'control', encodeJson(FrameKind.metrics, { id }))) return [];
    const { promise, resolve: end } = deferred<readonly unknown[]>();
    this.#pending.set(id, { to, end });
    const metrics = await within(promise, timeoutMs, { clock, onLate: () => [] });
    this.#pending.delete(id);
    return metrics;
  }

  async #reply(to: MemberId, id: number): Promise<void> {
    const { network, clock, ownMetrics } = this.#deps;
    const [own, others] = await Promise.all([
      within(ownMetrics(), REPLY_MS.direct, { clock }).catch(() => undefined),
      this.metrics(to),
    ]);
    const metrics = own === undefined ? others : [own, ...others];
    network.send(to, 'control', encodeJson(FrameKind.metrics, { id, metrics } satisfies Body));
  }
}
