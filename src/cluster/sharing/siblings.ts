/**
 * Sends a request to the other processes that share this directory, and collects their answers (rule W8). Standbys are
 * not connected to each other, so the active process relays both.
 */
import { logBug } from '../../base/bugs.ts';
import { anything, boolean, count, listOf, objectOf, optional, string } from '../../base/json-shape.ts';
import { deferred, within } from '../../base/wait.ts';
import { NO_REPLY, type SiblingRequest } from '../../engine/engine.ts';
import { FrameKind } from '../../net/codec/frame.ts';
import { decodeJson, encodeJson } from '../../net/codec/json-body.ts';
import type { MemberId } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';
import type { Network } from '../transport.ts';

/** Reply timeouts: how long a process with a blocked event loop can delay a request. Relaying takes longer. */
const REPLY_MS = { direct: 1_000, relayed: 1_500 } as const;

/** Dependencies of {@link Siblings}. */
export interface SiblingsDeps {
  readonly self: MemberId;
  readonly network: Pick<Network, 'send' | 'connected'>;
  readonly clock: Pick<Clock, 'now' | 'after'>;
  /** Returns the id of the process with the directory lock, or undefined if this process has it. */
  active(): MemberId | undefined;
  /** Returns how many open processes wait for the lock that this process has, connected or not. */
  countOpenStandbys(): number;
  /** Asks the application's thread for the answer of this process, if it has one. */
  answer(request: SiblingRequest): Promise<unknown>;
}

/** A request, or else a reply. */
interface Body {
  readonly id: number;
  readonly request?: SiblingRequest;
  readonly answers?: readonly unknown[];
}

export const BODY = objectOf<Body>({
  id: count,
  request: optional(
    objectOf<SiblingRequest>({ topic: string, value: anything, countsAbsent: optional(boolean) }),
  ),
  answers: optional(listOf(objectOf<unknown>({}))),
});

/** Exchanges requests among the processes that share a directory. Their contents are opaque to this thread. */
export class Siblings {
  readonly #deps: SiblingsDeps;
  readonly #pending = new Map<number, { readonly to: MemberId; end(answers: readonly unknown[]): void }>();
  #lastId = 0;

  constructor(deps: SiblingsDeps) {
    this.#deps = deps;
  }

  /** Resolves to the answers of the other processes, with {@link NO_REPLY} for any that fail, are late or are unreachable. Never rejects. */
  async ask(request: SiblingRequest, except?: MemberId): Promise<readonly unknown[]> {
    const active = this.#deps.active();
    const timeoutMs = active === undefined ? REPLY_MS.direct : REPLY_MS.relayed;
    const asked = (active === undefined ? this.#neighbours() : [active]).filter((id) => id !== except);
    const isAnyAbsent = request.countsAbsent && this.#isAnyAbsent();
    const answers = (await Promise.all(asked.map((id) => this.#ask(id, request, timeoutMs)))).flat();
    return isAnyAbsent ? [...answers, NO_REPLY] : answers;
  }

  /** Handles a request or a reply. */
  received(from: MemberId, body: Buffer): void {
    const { id, request, answers = [] } = decodeJson(body, BODY, 'siblings message');
    if (!this.#neighbours().includes(from)) return;
    if (request === undefined) this.#pending.get(id)?.end(answers);
    else void this.#reply(from, id, request);
  }

  /** Resolves the pending requests to a disconnected process. */
  down(peer: MemberId): void {
    for (const { to, end } of this.#pending.values()) if (to === peer) end([NO_REPLY]);
  }

  /** A process that is opening or closing does not count, or every deploy would make the answers incomplete. */
  #isAnyAbsent(): boolean {
    const { network, countOpenStandbys } = this.#deps;
    const reports = this.#neighbours().map((id) => network.connected.get(id)?.report);
    return countOpenStandbys() > reports.filter((report) => report?.hasJoined).length;
  }

  /** The processes of this directory to which this one has a connection. */
  #neighbours(): MemberId[] {
    const { self, network, active } = this.#deps;
    const peers = [...network.connected.values()];
    return peers.filter(({ id, waiting }) => id === active() || waiting?.active === self).map(({ id }) => id);
  }

  async #ask(to: MemberId, request: SiblingRequest, timeoutMs: number): Promise<readonly unknown[]> {
    const { network, clock } = this.#deps;
    const id = ++this.#lastId;
    if (!network.send(to, 'control', encodeJson(FrameKind.siblings, { id, request }))) return [NO_REPLY];
    const { promise, resolve: end } = deferred<readonly unknown[]>();
    this.#pending.set(id, { to, end });
    const answers = await within(promise, timeoutMs, { clock, onLate: () => [NO_REPLY] });
    this.#pending.delete(id);
    return answers;
  }

  async #ownAnswer(request: SiblingRequest): Promise<unknown> {
    const { clock, answer } = this.#deps;
    try {
      return await within(answer(request), REPLY_MS.direct, { clock, onLate: () => NO_REPLY });
    } catch (error) {
      logBug(error);
      return NO_REPLY;
    }
  }

  async #reply(to: MemberId, id: number, request: SiblingRequest): Promise<void> {
    const { network } = this.#deps;
    const [own, others] = await Promise.all([this.#ownAnswer(request), this.ask(request, to)]);
    const answers = own === undefined ? others : [own, ...others];
    network.send(to, 'control', encodeJson(FrameKind.siblings, { id, answers } satisfies Body));
  }
}
