/** Fixed orders of faults for the rules of a roll call. Each one needs a coincidence that random faults meet too rarely. */
import type { Message } from '../../../src/raft/types.ts';
import { check } from '../checkers/violation.ts';
import type { Peer } from '../peer.ts';
import { FAULTLESS } from '../stage.ts';
import type { Swarm } from '../swarm.ts';
import { ROLLOUTS } from './rollouts.ts';
import type { Script } from './script.ts';
import { type ListSwarm, QUICK } from './swarm.ts';

type Three = [Peer, Peer, Peer];
type Five = [...Three, Peer, Peer];

/** Long enough for a roll call without a lag: ten election timeouts, and two questions to the DNS. */
export const ROLL_CALL_MS = 4_000;
/** Longer than a roll call waits for elections, so that only the lag protects against an old list. */
export const LAG_MS = 4_000;
/** The hosts die with their processes, so the connections stay open for as long as the link allows silence. */
const SILENT_DEATHS = { network: { ...FAULTLESS.network, resets: false, noticeMs: 1e9 } } as const;

export const PLAIN: ListSwarm = {
  isFixed: false,
  processes: 3,
  replicas: 0,
  voters: 3,
  lagMs: 0,
  lags: 'longest',
  lingerMs: 0,
  reuse: 0,
  hosts: 1,
  zones: 0,
  weights: {},
  play: async () => {},
};

/** Returns a schedule without directories, callers and random faults. */
export function scenario(lists: Partial<ListSwarm>, swarm: Partial<Swarm> = {}): Partial<Swarm> {
  const plain = {
    peers: 0,
    withoutDirectory: 1,
    timers: QUICK,
    clients: 0,
    clockSpread: 0,
    readers: undefined,
  };
  return { ...FAULTLESS, ...plain, ...swarm, lists: { ...PLAIN, ...lists } };
}

const rollCallWaitOf = ({ process }: Peer) => process?.run?.network.listed.rollCall.wait;
const avoids = (peer: Peer) => (message: Message) => message.from !== peer.id && message.to !== peer.id;

/** Waits for a leader of shard 0 among these processes, and lets it commit some writes. */
export async function writeAmong(script: Script, peers: readonly Peer[]): Promise<void> {
  const leader = () => peers.find((peer) => peer.driver(0)?.leads);
  await script.wait(600, () => leader() !== undefined);
  await script.write(leader() ?? (peers[0] as Peer), 5);
  await script.wait(200);
}

/**
 * Leaves two processes on one host, whose lists have only these two. Two new ones on other hosts find them in their lists, and
 * get two of the three votes. `hide` keeps the new ones out of the old lists. Then the old ones are cut off, and the new ones continue.
 */
async function outgrow(script: Script, hide: (old: readonly Peer[]) => void) {
  const { deployment } = script;
  await script.close(script.byRole.slice(2));
  const old = deployment.listed;
  const isShort = ({ process }: Peer) => process?.run?.network.listed.list.answer?.addresses.length === 2;
  await script.require(() => (old.every(isShort) ? undefined : 'the list stays long'));
  hide(old);
  deployment.names.hosts = 250;
  const added = await script.open(2);
  const haveVotes = () => script.world.isSettled && added.every((peer) => peer.votes(0));
  await script.require(() => (haveVotes() ? undefined : 'the votes do not move'));
  deployment.isolate(...old);
  await writeAmong(script, added);
  return { old, added };
}

/** Only the `old` processes get answers of the DNS that are as old as they may be. */
const lagsAlone = (script: Script) => (old: readonly Peer[]) => {
  script.deployment.names.lagOf = (peer) => Number(old.includes(peer));
};

/** Starts the first processes. The first initial member dies at once, and its bootstrap record arrives after `delayMs`. */
async function bootstrapAndDie(script: Script, delayMs: (to: Peer) => number): Promise<Peer[]> {
  const { deployment } = script;
  const [bootstrapper, ...others] = Array.from({ length: deployment.swarm.processes }, () =>
    deployment.add(),
  ) as Five;
  deployment.onRare = () => {
    for (const other of others) script.stall(bootstrapper, [other], delayMs(other));
  };
  await script.wait(ROLL_CALL_MS, () => bootstrapper.process?.run?.membership.hasCluster === true);
  deployment.onRare = () => {};
  script.crash(bootstrapper);
  return others;
}

export const LIST_SCENARIOS = {
  /**
   * A voter and a spare are partitioned from the working majority for longer than a roll call takes. Two processes are enough
   * for a roll call (I9), so only the unanswered addresses (L1) keep them from holding one.
   */
  longCut: scenario({
    processes: 4,
    play: async (script) => {
      script.deployment.isolate(...script.byRole.slice(2));
      await script.wait(ROLL_CALL_MS);
    },
  }),
  /** All voters die. Of the two spares, the one with the lower id has missed the last writes. */
  unevenSpares: scenario({
    processes: 5,
    play: async (script) => {
      const [leader, second, third, behind] = script.byRole as Five;
      script.allow(avoids(behind));
      await writeAmong(script, [leader]);
      script.crash(leader, second, third);
      script.deployment.add();
    },
  }),
  /** The list of a process that is cut off lacks the new voters, because its answers are late. */
  lateList: scenario({
    lagMs: LAG_MS,
    play: async (script) => {
      await outgrow(script, lagsAlone(script));
      await script.wait(LAG_MS + 1_000);
    },
  }),
  /** The same, because its DNS fails, so that it keeps its last answer. */
  failingList: scenario({
    play: async (script) => {
      await outgrow(script, (old) => {
        for (const peer of old) script.deployment.names.fail(peer, 60_000);
      });
      await script.wait(ROLL_CALL_MS);
    },
  }),
  /**
   * After `lateList`, the new voters die just before the next question of the old one. Its wait is over by then, so it wins at
   * once, while a replica still has a read lease of the dead leader.
   */
  freshDeaths: scenario(
    {
      lagMs: LAG_MS,
      replicas: 1,
      play: async (script) => {
        const { names } = script.deployment;
        const { old, added } = await outgrow(script, lagsAlone(script));
        await script.wait(LAG_MS + 1_000);
        names.onQuestion = (peer) => {
          if (peer !== old[0]) return;
          names.lagOf = () => 0;
          script.crash(...added);
        };
        await script.wait(2_000);
      },
    },
    { ...SILENT_DEATHS, readers: { thinkMs: 30, writeShare: 0 } },
  ),
  /** The last answers reach the candidate late. Meanwhile the two others elect a leader, write, and lose it again. */
  lateAnswers: scenario({
    isFixed: true,
    play: async (script) => {
      const [candidate, ...others] = script.deployment.listed as Three;
      const leftMs = () => {
        const wait = rollCallWaitOf(candidate);
        return wait?.for === 'lag' ? wait.untilMs - (candidate.process?.now ?? 0) : Number.POSITIVE_INFINITY;
      };
      script.allow(() => false);
      await script.wait(ROLL_CALL_MS, () => leftMs() < 500);
      for (const other of others) script.stall(other, [candidate], 1_500);
      await script.wait(150);
      script.allow(avoids(candidate));
      await writeAmong(script, others);
      script.allow(() => false);
      await script.wait(1_300);
    },
  }),
  /** All three voters are alive, and vote in a roll call. Then the two others hear nothing of the winner. */
  unheardWinner: scenario({
    isFixed: true,
    play: async (script) => {
      const [winner, ...others] = script.deployment.listed as Three;
      script.allow(() => false);
      await script.wait(ROLL_CALL_MS, () => script.deployment.lineage.rollCalls > 0);
      script.allow(avoids(winner));
      await writeAmong(script, others);
    },
  }),
  /** The record of a dead initial member arrives after the votes for the next initial member, and before the record of that one. */
  recordAfterVotes: scenario(
    {
      processes: 6,
      voters: 5,
      start: async (script) => {
        const others = await bootstrapAndDie(script, () => 3_000);
        script.deployment.onRare = (bootstrapper) => script.stall(bootstrapper, others, 3_000);
        await script.wait(ROLL_CALL_MS);
        script.deployment.onRare = () => {};
      },
    },
    SILENT_DEATHS,
  ),
  /** One process receives the record of a dead initial member while its last answer to the next initial member is in flight. */
  recordAfterAnswer: scenario(
    {
      processes: 4,
      start: async (script) => {
        const { names } = script.deployment;
        const [candidate, told] = (await bootstrapAndDie(script, ({ id }) =>
          id === 3 ? 3_000 : 5_000,
        )) as Three;
        names.onQuestion = (peer) => {
          const { addresses = [] } = peer.process?.run?.network.listed.list.answer ?? {};
          if (peer !== candidate || addresses.length > 3) return;
          // The current round still has the previous list, and must end first.
          names.latencyMs = 50;
          script.world.scheduler.after(25, () => script.stall(told, [candidate], 2_500));
          names.onQuestion = () => {};
        };
        await script.wait(ROLL_CALL_MS + 1_000);
      },
    },
    SILENT_DEATHS,
  ),
  /**
   * The survivors have heard of commits that they lack, and one of them waits for these in a read. After the roll call, the
   * read must end, and the next crash must need only an election. One replica has the lost entries, and the other one has not.
   */
  heardCommits: scenario({
    processes: 4,
    replicas: 2,
    play: async (script) => {
      const { deployment, world } = script;
      const [leader, second, reader] = script.byRole as Three;
      const informed = [second, deployment.running.at(-1) as Peer].map(({ id }) => id);
      script.allow(({ type, to }) => type !== 'append' || informed.includes(to));
      await script.write(leader, 60);
      let isRead = false;
      const read = () =>
        void reader.process?.clients[0]?.barrier().then(
          () => (isRead = true),
          () => {},
        );
      reader.process?.after(0, 'io', read);
      await script.wait(100);
      script.crash(leader, second);
      script.allow(() => true);
      await script.open(1);
      await script.wait(500);
      check(isRead, 'liveness', () => 'a read waits for lost entries');
      script.crash(script.byRole[0] as Peer);
      await script.wait(8 * QUICK.electionTimeoutMs);
      check(world.leader(0) !== undefined, 'liveness', () => 'two of three voters elect no leader');
    },
  }),
  /** Shard 1 has followed decisions of shard 0 that die with the majority. */
  lostDecisions: scenario(
    {
      play: async (script) => {
        const survivor = script.byRole.findLast((peer) => !peer.driver(1)?.leads) as Peer;
        script.allow(({ type, to }, shard) => type !== 'append' || to !== survivor.id || shard === 1);
        await script.close(await script.open(4));
        script.crash(...script.deployment.listed.filter((peer) => peer !== survivor));
        script.allow(() => true);
        await script.open(2);
      },
    },
    { shards: 2 },
  ),
  /** Two processes join that the lists of the voters lack. The voters die one by one, and start again without reaching them. */
  unlistedSpares: scenario({
    isFixed: true,
    play: async (script) => {
      const { deployment } = script;
      const voters = deployment.listed;
      const spares = [4, 5].map((slot) => deployment.add({ slot, slots: [1, 2, 3, 4, 5] }));
      await script.opened(spares);
      for (const voter of voters) {
        script.crash(voter);
        await script.wait(1_500);
      }
      deployment.isolate(...spares);
      await script.opened(voters.map((voter) => deployment.replace(voter)));
    },
  }),
  /** One process starts again with a list that lacks the only survivor, which is cut off. */
  shortList: scenario({
    isFixed: true,
    play: async (script) => {
      const { deployment } = script;
      const [first, second, survivor] = deployment.listed as Three;
      script.crash(first);
      // It must not catch up, because `open()` would then reject its list.
      const short = deployment.add({ slot: 1, slots: [1, 2] });
      script.allow(avoids(short));
      await script.require(() =>
        short.process?.run?.membership.hasCluster ? undefined : 'it does not join',
      );
      await writeAmong(script, [second, survivor]);
      deployment.isolate(survivor);
      script.crash(second);
      deployment.replace(second);
      await script.wait(ROLL_CALL_MS);
      script.crash(short);
      deployment.replace(first);
    },
  }),
  /** Two of three voters die, and empty processes take their addresses. */
  twoRestarts: scenario({
    isFixed: true,
    play: async (script) => {
      const dead = script.byRole.slice(0, 2);
      script.crash(...dead);
      for (const peer of dead) script.deployment.replace(peer);
    },
  }),
  /** After one roll call, all voters die. Their successors have the bootstrap record, but have not heard a leader. */
  unawareHeirs: scenario({
    play: async (script) => {
      const { deployment } = script;
      script.crash(...script.byRole.slice(0, 2));
      await script.open(2);
      const voters = deployment.listed;
      const heirs = voters.map(() => deployment.add());
      script.allow((message) => heirs.every((heir) => avoids(heir)(message)));
      await script.wait(ROLL_CALL_MS, () =>
        heirs.every(({ process }) => process?.run?.membership.hasCluster),
      );
      script.crash(...voters);
    },
  }),
  /** All voters start again and bootstrap a cluster, while a replica still has fresh reports of the dead leader. */
  trustingReplica: scenario(
    {
      isFixed: true,
      replicas: 1,
      play: async (script) => {
        const { deployment, world } = script;
        const [voters, replica] = [deployment.listed, deployment.running.at(-1) as Peer];
        script.crash(...voters);
        await script.opened(voters.map((voter) => deployment.replace(voter)));
        // The replica dials one address again, while its other connections still look open.
        world.network.close(replica.id, (voters[0] as Peer).id);
        await script.wait(500);
      },
    },
    SILENT_DEATHS,
  ),
  /** One voter lags, so that the second one cannot pass its vote on when it closes. Then the leader dies. */
  closeThenCrash: scenario({
    isFixed: true,
    closeTimeoutMs: 500,
    play: async (script) => {
      const [leader, second, behind] = script.byRole as Three;
      script.allow(avoids(behind));
      await writeAmong(script, [leader]);
      await script.close([second]);
      script.crash(leader);
      for (const peer of [leader, second]) script.deployment.replace(peer);
    },
  }),
  /** The initial members share one host, and further processes start on others. */
  furtherHosts: scenario({
    play: async (script) => {
      script.deployment.names.hosts = 100;
      await script.open(2);
    },
  }),
  /** One voter dies, and there is a spare. */
  deadVoter: scenario({ processes: 4, play: async (script) => script.crash(script.byRole[1] as Peer) }),
  /** The old processes close as soon as the new ones are open, and have less time for it than the list needs. */
  hastyRollout: scenario({
    lagMs: LAG_MS,
    closeTimeoutMs: 1_500,
    isFaultless: true,
    play: ROLLOUTS.allAtOnce,
  }),
  /** All listed processes die, and new ones bootstrap a cluster. A replica still has the data of the old one. */
  replicaLeftBehind: scenario({
    replicas: 1,
    play: async (script) => {
      script.crash(...script.deployment.listed);
      await script.open(3);
    },
  }),
} as const satisfies Readonly<Record<string, Partial<Swarm>>>;
