/**
 * Peer discovery. Polls a source of addresses, and identifies the process at each address with a probe: a handshake
 * that authenticates both sides but grants no access. The `Link` then connects to these processes by name, just as it
 * does to named peers.
 */
import { isIPv6 } from 'node:net';
import { isBug } from '../../base/bugs.ts';
import type { HoldfastError } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import { limits } from '../../base/limits.ts';
import { parseAddress } from '../../net/address.ts';
import { refuseForwarding } from '../../net/forwarding.ts';
import type { Hello } from '../../net/handshake.ts';
import { hostLookup } from '../../net/host-lookup.ts';
import type { LinkTarget } from '../../net/link-targets.ts';
import { probePeer } from '../../net/status-client.ts';
import type { PeerCredentials } from '../../net/tls.ts';
import { memberIdOf } from '../../raft/configuration.ts';
import type { MemberId, Milliseconds } from '../../raft/types.ts';
import { type Clock, processClock, repeat } from '../clock.ts';
import { type AddressReader, checkAddresses, EmptyListError } from './addresses.ts';
import {
  type Connected,
  type FoundProcess,
  isProbeBug,
  type ListAnswer,
  type PeerList,
} from './peer-list.ts';

/** What a {@link DiscoveredList} needs from its process. */
export interface DiscoveryDeps {
  /** A random id for each start, by which this process recognizes that a probe has reached itself. */
  readonly runId: string;
  /** Called for each probe, because certificates can change. */
  credentials(): PeerCredentials;
  /** I10: whether to reject a process that is reached through a relay rather than at the listed address itself. */
  readonly refusesForwarding: boolean;
  /** Whether the `Link` is connected to a process. */
  isUp(id: MemberId): boolean;
  /** Whether this process is blocked on the peer list, in which case lookups and probes run more often. */
  isUrgent(): boolean;
  /** Called after each lookup, successful or not, and whenever the result of a probe changes. */
  onChange(): void;
  /** Called for every probe that is refused, for example because of a wrong secret. */
  onRefused(error: HoldfastError): void;
  /** Faults the store. */
  onBug(bug: unknown): void;
  /** Overrides for the simulator: the clock, and the probe handshake. */
  readonly clock?: Pick<Clock, 'now' | 'after'>;
  readonly probe?: (address: string) => Promise<Hello>;
}

/** The intervals and timeout of a {@link DiscoveredList}, in milliseconds. */
export interface Pace {
  /** Interval between lookups. */
  readonly askMs: Milliseconds;
  readonly urgentAskMs: Milliseconds;
  /** Timeout of a lookup. */
  readonly answerMs: Milliseconds;
  /** Interval between probes of an address. Unless `isUrgent()`, it backs off exponentially up to `askMs`. */
  readonly probeMs: Milliseconds;
}

const PACE: Pace = { askMs: 5_000, urgentAskMs: 1_000, answerMs: 10_000, probeMs: 250 };
/** Maximum number of concurrent probes, so that a long list cannot exhaust the application's file descriptors. */
const PROBES_MAX = 32;
/** Transient errors, from a process that is down or overloaded. Any other code means that it refuses us. */
const PASSING_CODES: ReadonlySet<string> = new Set(['IO', 'BUSY', 'CLOSING']);

/** An address from the latest lookup, and the results of probing it. */
class Listed {
  readonly address: string;
  /** For an address with a host name: keeps slow lookups from piling up. */
  readonly lookup = hostLookup();
  process: (FoundProcess & Pick<Hello, 'name' | 'runId'>) | undefined;
  error: HoldfastError | undefined;
  /** Set while a test handshake with this address is in flight. */
  probe: AbortController | undefined;
  /** When the last probe finished. */
  probedAtMs = Number.NEGATIVE_INFINITY;
  /** Number of probes since the process at this address was last connected. Drives the backoff. */
  attempts = 0;
  /** Set from when an unlisted process connects until a probe that started afterwards has finished. */
  recheck: 'due' | 'running' | undefined;

  constructor(address: string) {
    this.address = address;
  }

  get isIPv6(): boolean {
    return isIPv6(parseAddress(this.address).host);
  }

  get isRefused(): boolean {
    return this.error !== undefined && !PASSING_CODES.has(this.error.code);
  }
}

/** A peer list whose addresses come from DNS, a function, or a constant array without names. */
export class DiscoveredList implements PeerList {
  readonly fixed = undefined;
  answer: ListAnswer | undefined;
  problem: string | undefined;
  isEmpty = false;
  ownAddress = '';
  readonly #reader: AddressReader;
  readonly #deps: DiscoveryDeps;
  readonly #pace: Pace;
  readonly #clock: Pick<Clock, 'now' | 'after'>;
  #listed = new Map<string, Listed>();
  /** The run ids of the connected processes that may vote, at the last {@link identify}. */
  #identified = '';
  /** Set while a lookup is in flight. */
  #question: AbortController | undefined;
  #askedAtMs = Number.NEGATIVE_INFINITY;
  /** The in-flight lookup and probes, which {@link close} waits for. */
  #asking: Promise<void> | undefined;
  readonly #probes = new Set<Promise<void>>();
  #stopTicks: (() => void) | undefined;
  #isClosed = false;

  constructor(reader: AddressReader, deps: DiscoveryDeps, pace: Pace = PACE) {
    this.#reader = reader;
    this.#deps = deps;
    this.#pace = pace;
    this.#clock = deps.clock ?? processClock;
  }

  get constant(): readonly string[] | undefined {
    return this.#reader.constant;
  }

  get isProbed(): boolean {
    const all = [...this.#listed.values()];
    return this.answer !== undefined && all.every((one) => Number.isFinite(one.probedAtMs) && !one.recheck);
  }

  /** Only a constant list is compared with the addresses of other processes. */
  identify(connected: readonly (Connected & Pick<Hello, 'peerKind'>)[]): void {
    if (this.constant === undefined) return;
    const members = connected.filter(({ peerKind }) => peerKind === 'member');
    const runIds = members.map(({ runId }) => runId).join();
    // A disconnect counts too, because it may be the predecessor's, whose address has seemed taken so far.
    if (runIds === this.#identified) return;
    this.#identified = runIds;
    if (members.every(({ address }) => this.#listed.has(address))) return;
    for (const listed of this.#listed.values()) if (!this.#isTaken(listed)) listed.recheck = 'due';
    this.#startProbes();
  }

  /** Whether the process at an address is known, because it is this one or is connected. */
  #isTaken({ process }: Listed): boolean {
    return process !== undefined && (process.runId === this.#deps.runId || this.#deps.isUp(process.id));
  }

  /** Starts polling. The `Link` should already be listening, so that the first probe finds this process. */
  start(): void {
    if (this.#isClosed || this.#stopTicks !== undefined) return;
    this.#stopTicks = repeat(this.#clock, this.#pace.probeMs, () => this.#tick());
    this.#tick();
  }

  /** Aborts the in-flight lookup and probes. No callback is called afterwards. Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopTicks?.();
    this.#question?.abort();
    for (const listed of this.#listed.values()) listed.probe?.abort();
    await Promise.all([this.#asking, ...this.#probes]);
    this.#reader.close?.();
  }

  targets(): readonly LinkTarget[] {
    const targets = new Map<MemberId, LinkTarget>();
    for (const { address, process } of this.#listed.values()) {
      if (process === undefined || process.runId === this.#deps.runId || targets.has(process.id)) continue;
      targets.set(process.id, { name: process.name, address, id: process.id });
    }
    return [...targets.values()];
  }

  processAt(address: string): FoundProcess | undefined {
    return this.#listed.get(address)?.process;
  }

  errorAt(address: string): string | undefined {
    return this.#listed.get(address)?.error?.message;
  }

  refusalAt(address: string): Error | undefined {
    const listed = this.#listed.get(address);
    return listed?.isRefused ? listed.error : undefined;
  }

  #tick(): void {
    const everyMs = this.#deps.isUrgent() ? this.#pace.urgentAskMs : this.#pace.askMs;
    if (this.#question === undefined && this.#clock.now() - this.#askedAtMs >= everyMs)
      this.#asking = this.#ask();
    this.#startProbes();
  }

  async #ask(): Promise<void> {
    const { answerMs } = this.#pace;
    const question = new AbortController();
    const askedAtMs = this.#clock.now();
    this.#question = question;
    this.#askedAtMs = askedAtMs;
    const cancel = this.#clock.after(answerMs, () => question.abort());
    try {
      this.#accept({ addresses: checkAddresses(await this.#reader.read(question.signal)), askedAtMs });
    } catch (error) {
      if (isBug(error)) this.#deps.onBug(error);
      const reason = question.signal.aborted ? `no answer within ${answerMs} ms` : messageOf(error);
      this.problem = `cannot get the peers from ${this.#reader.label}: ${reason}`;
      this.isEmpty = error instanceof EmptyListError;
    }
    cancel();
    this.#question = undefined;
    this.#changed();
    this.#startProbes();
  }

  #accept(answer: ListAnswer): void {
    const before = this.#listed;
    this.#listed = new Map(answer.addresses.map((one) => [one, before.get(one) ?? new Listed(one)]));
    for (const { address, probe } of before.values()) if (!this.#listed.has(address)) probe?.abort();
    this.answer = answer;
    this.problem = undefined;
    this.isEmpty = false;
    this.#findOwnAddress();
  }

  /** Probes the addresses without a connected process. Those that have waited longest come first. */
  #startProbes(): void {
    if (this.#isClosed) return;
    const nowMs = this.#clock.now();
    const isUrgent = this.#deps.isUrgent();
    const due: Listed[] = [];
    for (const listed of this.#listed.values()) {
      const { probe, probedAtMs, recheck } = listed;
      if (this.#isTaken(listed) && !recheck) listed.attempts = 0;
      else if (probe === undefined && nowMs - probedAtMs >= this.#delayOf(listed, isUrgent)) due.push(listed);
    }
    due.sort((a, b) => Math.sign(a.probedAtMs - b.probedAtMs) || 0);
    for (const listed of due.slice(0, PROBES_MAX - this.#probes.size)) {
      const probing: Promise<void> = this.#probe(listed).then(() => {
        this.#probes.delete(probing);
        this.#startProbes();
      });
      this.#probes.add(probing);
    }
  }

  #delayOf({ isRefused, attempts, recheck }: Listed, isUrgent: boolean): Milliseconds {
    if (recheck) return 0;
    const { probeMs, askMs } = this.#pace;
    const delayMs = isUrgent ? probeMs : Math.min(askMs, probeMs * 2 ** attempts);
    // Retry refused probes slowly, because both sides log every refusal.
    return isRefused ? Math.max(delayMs, limits.linkRefusedRetryMs) : delayMs;
  }

  async #probe(listed: Listed): Promise<void> {
    const { address, process: before, error: errorBefore } = listed;
    listed.probe = new AbortController();
    listed.recheck &&= 'running';
    const { signal } = listed.probe;
    try {
      const hello = await probeAddress(this.#deps, address, signal, listed.lookup);
      if (!signal.aborted) this.#found(listed, hello);
    } catch (error) {
      if (isProbeBug(error)) this.#deps.onBug(error);
      // Forget the process that was here. It may have moved and reconnected from elsewhere, and must not be mistaken
      // for the unknown process that has this address now.
      listed.process = undefined;
      listed.error = error as HoldfastError;
    }
    listed.probe = undefined;
    listed.probedAtMs = this.#clock.now();
    listed.attempts += 1;
    const isRechecked = listed.recheck === 'running';
    if (isRechecked) listed.recheck = undefined;
    if (signal.aborted) return;
    const { process, error } = listed;
    if (error !== undefined && listed.isRefused) this.#deps.onRefused(error);
    if (
      this.#findOwnAddress() ||
      isRechecked ||
      process !== before ||
      error?.message !== errorBefore?.message
    )
      this.#changed();
  }

  #found(listed: Listed, { name, incarnation, runId, listeningMs = 0 }: Hello): void {
    const id = memberIdOf(incarnation);
    listed.error = undefined;
    if (listed.process?.runId === runId) return;
    // A process with `dir` keeps its id when it restarts at another address. Clear its old address, which would
    // otherwise look connected and never be probed again. The exception is our own id: another process with that id
    // runs on a copy of our directory (rule I6), and must stay listed.
    for (const other of runId === this.#deps.runId ? [] : this.#listed.values()) {
      if (other.process?.id === id && ![runId, this.#deps.runId].includes(other.process.runId))
        other.process = undefined;
    }
    const nowMs = this.#clock.now();
    listed.process = { id, name, runId, sinceMs: nowMs, startedAtMs: nowMs - listeningMs };
  }

  /**
   * Sets `ownAddress` once a probe has reached this process, and returns whether this call set it. IPv4 is preferred,
   * because Redis clients are redirected to the same host and `resp.host` is often `0.0.0.0`. So an IPv6 address is
   * chosen only after every IPv4 address has been probed once.
   */
  #findOwnAddress(): boolean {
    if (this.ownAddress !== '') return false;
    const all = [...this.#listed.values()];
    const own = all.filter(({ process }) => process?.runId === this.#deps.runId);
    const mayFindIPv4 = all.some((listed) => !listed.isIPv6 && !Number.isFinite(listed.probedAtMs));
    const chosen = own.find((listed) => !listed.isIPv6) ?? (mayFindIPv4 ? undefined : own[0]);
    this.ownAddress = chosen?.address ?? '';
    return chosen !== undefined;
  }

  #changed(): void {
    if (!this.#isClosed) this.#deps.onChange();
  }
}

/** Resolves to the authenticated identity of the process at `address`. */
export function probeAddress(
  deps: DiscoveryDeps,
  address: string,
  signal: AbortSignal,
  lookup = hostLookup(),
): Promise<Hello> {
  const checkForwarding = deps.refusesForwarding ? refuseForwarding : undefined;
  const options = { name: 'discovery probe', signal, lookup, checkForwarding };
  return deps.probe?.(address) ?? probePeer(address, deps.credentials(), limits.linkHandshakeMs, options);
}
