/** The sending side of a session. The test controls when requests can be sent, and their outcomes. */
import { describe, expect, it } from 'vitest';
import { RequestWriter } from '../../../src/cluster/entry-payload.ts';
import { CallerId } from '../../../src/cluster/protocol.ts';
import { Field } from '../../../src/raft/native-log.ts';
import { decodeText } from '../../../src/requests/reply-format.ts';
import { decodeBatch, encodeOutcome, encodeTime } from '../../support/payloads.ts';
import { TestPeer, TIMEOUT_MS, timeAt } from '../test-peer.ts';

/** The native session of a follower. */
class Session {
  readonly peer: TestPeer;
  /** The ids are random, so {@link takeBatches} replaces them by 100, 101 and so on. */
  readonly #ids = new Map([[0, 0]]);

  constructor(peer: TestPeer) {
    this.peer = peer;
    this.takeBatches();
  }

  get pending(): number {
    return this.peer.log.get(Field.pending);
  }

  /** Adds a chunk with a request for each name. */
  add(...names: string[]): Promise<void> {
    return this.peer.submit(...names.map((name) => [name]));
  }

  /** Adds a patient request in this turn, and resolves to its reply or error code. */
  addPatient(name: string): Promise<unknown> {
    return this.peer
      .client()
      .request([name], decodeText, undefined, true)
      .catch(({ code }) => code);
  }

  /** Connects the leader for a moment after `laterMs`, and returns the runs that it receives. */
  takeBatches(laterMs = 0) {
    const { peer } = this;
    peer.clock.pass(laterMs);
    peer.network.writes.length = 0;
    for (const isConnected of [true, false]) {
      peer.network.isConnected = isConnected;
      peer.heartbeat();
    }
    return peer
      .proposals()
      .flat()
      .map(decodeBatch)
      .map((run) => ({
        ...run,
        session: this.#renamed(run.session),
        names: run.names.map((name) =>
          name.replace(/(?<=SESSION \w+ )\d+/, (id) => `${this.#renamed(Number(id))}`),
        ),
      }));
  }

  resend(): void {
    this.peer.worker.up(2);
  }

  /** Applies an entry with this outcome. Like the next methods, it returns the requests that are abandoned by that. */
  settle(...outcome: Parameters<typeof encodeOutcome>) {
    const { peer } = this;
    peer.machine.outcomes = encodeOutcome(...outcome);
    peer.message(peer.appendOf(encodeTime(1, timeAt())));
    return this.#takeAbandoned();
  }

  /** Abandons the requests that were added at least `ageMs` ago. */
  expire(ageMs: number, code: 'NO_QUORUM' | 'TIMEOUT') {
    this.peer.log.native.expire(this.peer.clock.now() + TIMEOUT_MS - ageMs, code === 'TIMEOUT');
    return this.#takeAbandoned();
  }

  withdraw(ids: number[]) {
    this.peer.driver.withdraw(CallerId.application, ids);
    return this.#takeAbandoned();
  }

  #takeAbandoned() {
    this.peer.driver.flush();
    const abandoned = this.peer.abandoned();
    this.peer.posted.length = 0;
    return abandoned.map(({ firstId, count, code, mayTakeEffect }) => ({
      firstId,
      count,
      code,
      mayTakeEffect,
    }));
  }

  #renamed(id: number): number | undefined {
    if (!this.#ids.has(id)) this.#ids.set(id, 99 + this.#ids.size);
    return this.#ids.get(id);
  }
}

const newSession = async () => new Session(await TestPeer.follower());

describe('a session', () => {
  it('sends an open request ahead of its first batch until it is known to be open', async () => {
    const session = await newSession();
    await session.add('A');
    const [open, run] = session.takeBatches();
    expect(open).toMatchObject({ session: 0, names: ['HOLDFAST.SESSION OPEN 100 0'] });
    expect(run).toEqual({ session: 100, firstSeq: 1, lowestUnacked: 1, names: ['A'] });
    session.settle('reply', 1);
    await session.add('B');
    expect(session.takeBatches()).toEqual([{ session: 100, firstSeq: 2, lowestUnacked: 2, names: ['B'] }]);
  });

  it('resends unanswered requests to a new leader with the same sequence numbers', async () => {
    const session = await newSession();
    await session.add('A', 'B');
    await session.add('C');
    session.takeBatches();
    session.settle('reply', 1);
    session.settle('reply', 2);
    expect(session.takeBatches()).toEqual([]);
    session.resend();
    expect(session.takeBatches()).toEqual([{ session: 100, firstSeq: 3, lowestUnacked: 3, names: ['C'] }]);
    expect(session.pending).toBe(1);
  });

  it('resends a whole batch when only part of it has an outcome', async () => {
    const session = await newSession();
    await session.add('A', 'B');
    session.takeBatches();
    session.settle('reply', 1);
    session.resend();
    expect(session.takeBatches()).toEqual([
      { session: 100, firstSeq: 1, lowestUnacked: 2, names: ['A', 'B'] },
    ]);
  });

  it('resends after a gap', async () => {
    const session = await newSession();
    await session.add('A');
    session.takeBatches();
    session.settle('gap', 1);
    expect(session.takeBatches()).not.toEqual([]);
  });

  it('fails if the log has lost a request that this process has applied (P4)', async () => {
    const session = await newSession();
    await session.add('A', 'B');
    session.takeBatches();
    session.settle('reply', 1);
    expect(() => session.settle('gap', 1)).toThrow(expect.objectContaining({ code: 'LOST_STATE' }));
  });

  it('reports whether an overdue request may still take effect', async () => {
    const session = await newSession();
    await session.add('SENT');
    session.takeBatches();
    await session.add('KEPT');
    session.peer.clock.pass(100);
    await session.add('LATER');
    expect(session.expire(101, 'NO_QUORUM')).toEqual([]);
    expect(session.expire(100, 'NO_QUORUM')).toEqual([
      { firstId: 1, count: 1, code: 'NO_QUORUM', mayTakeEffect: true },
      { firstId: 2, count: 1, code: 'NO_QUORUM', mayTakeEffect: false },
    ]);
    expect(session.expire(50, 'NO_QUORUM')).toEqual([]);
    session.resend();
    const [, run] = session.takeBatches();
    expect(run?.names).toEqual(['SENT', 'PING', 'LATER']);
  });

  it('replaces abandoned requests unless they were already sent', async () => {
    const session = await newSession();
    await session.add('SENT', 'TOO');
    session.takeBatches();
    await session.add('A', 'B', 'C');
    await session.add('D');
    await session.add('E');
    const withdrawn = { count: 1, code: 'WITHDRAWN', mayTakeEffect: false };
    expect(session.withdraw([7, 5, 2, 3, 99])).toEqual(
      [3, 5, 7].map((firstId) => ({ firstId, ...withdrawn })),
    );
    expect(session.withdraw([1])).toEqual([]);
    expect(session.takeBatches().at(-1)?.names).toEqual(['PING', 'B', 'PING', 'D', 'PING']);
    session.resend();
    expect(session.withdraw([6])).toEqual([]);
    session.settle('reply', 7);
    expect(session.pending).toBe(0);
  });

  /** A session with the outcome of request A, which has sent B and C since, and not D. */
  const afterA = async () => {
    const session = await newSession();
    await session.add('A');
    session.takeBatches();
    session.settle('reply', 1);
    await session.add('B', 'C');
    session.takeBatches();
    await session.add('D');
    return session;
  };
  const unknown = { code: 'SESSION_EXPIRED', mayTakeEffect: true };

  it('retries requests in a new session if their only log entry found no session (rule X4)', async () => {
    const session = await afterA();
    expect(session.settle('expired', 2)).toEqual([]);
    const [open, run] = session.takeBatches();
    expect(open?.names).toEqual(['HOLDFAST.SESSION OPEN 101 2']);
    expect(run).toEqual({ session: 101, firstSeq: 1, lowestUnacked: 1, names: ['B', 'C', 'D'] });
    session.settle('reply', 1, '+first\r\n');
    await session.peer.turn();
    expect(session.peer.replies.indexOf('first')).toBe(1);
    session.settle('reply', 3);
    expect(session.pending).toBe(0);
  });

  it("rejects a forgotten session's requests if they were sent twice", async () => {
    const session = await afterA();
    session.resend();
    session.takeBatches();
    await session.add('E');
    expect(session.settle('expired', 2)).toEqual([{ firstId: 2, count: 2, ...unknown }]);
    expect(session.takeBatches()[1]).toMatchObject({ session: 101, firstSeq: 1, names: ['D', 'E'] });
  });

  it("rejects a forgotten session's requests if their entry may have been compacted into a snapshot", async () => {
    const session = await afterA();
    session.peer.installSnapshot(10);
    expect(session.peer.abandoned()).toMatchObject([{ firstId: 2, count: 2, ...unknown }]);
    expect(session.takeBatches()[1]).toMatchObject({ session: 101, firstSeq: 1, names: ['D'] });
  });

  it('rejects requests that were sent before the entry that found no session', async () => {
    const session = await afterA();
    session.takeBatches();
    expect(session.settle('expired', 4)).toEqual([{ firstId: 2, count: 2, ...unknown }]);
    expect(session.takeBatches().at(-1)?.names).toEqual(['D']);
  });

  it('switches to a new session after a long silence, unless a reply is pending', async () => {
    const pauseMs = 10 * 60_000;
    const session = await afterA();
    expect(session.takeBatches(pauseMs).at(-1)).toMatchObject({ session: 100, names: ['D'] });
    session.settle('reply', 4);
    await session.add('E');
    expect(session.takeBatches(pauseMs)).toMatchObject([
      { names: ['HOLDFAST.SESSION OPEN 101 2'] },
      { session: 101, firstSeq: 1, names: ['E'] },
    ]);
  });

  it.each([
    [2, ['HOLDFAST.SESSION TOUCH 100']],
    [10, []],
  ])('keeps an idle session open unless it may have expired: %i minutes', async (minutes, expected) => {
    const session = await afterA();
    session.takeBatches();
    session.settle('reply', 4);
    expect(session.takeBatches(minutes * 60_000).flatMap(({ names }) => names)).toEqual(expected);
  });

  it('simply reopens if it was never known to be open', async () => {
    const session = await newSession();
    await session.add('A');
    session.takeBatches();
    expect(session.settle('expired', 1)).toEqual([]);
    expect(session.takeBatches().map((run) => run.names)).toEqual([['HOLDFAST.SESSION OPEN 100 1'], ['A']]);
  });

  it('sends the leader at most one window of unanswered requests', async () => {
    const session = await newSession();
    let id = 0;
    // A client would send such requests in parts.
    const add = (mebibytes: number): void => {
      const writer = new RequestWriter();
      writer.write(['x'.repeat(mebibytes * 1024 * 1024)]);
      session.peer.mailboxes[0].submit(0, ++id, writer, false);
    };
    const sent = () => session.takeBatches().filter((run) => run.session !== 0).length;
    for (const mebibytes of [...Array(8).fill(1), 10]) add(mebibytes);
    expect(sent()).toBe(7);
    session.settle('reply', 1);
    expect([sent(), sent()]).toEqual([1, 0]);
    session.settle('reply', 8);
    expect(sent()).toBe(1);
  });

  it('holds requests back while the connection is congested', async () => {
    const session = await newSession();
    session.peer.network.isConnected = true;
    session.peer.network.congested.add(2);
    session.peer.heartbeat();
    await session.add('A');
    await session.add('B');
    expect(session.peer.proposals()).toHaveLength(1);
    expect(session.withdraw([2])).toMatchObject([{ firstId: 2, mayTakeEffect: false }]);
    session.peer.network.congested.clear();
    expect(session.takeBatches().at(-1)).toMatchObject({ firstSeq: 2, names: ['PING'] });
    expect(session.takeBatches()).toEqual([]);
  });

  it('keeps checking for lost requests, because retries can be lost too', async () => {
    const session = await newSession();
    await session.add('A');
    for (const waitMs of [1_100, 2_200, 4_400]) {
      expect(session.takeBatches().at(-1)?.names).toEqual(['A']);
      expect(session.takeBatches(waitMs)).toMatchObject([{ firstSeq: 2, names: [] }]);
      session.settle('gap', 1);
    }
  });

  it('resends only once when several batches hit the same gap', async () => {
    const session = await newSession();
    await session.add('A');
    session.takeBatches();
    session.settle('gap', 1);
    session.takeBatches();
    session.settle('gap', 1);
    expect(session.takeBatches()).toEqual([]);
    session.resend();
    session.takeBatches();
    session.settle('gap', 1);
    expect(session.takeBatches()).not.toEqual([]);
  });

  it('does not accumulate abandoned requests while there is no leader', async () => {
    const session = await newSession();
    await session.add('SENT');
    session.takeBatches();
    for (let i = 0; i < 5_000; i++) await session.add('KEPT');
    session.peer.clock.pass(100);
    await session.add('NEW');
    const abandoned = session.expire(100, 'NO_QUORUM');
    expect(abandoned.map(({ mayTakeEffect }) => mayTakeEffect)).toEqual([true, ...Array(5_000).fill(false)]);
    expect(session.pending).toBe(1);
    expect(session.takeBatches()).toEqual([
      { session: 0, firstSeq: 0, lowestUnacked: 0, names: ['HOLDFAST.SESSION OPEN 101 0'] },
      { session: 101, firstSeq: 1, lowestUnacked: 1, names: ['NEW'] },
    ]);
    session.settle('reply', 1, '+first\r\n');
    await session.peer.turn();
    expect(session.peer.replies.indexOf('first')).toBe(5_001);
  });

  it('keeps the sequence numbers of abandoned requests while a sent request is pending', async () => {
    const session = await newSession();
    for (let i = 0; i < 2_000; i++) await session.add('A');
    session.peer.clock.pass(100);
    await session.add('B');
    session.takeBatches();
    session.expire(100, 'TIMEOUT');
    expect(session.pending).toBe(2_001);
    session.resend();
    expect(session.takeBatches().at(-1)?.session).toBe(100);
  });

  it('does not reopen a session that may have been opened and forgotten', async () => {
    const session = await newSession();
    await session.add('A');
    session.takeBatches();
    await session.add('B');
    session.resend();
    expect(session.settle('forgotten', 1)).toEqual([
      { firstId: 1, count: 1, code: 'SESSION_EXPIRED', mayTakeEffect: true },
    ]);
    expect(session.takeBatches(6 * 60_000)).toMatchObject([
      { names: ['HOLDFAST.SESSION OPEN 101 1'] },
      { session: 101, firstSeq: 1, names: ['B'] },
    ]);
  });
});

describe('a patient request (X8)', () => {
  it('keeps its number and gets its reply, while later requests time out and are dropped', async () => {
    const session = await newSession();
    const sent = session.addPatient('SENT');
    await session.add('A');
    session.takeBatches();
    for (let i = 0; i < 1_100; i++) await session.add('B');
    const unsent = session.addPatient('UNSENT');
    await session.add('C');
    expect(session.expire(0, 'NO_QUORUM')).toHaveLength(1_102);
    expect(session.expire(0, 'NO_QUORUM')).toEqual([]);
    session.resend();
    expect(session.takeBatches().at(-1)).toMatchObject({
      session: 100,
      firstSeq: 1,
      names: ['SENT', 'A', 'UNSENT'],
    });
    for (const seq of [1, 2, 3]) session.settle('reply', seq, `:${seq}\r\n`);
    await session.peer.turn();
    expect([await sent, await unsent]).toEqual([1, 3]);
  });

  it('is dropped once it is withdrawn', async () => {
    const session = await newSession();
    for (let id = 1; id <= 1_100; id++) {
      void session.addPatient('POP');
      await session.peer.turn();
      session.expire(0, 'NO_QUORUM');
      expect(session.withdraw([id])).toMatchObject([{ code: 'WITHDRAWN' }]);
    }
    expect(session.pending).toBeLessThan(100);
  });

  it('moves to a new session only if it was never sent', async () => {
    const session = await newSession();
    void session.addPatient('SENT');
    await session.add('A');
    session.takeBatches();
    void session.addPatient('UNSENT');
    await session.add('B');
    session.expire(0, 'NO_QUORUM');
    expect(session.settle('forgotten', 1)).toEqual([
      { firstId: 1, count: 1, code: 'SESSION_EXPIRED', mayTakeEffect: true },
    ]);
    expect(session.takeBatches().at(-1)).toMatchObject({ session: 101, firstSeq: 1, names: ['UNSENT'] });
  });
});
