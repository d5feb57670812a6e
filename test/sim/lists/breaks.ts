/** Deliberate defects in the roll call, and in the rules that keep the votes on listed processes. */

import { Membership } from '../../../src/cluster/members/membership.ts';
import { Mesh } from '../../../src/cluster/members/mesh.ts';
import { Evidence } from '../../../src/cluster/members/own-cluster.ts';
import { Succession } from '../../../src/cluster/members/succession.ts';
import { RollCall } from '../../../src/cluster/roll-call/roll-call.ts';
import { Round } from '../../../src/cluster/roll-call/round.ts';
import { RollCallRules } from '../../../src/cluster/roll-call/rules.ts';
import { Barriers } from '../../../src/cluster/shard/barriers.ts';
import { ShardDriver } from '../../../src/cluster/shard/shard-driver.ts';
import { ListedPeers } from '../../../src/cluster/worker/listed-peers.ts';
import { PeerWorker } from '../../../src/cluster/worker/peer-worker.ts';
import { DiskThread } from '../../../src/disk/disk-thread.ts';
import type { Hello } from '../../../src/net/handshake.ts';
import { type Member, revisionOf } from '../../../src/raft/configuration.ts';
import { VoterLease } from '../../../src/raft/lease.ts';
import { Raft } from '../../../src/raft/raft.ts';
import { type Defect, eachLog, replace, replaceGetter, rules, together } from '../defect.ts';
import { VirtualLink } from '../link.ts';
import { NEIGHBOUR_IDS } from '../peer.ts';
import { DISK_SCENARIOS } from './bad-disks.ts';
import { Deployment } from './deployment.ts';
import { IDENTITY_SCENARIOS } from './identity.ts';
import { LIST_SCENARIOS } from './scenarios.ts';
import { STALE_DNS_SCENARIOS } from './stale-dns.ts';

const NOTHING = () => () => {};
const OVERRULED = /no needless roll call|no loss for a survivor/;
const TWO_LEADERS = /election safety|state machine safety|one lineage/;

/** Returns an `install` that replaces one decision of the roll call. */
function decides<K extends keyof RollCallRules>(name: K, wrong: RollCallRules[K]) {
  return () => replace(RollCallRules.prototype, name, () => wrong);
}

/** Each process takes the voters that it reaches for connected to each other. */
const ignoresSplits = () => replace(Mesh.prototype, 'splitAmong', () => () => []);

/** No process notices that its own disk hangs. */
const ignoresHangs = () => replace(DiskThread.prototype, 'checkProgress', () => () => 0);

/** Returns an `install` that changes what each process states about itself. */
function changesHello(change: (hello: Hello) => Partial<Hello>) {
  return () =>
    replace(Membership.prototype, 'hello', (original) => {
      return function (this: Membership) {
        const hello = original.call(this);
        return { ...hello, ...change(hello) };
      };
    });
}

export const LIST_DEFECTS = {
  'silence-is-death': {
    text: 'L1: a round ends without the addresses at which no process is connected',
    symptom: OVERRULED,
    install: () =>
      replaceGetter(Round.prototype, 'missing', (missing, { processes, answers }) => {
        return processes.every((id) => answers.has(id)) ? [] : missing;
      }),
    swarm: LIST_SCENARIOS.longCut,
  },
  'other-lists-ignored': {
    text: 'L1: a round has only the own fixed list, and not those of the processes that answer',
    symptom: /no loss for a survivor/,
    install: () => replaceGetter(Round.prototype, 'addresses', (_, { list }) => [...list.addresses]),
    swarm: LIST_SCENARIOS.shortList,
  },
  'any-log-wins': {
    text: 'L2: the process with the lowest id is the candidate, whatever its log',
    symptom: /no loss for a survivor/,
    install: decides('candidateOf', (positions) => Math.min(...positions.keys())),
    swarm: LIST_SCENARIOS.unevenSpares,
  },
  'no-wait-for-lag': {
    text: 'L2: a roll call does not wait for listLagMs',
    symptom: OVERRULED,
    install: () =>
      replace(Deployment.prototype, 'optionsOf', (original) => {
        return function (this: Deployment, peer) {
          return { ...original.call(this, peer), listLagMs: 0 };
        };
      }),
    swarm: LIST_SCENARIOS.lateList,
  },
  'list-from-before-the-wait': {
    text: 'L2: a roll call waits, but then uses a list that was asked before',
    symptom: OVERRULED,
    install: decides('coversLag', () => true),
    swarm: LIST_SCENARIOS.failingList,
  },
  'roll-call-without-votes': {
    text: 'L3: the candidate continues without the votes of the others',
    symptom: /no loss for a survivor/,
    install: decides('hasWon', () => true),
    swarm: LIST_SCENARIOS.lateAnswers,
  },
  'bootstrap-without-votes': {
    text: 'L3: the candidate bootstraps a cluster without the votes of the others',
    symptom: /one cluster/,
    install: decides('hasWon', () => true),
    swarm: LIST_SCENARIOS.recordAfterAnswer,
  },
  'vote-after-new-entries': {
    text: 'L3: a process votes although its term and its log are no longer those of its answer',
    symptom: /no loss for a survivor/,
    install: decides('mayVote', () => true),
    swarm: LIST_SCENARIOS.lateAnswers,
  },
  'next-term-for-roll-call': {
    text: 'L3: the votes are in the next term instead of the next generation',
    symptom: TWO_LEADERS,
    install: decides('termAfter', (terms) => Math.max(...terms) + 1),
    swarm: LIST_SCENARIOS.unheardWinner,
  },
  'generation-used-twice': {
    text: 'L3: a process that is admitted does not learn the terms of earlier roll calls',
    symptom: /election safety/,
    install: () => replace(RollCall.prototype, 'admit', NOTHING),
    swarm: LIST_SCENARIOS.unawareHeirs,
  },
  'newcomers-not-admitted': {
    text: 'L3: an empty process gets no bootstrap record while the cluster has no leader, and so cannot vote',
    symptom: /has no leader/,
    install: () => replace(Membership.prototype, 'admitListed', NOTHING),
    swarm: LIST_SCENARIOS.twoRestarts,
  },
  'no-roll-call-fence': {
    text: 'L4: a process that has voted in a roll call campaigns with its old log',
    symptom: TWO_LEADERS,
    rules: rules({ isFenced: () => false }),
    swarm: LIST_SCENARIOS.unheardWinner,
  },
  'connections-stay-open': {
    text: 'L4: a process that votes keeps its connections to processes outside the round',
    symptom: /one lineage/,
    install: () => replace(VirtualLink.prototype, 'keepOnly', NOTHING),
    swarm: LIST_SCENARIOS.recordAfterVotes,
  },
  'no-barrier-after-roll-call': {
    text: 'L5: the winner commits before the longest possible lease has ended',
    symptom: /lease exclusivity/,
    install: () =>
      replace(Raft.prototype, 'recover', (original) => {
        return function (this: Raft, now, configuration) {
          const restore = replace(VoterLease.prototype, 'renew', NOTHING);
          try {
            return original.call(this, now, configuration);
          } finally {
            restore();
          }
        };
      }),
    swarm: LIST_SCENARIOS.freshDeaths,
  },
  'revision-not-raised': {
    text: 'L5: shard 0 continues with the revision in the log of the winner',
    symptom: /does not open|shard 1 has the voters/,
    install: () =>
      replace(ShardDriver.prototype, 'recover', (original) => {
        return function (this: ShardDriver, configuration) {
          return original.call(this, {
            ...configuration,
            revision: revisionOf(this.raft.members.configuration),
          });
        };
      }),
    swarm: LIST_SCENARIOS.lostDecisions,
  },
  'reported-commit-stays': {
    text: 'L6: after a roll call, a process still expects the commits that it has only heard of',
    symptom: /elect no leader/,
    install: eachLog(({ native }) => void replace(native, 'forgetReportedCommit', NOTHING)),
    swarm: LIST_SCENARIOS.heardCommits,
  },
  'read-barrier-not-repeated': {
    text: 'L6: after a roll call, a read still waits for the index that the dead leader has named',
    symptom: /a read waits for lost entries/,
    install: () => replace(Barriers.prototype, 'forgetIndexAfter', NOTHING),
    swarm: LIST_SCENARIOS.heardCommits,
  },
  'vote-for-unlisted': {
    text: 'C8: a process gets a vote although the fixed lists of the voters lack it',
    symptom: /one cluster/,
    install: () =>
      replaceGetter(ListedPeers.prototype, 'listing', (listing) => ({ ...listing, addresses: undefined })),
    swarm: LIST_SCENARIOS.unlistedSpares,
  },
  'dead-voter-stays': {
    text: 'C8: the leader never notices that a voter is away, so a dead one keeps its vote',
    symptom: /has the voters/,
    install: () =>
      replace(Succession.prototype, 'processOf', (original) => {
        return function (this: Succession, name) {
          return original.call(this, name) ?? { name, address: '', id: 0 };
        };
      }),
    swarm: LIST_SCENARIOS.deadVoter,
  },
  'votes-on-one-host': {
    text: 'C8: the leader leaves the votes where they are for as long as all voters run',
    symptom: /could be in more/,
    install: () =>
      replace(Succession.prototype, 'next', (original) => {
        const first = new Map<number, readonly Member[]>();
        return function (this: Succession) {
          const next = original.call(this);
          if (!first.has(next.length)) first.set(next.length, next);
          return first.get(next.length) ?? next;
        };
      }),
    swarm: LIST_SCENARIOS.furtherHosts,
  },
  'unsafe-close-unreported': {
    text: 'C12: close() reports success although the vote was not passed on',
    symptom: /no loss by one crash/,
    install: () => replace(PeerWorker.prototype, 'leave', () => async () => undefined),
    swarm: LIST_SCENARIOS.closeThenCrash,
  },
  'stuck-member-counts': {
    text: 'C20: a member counts as caught up while it is close behind, however long it has been stuck',
    symptom: /storing majority/,
    install: () =>
      together(
        ignoresHangs(),
        replace(Raft.prototype, 'dueIndex', () => () => 0),
      ),
    swarm: DISK_SCENARIOS.hungFollower,
  },
  'hung-disk-deposes': {
    text: 'E10: a leader steps down although a hung disk prevents any election',
    symptom: /reads without disks/,
    install: ignoresHangs,
    swarm: DISK_SCENARIOS.hungSoleVoter,
  },
  'any-cluster-is-joined': {
    text: 'I5: an empty process accepts the first bootstrap record that it is offered',
    symptom: /own application/,
    install: () => replaceGetter(Evidence.prototype, 'relation', () => 'own' as const),
    flavour: 'reusedAddresses',
  },
  'stale-address-counts': {
    text: 'I5: an address counts although its process has had it for less than listLagMs',
    symptom: /own application/,
    install: () => replaceGetter(Evidence.prototype, 'isCurrent', () => true),
    swarm: IDENTITY_SCENARIOS.reusedAddress,
  },
  'one-sided-listing-counts': {
    text: 'I5: a process joins a young cluster that does not list it',
    symptom: /own application/,
    install: () => replaceGetter(Evidence.prototype, 'isMutual', () => true),
    swarm: IDENTITY_SCENARIOS.reusedAddress,
  },
  'dns-name-ignored': {
    text: 'I5: a process joins a young cluster with another DNS name',
    symptom: /own application/,
    install: () => replaceGetter(Evidence.prototype, 'hasSamePeers', () => true),
    swarm: IDENTITY_SCENARIOS.swappedAddresses,
  },
  'one-shared-address-counts': {
    text: 'I5: a process joins a cluster although their fixed lists have only one address in common',
    symptom: /own application/,
    install: () => replaceGetter(Evidence.prototype, 'overlaps', () => true),
    swarm: IDENTITY_SCENARIOS.staleFixedEntry,
  },
  'clones-continue': {
    text: 'I6: a process with a copied directory stops dialing its list after its start',
    symptom: /copies of one directory run/,
    install: () =>
      replace(VirtualLink.prototype, 'setPeers', (original) => {
        return function (this: VirtualLink, targets) {
          original.call(this, this.id > NEIGHBOUR_IDS ? [] : targets);
        };
      }),
    flavour: 'clonedDirectories',
  },
  'newest-clone-continues': {
    text: 'I6: the served time is reported negated, so the copy that has served longest stops',
    symptom: /the longest-serving copy continues/,
    install: changesHello(({ served }) => ({
      served: served && { forMs: -served.forMs, sinceMs: -served.sinceMs },
    })),
    flavour: 'clonedDirectories',
  },
  'clone-takes-connection': {
    text: 'I6: a third process cannot tell runs apart, and accepts a copy in place of the connected original',
    symptom: /one process for each vote/,
    install: changesHello(({ incarnation }) => ({ runId: incarnation })),
    swarm: IDENTITY_SCENARIOS.clonedMember,
  },
  'ready-beside-vacant-vote': {
    text: 'I9: a successor reports ready while a dead voter still has its vote',
    symptom: /ready means voting/,
    install: () => replaceGetter(Succession.prototype, 'isVoteDue', () => false),
    swarm: IDENTITY_SCENARIOS.killedInRollout,
  },
  'lone-roll-call': {
    text: 'I9: a process whose list has shrunk to itself holds a roll call',
    symptom: OVERRULED,
    install: decides('quorumOf', () => 1),
    swarm: IDENTITY_SCENARIOS.shrunkenList,
  },
  'open-before-listed': {
    text: 'C13: open() resolves before the process has found its own address',
    symptom: /safe close/,
    install: () => replaceGetter(ListedPeers.prototype, 'awaitsListing', () => false),
    swarm: LIST_SCENARIOS.hastyRollout,
  },
  'ready-after-the-lag': {
    text: 'C13: a process that is still unlisted after listLagMs opens without a vote',
    symptom: /ready means listed/,
    install: () =>
      replaceGetter(ListedPeers.prototype, 'awaitsListing', (awaits, listed) => {
        return awaits && listed.wait?.untilMs !== undefined;
      }),
    swarm: STALE_DNS_SCENARIOS.frozenList,
  },
  'ready-while-split': {
    text: 'C13: a voter opens although it is not connected to another running voter',
    symptom: /connected majority.*open/,
    install: () => replace(Mesh.prototype, 'blocksNextStop', () => () => false),
    swarm: STALE_DNS_SCENARIOS.readyWhileSplit,
  },
  'safe-while-split': {
    text: 'C17: safeToStop() judges the remaining voters only by their connections to the process that stops',
    symptom: /connected majority.*safeToStop/,
    install: ignoresSplits,
    swarm: STALE_DNS_SCENARIOS.askedWhileSplit,
  },
  'closed-while-split': {
    text: 'C17: close() does not wait until the remaining voters are connected to each other',
    symptom: /connected majority.*close/,
    install: ignoresSplits,
    swarm: STALE_DNS_SCENARIOS.closedWhileSplit,
  },
  'addresses-not-learned': {
    text: 'C18: a process dials a member only at the address in its own DNS cache',
    symptom: /prompt rollout/,
    install: () => replace(Mesh.prototype, 'learnedTargets', () => () => []),
    swarm: STALE_DNS_SCENARIOS.learnedAddresses,
  },
} as const satisfies Readonly<Record<string, Defect>>;
