/** Deliberate defects in the promotion of a directory (rules W1 to W7). */

import { Barriers } from '../../src/cluster/shard/barriers.ts';
import { ShardDriver } from '../../src/cluster/shard/shard-driver.ts';
import { Promotion } from '../../src/cluster/sharing/promotion.ts';
import { ShardSet } from '../../src/cluster/worker/shard-set.ts';
import { Lease } from '../../src/raft/lease.ts';
import { Raft } from '../../src/raft/raft.ts';
import { type Defect, replace, replaceGetter, rules } from './defect.ts';
import { SCENARIOS } from './scenarios.ts';

const SINGLE = { peers: 1, sharing: { waiting: 2, isGentle: false } } as const;

export const SHARING_DEFECTS = {
  'promotion-without-barrier': {
    text: 'W3: the process that takes over reports no promise, as if its id were new',
    symptom: /lease exclusivity|read lease/,
    install: () =>
      replace(ShardSet.prototype, 'begin', (original) => {
        return function (this: ShardSet, bootstrapped, kept) {
          return original.call(
            this,
            kept === undefined ? bootstrapped : { ...bootstrapped, restarted: false },
            kept,
          );
        };
      }),
    flavour: 'sharedDirectory',
    swarm: SINGLE,
  },
  'long-lease-with-followers': {
    text: 'E14: the lease of a sole voter stays much longer than a promise when a process connects',
    symptom: /lease exclusivity|read lease/,
    install: () => {
      const wasAlone = new WeakSet<Lease>();
      return replaceGetter(Lease.prototype, 'supportedUntil', (until, lease) => {
        if (lease.isAlone) wasAlone.add(lease);
        return wasAlone.has(lease) ? until + 1_000 : until;
      });
    },
    scenario: SCENARIOS.lateActive,
  },
  'grant-while-resting': {
    text: 'E16: a resting leader keeps its long lease when a standby requests a read lease',
    symptom: /lease exclusivity|read lease/,
    install: () =>
      replace(Lease.prototype, 'noteWork', (original) => {
        return function (this: Lease) {
          if (!this.isResting) original.call(this);
        };
      }),
    scenario: SCENARIOS.readsAfterRest,
  },
  'settled-despite-grants': {
    text: 'E15: a leader records its term as settled while its read leases still run',
    symptom: /lease exclusivity|read lease/,
    install: () =>
      replace(Raft.prototype, 'settledTerm', () => {
        return function (this: Raft) {
          return this.leads ? this.term : undefined;
        };
      }),
    flavour: 'sharedDirectory',
    swarm: SINGLE,
  },
  'settled-in-later-term': {
    text: 'E15: the record of a clean close still counts after a later run has led',
    symptom: /lease exclusivity|read lease/,
    rules: rules({ isSettled: () => true }),
    flavour: 'sharedDirectory',
    swarm: SINGLE,
  },
  'promotion-forgets-reads': {
    text: 'W4: the open read barriers end with the run as a replica',
    symptom: /liveness: .* reads/,
    install: () =>
      replace(ShardDriver.prototype, 'suspend', (original) => {
        return function (this: ShardDriver) {
          return { ...original.call(this), barriers: new Barriers(1) };
        };
      }),
    scenario: SCENARIOS.readsBeforePromotion,
  },
  'promotion-forgets-vote': {
    text: 'W3: the member continues with the term of the replica, even if the disk has a higher one with a vote',
    symptom: /one vote per term|monotone term|higher term than the stored|follows term/,
    install: () => replace(Promotion.prototype, 'hardStateOf', () => (_, term) => ({ term, vote: 0 })),
    flavour: 'sharedDirectory',
    swarm: { peers: 3 },
  },
  'promotion-keeps-older-term': {
    text: 'W5: the term on the disk is not raised to that of the replica',
    symptom: /higher term than the stored/,
    install: () => replace(Promotion.prototype, 'hardStateOf', () => (stored) => stored),
    scenario: SCENARIOS.standbyAhead,
  },
  'promotion-drops-later-entries': {
    text: 'W5: the log continues after the last applied entry, although the disk has acknowledged later ones',
    symptom: /state machine safety|leader completeness|LOST_STATE/,
    install: () =>
      replace(Promotion.prototype, 'storeApplied', (original) => {
        return async function (this: Promotion, kept, storage) {
          const { stored, state } = await original.call(this, kept, storage);
          if (state !== undefined) this.replaceAfter(kept.replicated.applied, kept.replicated, stored);
          return { stored, state };
        };
      }),
    flavour: 'sharedDirectory',
    swarm: SINGLE,
  },
  'promotion-stores-nothing': {
    text: 'W5: the applied entries that the disk lacks are not written',
    symptom: /W5: the log contains the last applied entry/,
    install: () => replace(Promotion.prototype, 'replaceAfter', () => () => {}),
    flavour: 'sharedDirectory',
    swarm: { peers: 3 },
  },
  'hand-over-skips-entries': {
    text: 'W7: the replica continues after the last entry of the member, although it has not applied all of them',
    symptom: /an entry cannot be applied/,
    install: () =>
      replace(Promotion.prototype, 'continueInMemory', (original) => {
        return async function (this: Promotion, kept, empty, machine) {
          const { stored, state } = await original.call(this, kept, empty, machine);
          const term = kept.replicated.term(stored.base.index + 1);
          const base = term === undefined ? stored.base : { index: stored.base.index + 1, term };
          await stored.log.setBase(base);
          return { stored: { ...stored, base }, state };
        };
      }),
    flavour: 'sharedDirectory',
    swarm: { peers: 3 },
  },
} as const satisfies Readonly<Record<string, Defect>>;
