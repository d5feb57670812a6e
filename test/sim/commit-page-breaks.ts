/** Deliberate defects in the rules of commit pages (F9 and F10). */

import { CommitPageDriver } from '../../src/cluster/shard/commit-page-driver.ts';
import { ReadLeaseDriver } from '../../src/cluster/shard/read-lease-driver.ts';
import { ShardDriver } from '../../src/cluster/shard/shard-driver.ts';
import { native } from '../../src/native/addon.ts';
import { Raft } from '../../src/raft/raft.ts';
import { RELIABLE_PAGES } from './commit-pages.ts';
import { type Defect, during, replace, replaceGetter, together } from './defect.ts';
import { SCENARIOS } from './scenarios.ts';
import { VirtualStateMachine } from './state-machine.ts';
import { switchOn } from './switches.ts';

const SINGLE = {
  flavour: 'sharedDirectory',
  swarm: { peers: 1, sharing: { waiting: 2, isGentle: false, pages: RELIABLE_PAGES } },
} as const;

const STALE_READ = /fresh read through a commit page/;

/** A time that no lease clock reaches. */
const NEVER_MS = 1e12;

export const COMMIT_PAGE_DEFECTS = {
  'page-marks-after-apply': {
    text: 'F10: the voter marks the keys of an entry in the page only after it has applied the entry',
    symptom: STALE_READ,
    install: switchOn('publishAfterApply'),
    ...SINGLE,
  },
  'page-misses-script-writes': {
    text: 'F10: a script does not mark the keys that it writes outside its KEYS',
    symptom: STALE_READ,
    install: switchOn('scriptsMarkNothing'),
    ...SINGLE,
  },
  'page-never-lapses': {
    text: 'F9: the page of a killed voter serves reads forever',
    symptom: STALE_READ,
    install: () =>
      replace(native, 'machineRenewPage', (renew) => (id, untilMs) => renew(id, untilMs > 0 ? NEVER_MS : 0)),
    scenario: SCENARIOS.pausedThroughPromotion,
  },
  'page-follows-long-lease': {
    text: 'F9: the page of a resting voter stays alive for as long as its long lease',
    symptom: /lease exclusivity: .* commit page/,
    install: () => replaceGetter(Raft.prototype, 'ordinaryLeaseMs', () => NEVER_MS),
    scenario: SCENARIOS.pausedThroughPromotion,
  },
  'page-outlasts-lease': {
    text: 'F9: the page stays alive while the voter has no lease',
    symptom: /length of a commit page/,
    install: () =>
      replace(CommitPageDriver.prototype, 'renew', (original) => {
        return function (this: CommitPageDriver) {
          original.call(this, NEVER_MS);
        };
      }),
    ...SINGLE,
  },
  'page-before-no-op': {
    text: "F9: a page is opened, alive and attached to before the term's no-op entry is applied",
    symptom: STALE_READ,
    install: () =>
      together(
        replaceGetter(CommitPageDriver.prototype, 'mayOpen', () => true),
        replaceGetter(CommitPageDriver.prototype, 'obstacle', () => undefined),
        replace(native, 'machineRenewPage', (renew) => (id, untilMs) => renew(id, untilMs || NEVER_MS)),
      ),
    scenario: SCENARIOS.restartPastStandby,
  },
  'page-without-bound': {
    text: 'F9: a new page does not mark all keys up to the commit index',
    symptom: STALE_READ,
    install: () => replace(native, 'machineOpenPrivatePage', (open) => (id, name) => open(id, name, 0)),
    scenario: SCENARIOS.writeBeforePage,
  },
  'page-survives-driver': {
    text: 'F9: close() and a handover leave the page open and alive',
    symptom: /lease exclusivity: .* commit page/,
    install: () =>
      during(ShardDriver.prototype, 'suspend', () =>
        together(
          replace(CommitPageDriver.prototype, 'renew', () => () => {}),
          replace(VirtualStateMachine.prototype, 'dropPage', (original) => {
            return function (this: VirtualStateMachine) {
              if (this.isAttached) original.call(this);
            };
          }),
        ),
      ),
    scenario: SCENARIOS.closeBesideStandby,
  },
  'page-survives-second-voter': {
    text: 'F9: the page stays open when a second voter is appended',
    symptom: /commit page of a sole voter/,
    install: () =>
      during(CommitPageDriver.prototype, 'check', () =>
        replaceGetter(Raft.prototype, 'hasSoleVoter', () => true),
      ),
    flavour: 'growingSharedDirectory',
  },
  'page-keeps-read-lease': {
    text: 'F9: an attached standby continues to request a read lease, so commits wait for it',
    symptom: /no read lease beside a commit page/,
    install: () =>
      replace(ReadLeaseDriver.prototype, 'beforeHeartbeat', (original) => {
        return function (this: ReadLeaseDriver, now) {
          original.call(this, now, false);
        };
      }),
    ...SINGLE,
  },
} as const satisfies Readonly<Record<string, Defect>>;
