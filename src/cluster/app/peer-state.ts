/**
 * The state of a peer, which `docs/design.md` draws. It has two dimensions, because the directory lock can become free at any
 * time: a standby may be promoted before `open()` has resolved, or after `close()` has begun.
 */
import { invariant } from '../../raft/invariant.ts';
import type { Debug } from '../../raft/types.ts';
import type { Standby } from '../sharing/standby.ts';

/** How far the peer is between `open()` and the end of `close()`. */
export type Phase = 'opening' | 'open' | 'closing' | 'faulted' | 'closed';

/** The peer's part in its data directory. Without a directory, it goes straight from `entering` to `active`. */
export type DirectoryRole =
  /** Has no worker yet. Waits for the lock, or for the active process to belong to a cluster (rule W1). */
  | { readonly name: 'entering'; readonly reason?: string }
  /** Runs as an in-memory replica, but has not reached the active process yet (W2). */
  | { readonly name: 'joining'; readonly standby: Standby; readonly reason?: string }
  /** Runs as an in-memory replica, and polls the lock. */
  | { readonly name: 'standby'; readonly standby: Standby }
  /** Has the lock, while its worker takes over the files (W3) or closes them (W7). `done` never rejects. */
  | { readonly name: 'promoting' | 'handingOver'; readonly standby: Standby; readonly done: Promise<void> }
  /** Runs as the directory's member. Has the lock until its worker has stopped. */
  | { readonly name: 'active'; readonly promotedAtMs?: number }
  /** A standby that will never be promoted, because it is faulted, is about to exit, or must start again. */
  | { readonly name: 'withdrawn'; readonly standby: Standby };

const NEXT_PHASES: Readonly<Record<Phase, readonly Phase[]>> = {
  opening: ['open', 'closing', 'faulted'],
  open: ['closing', 'faulted'],
  closing: ['closed', 'faulted'],
  faulted: ['closed'],
  closed: [],
};

const NEXT_ROLES: Readonly<Record<DirectoryRole['name'], readonly DirectoryRole['name'][]>> = {
  entering: ['active', 'joining'],
  joining: ['standby', 'withdrawn'],
  standby: ['promoting', 'withdrawn'],
  promoting: ['active', 'standby', 'withdrawn'],
  active: ['handingOver'],
  handingOver: ['standby', 'withdrawn'],
  withdrawn: [],
};

/** What entering each role means, for the debug output. */
const ROLE_TEXTS: Readonly<Record<DirectoryRole['name'], string>> = {
  entering: 'waits to enter its directory (W1)',
  joining: 'joins as a standby, because another process has locked its directory (W1)',
  standby: 'is a standby, and polls the lock of its directory (W2)',
  promoting: 'begins its promotion, because it has the data and got the lock of its directory (W3)',
  handingOver: 'hands its directory over, because a standby should run the store instead (W7)',
  active: 'runs the store itself',
  withdrawn: 'stops polling the lock of its directory, and will not be promoted',
};

const textOf = (role: DirectoryRole): string =>
  'reason' in role ? `${ROLE_TEXTS[role.name]}: ${role.reason}` : ROLE_TEXTS[role.name];

/** Allows only the transitions in the tables above. */
export class PeerState {
  readonly debug: Debug | undefined;
  #phase: Phase = 'opening';
  #role: DirectoryRole = { name: 'entering' };

  constructor(debug?: Debug) {
    this.debug = debug;
  }

  get role(): DirectoryRole {
    return this.#role;
  }

  /** Undefined in the roles `entering` and `active`. */
  get standby(): Standby | undefined {
    return 'standby' in this.#role ? this.#role.standby : undefined;
  }

  /** Resolves at the end of the promotion or handover that is in progress, if any. */
  get switching(): Promise<void> | undefined {
    return 'done' in this.#role ? this.#role.done : undefined;
  }

  /** Whether the phase or the role is one of `names`. */
  isIn(...names: readonly (Phase | DirectoryRole['name'])[]): boolean {
    return names.includes(this.#phase) || names.includes(this.#role.name);
  }

  setPhase(phase: Phase): void {
    invariant(NEXT_PHASES[this.#phase].includes(phase), `a peer cannot go from ${this.#phase} to ${phase}`);
    this.debug?.(`is ${phase}`);
    this.#phase = phase;
  }

  setRole(role: DirectoryRole): void {
    const from = this.#role.name;
    const to = role.name;
    invariant(from === to || NEXT_ROLES[from].includes(to), `a peer cannot go from ${from} to ${to}`);
    if (this.debug !== undefined && textOf(role) !== textOf(this.#role)) this.debug(textOf(role));
    this.#role = role;
  }
}
