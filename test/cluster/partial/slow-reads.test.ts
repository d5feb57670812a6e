/** Both sides of a non-host's reads (rule H2), on the real keyspace. The test controls time, delays and the lease. */

import { expect, it, onTestFinished } from 'vitest';
import { RequestWriter } from '../../../src/cluster/entry-payload.ts';
import { LeaderReads } from '../../../src/cluster/partial/worker/leader-reads.ts';
import { decodeOutcomes } from '../../../src/cluster/partial/worker/non-host-frames.ts';
import { OwnReads } from '../../../src/cluster/partial/worker/own-reads.ts';
import { type Outcomes, PartialModeMachine } from '../../../src/cluster/partial/worker/partial-machine.ts';
import { native } from '../../../src/native/addon.ts';
import { TestClock } from '../test-clock.ts';

const NON_HOST = 2;
const TIMEOUT_MS = 500;
const STEP_MS = 10;
const ONE_WAY_MS = 20;

class PatientMachine extends PartialModeMachine {
  protected override readonly readWaitMs = 60_000;
}

/** A non-host that starts a read in each step, and a leader whose thread for reads needs `threadMs` to report back. */
class Scene {
  readonly clock = new TestClock();
  /** The ids of the reads, by what has happened to them. */
  readonly executed: number[] = [];
  readonly answered: number[] = [];
  readonly expired: number[] = [];
  hasRoom = true;
  #events: { atMs: number; run: () => void }[] = [];
  readonly #own: OwnReads;
  readonly #leader: LeaderReads;

  constructor(threadMs: number) {
    const { clock } = this;
    this.#leader = new LeaderReads({
      // A leader with a lease confirms each barrier at once.
      raft: {
        status: () => ({ role: 'leader' }),
        readIndex: (_now, id) => this.#after(0, () => this.#leader.advance([{ id, index: 0 }])),
      },
      machine: this.#slowMachine(threadMs),
      clock,
      hasRoom: () => this.hasRoom,
      send: (_to, outcomes) => this.#after(ONE_WAY_MS, () => this.#own.received(outcomes)),
      guardAndMaintain: (work) => work(),
    });
    this.#own = new OwnReads({
      shard: 1,
      clock,
      timeoutMs: TIMEOUT_MS,
      send: (reads) => {
        this.#after(ONE_WAY_MS, () => this.#leader.add(NON_HOST, reads));
        return true;
      },
      post: (message) => {
        if (message.type === 'abandoned')
          this.expired.push(...message.abandoned.map(({ firstId }) => firstId));
        if (message.type !== 'outcomes') return;
        this.answered.push(...idsOf(message.outcomes).filter((id) => !this.expired.includes(id)));
      },
    });
  }

  run(ms: number, startsReads = true): void {
    for (let left = ms; left > 0; left -= STEP_MS) {
      this.clock.pass(STEP_MS);
      const now = this.clock.now();
      const due = this.#events.filter(({ atMs }) => atMs <= now);
      this.#events = this.#events.filter(({ atMs }) => atMs > now);
      for (const { run } of due) run();
      this.#leader.advance([]);
      this.#own.expire(now, 'TIMEOUT');
      this.#own.tick(now);
      if (!startsReads) continue;
      const writer = new RequestWriter();
      writer.write(['GET', 'key']);
      this.#own.add(1, writer.take());
    }
  }

  #after(ms: number, run: () => void): void {
    this.#events.push({ atMs: this.clock.now() + ms, run });
  }

  #slowMachine(threadMs: number): PartialModeMachine {
    const machine = new PatientMachine(native.machineCreate());
    onTestFinished(() => void native.machineClose(machine.id));
    const read = machine.read.bind(machine);
    machine.read = (requests, firstId, onRead) => {
      const outcomes = read(requests, firstId, onRead) as NonNullable<Outcomes>;
      this.executed.push(...idsOf(outcomes));
      if (threadMs === 0) return outcomes;
      machine.collectRead = () => outcomes;
      this.#after(threadMs, onRead);
      return 'pending';
    };
    return machine;
  }
}

const idsOf = (outcomes: Uint8Array): number[] => decodeOutcomes(outcomes).map(({ seq }) => seq);
const idsUpTo = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);

it.each([0, 30])(
  'reads work again after a stall in which some have timed out (thread: %i ms)',
  (threadMs) => {
    const scene = new Scene(threadMs);
    scene.hasRoom = false;
    scene.run(2 * TIMEOUT_MS);
    scene.hasRoom = true;
    scene.run(TIMEOUT_MS);
    const expired = scene.expired.length;
    scene.run(3 * TIMEOUT_MS);
    scene.run(TIMEOUT_MS, false);
    expect(scene.expired).toHaveLength(expired);
    expect([...scene.expired, ...scene.answered].sort((a, b) => a - b)).toEqual(idsUpTo(300));
  },
);

it('no read times out if frames arrive faster than the leader can change threads', () => {
  const scene = new Scene(3 * STEP_MS);
  scene.run(4 * TIMEOUT_MS);
  scene.run(TIMEOUT_MS, false);
  expect(scene.answered).toEqual(idsUpTo(200));
});

it('the leader does not execute reads that have timed out', () => {
  const scene = new Scene(0);
  scene.hasRoom = false;
  scene.run(TIMEOUT_MS);
  scene.run(2 * TIMEOUT_MS, false);
  scene.hasRoom = true;
  scene.run(STEP_MS);
  scene.run(TIMEOUT_MS, false);
  expect([scene.executed, scene.answered]).toEqual([[51], [51]]);
});
