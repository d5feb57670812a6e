import { describe, expect, it } from 'vitest';
import { RequestWriter } from '../../src/cluster/entry-payload.js';
import { Session } from '../../src/cluster/shard/session.js';

const requests = (...names: string[]): Uint8Array => {
  const writer = new RequestWriter();
  for (const name of names) writer.write([name]);
  return writer.take();
};

interface Run {
  session: number;
  firstSeq: number;
  lowestUnacked: number;
  names: string[];
}

/** Reads runs back, each request as its first word. */
const readRuns = (runs: readonly Uint8Array[]): Run[] =>
  runs.map((bytes) => {
    const run = Buffer.from(bytes);
    const names: string[] = [];
    let at = 28;
    for (let i = 0; i < run.readUInt32LE(24); i++) {
      const length = run.readUInt32LE(at);
      const argv = run.toString('latin1', at + 4, at + 4 + length).split('\r\n');
      names.push(
        argv
          .filter((_, n) => n % 2 === 0 && n > 0)
          .join(' ')
          .trim(),
      );
      at += 4 + length;
    }
    return {
      session: Number(run.readBigUInt64LE(0)),
      firstSeq: Number(run.readBigUInt64LE(8)),
      lowestUnacked: Number(run.readBigUInt64LE(16)),
      names,
    };
  });

const newSession = (): Session => {
  let next = 100;
  return new Session(() => next++);
};

const reply = (seq: number) => ({ kind: 'reply', seq, replyAt: 0, replyEnd: 0 }) as const;

describe('a session', () => {
  it('opens itself before its first run, until it is known to be open', () => {
    const session = newSession();
    session.add(1, requests('A'), 1_000);
    const [open, run] = readRuns(session.takeRuns(0));
    expect(open).toMatchObject({ session: 0, names: ['HOLDFAST.SESSION OPEN 100 0'] });
    expect(run).toEqual({ session: 100, firstSeq: 1, lowestUnacked: 1, names: ['A'] });
    session.settle(reply(1));
    session.add(1, requests('B'), 1_000);
    expect(readRuns(session.takeRuns(0))).toEqual([
      { session: 100, firstSeq: 2, lowestUnacked: 2, names: ['B'] },
    ]);
  });

  it('sends what has no outcome again, under the same numbers, to a new leader', () => {
    const session = newSession();
    session.add(2, requests('A', 'B'), 1_000);
    session.add(1, requests('C'), 1_000);
    session.takeRuns(0);
    session.settle(reply(1));
    session.settle(reply(2));
    expect(session.takeRuns(0)).toEqual([]);
    session.resend();
    expect(readRuns(session.takeRuns(0))).toEqual([
      { session: 100, firstSeq: 3, lowestUnacked: 3, names: ['C'] },
    ]);
    expect(session.pending).toBe(1);
  });

  it('sends a batch whole again when only a part of it has an outcome', () => {
    const session = newSession();
    session.add(2, requests('A', 'B'), 1_000);
    session.takeRuns(0);
    session.settle(reply(1));
    session.resend();
    expect(readRuns(session.takeRuns(0))).toEqual([
      { session: 100, firstSeq: 1, lowestUnacked: 2, names: ['A', 'B'] },
    ]);
  });

  it('sends again after a gap', () => {
    const session = newSession();
    session.add(1, requests('A'), 1_000);
    session.takeRuns(0);
    session.settle({ kind: 'gap', seq: 1, replyAt: 0, replyEnd: 0 });
    expect(session.unsent).toBe(true);
  });

  it('fails if the log has lost a request that this process has applied (P4)', () => {
    const session = newSession();
    session.add(1, requests('A', 'B'), 1_000);
    session.takeRuns(0);
    session.settle({ kind: 'reply', seq: 1, replyAt: 0, replyEnd: 0 });
    expect(() => session.settle({ kind: 'gap', seq: 1, replyAt: 0, replyEnd: 0 })).toThrow('P4');
  });

  it('reports whether an overdue request may still take effect', () => {
    const session = newSession();
    session.add(1, requests('SENT'), 1_000);
    session.takeRuns(0);
    session.add(1, requests('KEPT'), 1_000);
    session.add(1, requests('LATER'), 2_000);
    expect(session.expire(999, 'NO_QUORUM')).toEqual([]);
    expect(session.expire(1_000, 'NO_QUORUM')).toEqual([
      { firstId: 1, count: 1, code: 'NO_QUORUM', mayTakeEffect: true },
      { firstId: 2, count: 1, code: 'NO_QUORUM', mayTakeEffect: false },
    ]);
    expect(session.expire(1_500, 'NO_QUORUM')).toEqual([]);
    session.resend();
    const [, run] = readRuns(session.takeRuns(0));
    expect(run?.names).toEqual(['SENT', 'PING', 'LATER']);
  });

  it('replaces what its callers gave up, unless it was sent', () => {
    const session = newSession();
    session.add(2, requests('SENT', 'TOO'), 1_000);
    session.takeRuns(0);
    session.add(3, requests('A', 'B', 'C'), 1_000);
    session.add(1, requests('D'), 1_000);
    session.add(1, requests('E'), 1_000);
    const withdrawn = { count: 1, code: 'WITHDRAWN', mayTakeEffect: false };
    expect(session.withdraw([7, 5, 2, 3, 99])).toEqual(
      [3, 5, 7].map((firstId) => ({ firstId, ...withdrawn })),
    );
    expect(session.withdraw([1])).toEqual([]);
    expect(readRuns(session.takeRuns(0)).at(-1)?.names).toEqual(['PING', 'B', 'PING', 'D', 'PING']);
    session.resend();
    expect(session.withdraw([6])).toEqual([]);
    session.settle(reply(7));
    expect([session.pending, session.pendingBytes]).toEqual([0, 0]);
  });

  /** A session with the outcome of request A, which has sent B and C since, and not D. */
  const afterA = (): Session => {
    const session = newSession();
    session.add(1, requests('A'), 1_000);
    session.takeRuns(0);
    session.settle(reply(1));
    session.add(2, requests('B', 'C'), 1_000);
    session.takeRuns(0);
    session.add(1, requests('D'), 1_000);
    return session;
  };
  const expired = { kind: 'expired', seq: 2, replyAt: 0, replyEnd: 0 } as const;
  const unknown = { code: 'SESSION_EXPIRED', mayTakeEffect: true };

  it('repeats requests in another session if their only log entry found none (rule X4)', () => {
    const session = afterA();
    expect(session.settle(expired)).toEqual([]);
    const [open, run] = readRuns(session.takeRuns(0));
    expect(open?.names).toEqual(['HOLDFAST.SESSION OPEN 101 0']);
    expect(run).toEqual({ session: 101, firstSeq: 1, lowestUnacked: 1, names: ['B', 'C', 'D'] });
    expect(session.requestIdOf(1)).toBe(2);
    session.settle(reply(3));
    expect([session.pending, session.pendingBytes]).toEqual([0, 0]);
  });

  it.each([
    ['were sent twice', (session: Session) => session.resend()],
    ['may be in a log entry that a snapshot replaced', (session: Session) => session.entriesSkipped()],
  ])('rejects requests of a forgotten session that %s', (_, repeat) => {
    const session = afterA();
    repeat(session);
    session.takeRuns(0);
    session.add(1, requests('E'), 1_000);
    const rejected = session.settle(expired);
    expect(rejected[0]).toEqual({ firstId: 2, count: 2, ...unknown });
    const [, run] = readRuns(session.takeRuns(0));
    expect(run).toMatchObject({ session: 101, firstSeq: 1, names: ['D', 'E'] });
  });

  it('rejects requests that were sent before the entry that found no session', () => {
    const session = afterA();
    session.takeRuns(0);
    expect(session.settle({ ...expired, seq: 4 })).toEqual([{ firstId: 2, count: 2, ...unknown }]);
    expect(readRuns(session.takeRuns(0)).at(-1)?.names).toEqual(['D']);
  });

  it('continues in another session after a long silence, unless a reply is awaited', () => {
    const pauseMs = 10 * 60_000;
    const session = afterA();
    session.renew(pauseMs);
    expect(session.id).toBe(100);
    session.settle(reply(3));
    expect(session.needsTouch(pauseMs, 1)).toBe(false);
    session.renew(pauseMs);
    expect(readRuns(session.takeRuns(pauseMs))).toMatchObject([
      { names: ['HOLDFAST.SESSION OPEN 101 0'] },
      { session: 101, firstSeq: 1, names: ['D'] },
    ]);
  });

  it('only opens again what was never seen open', () => {
    const session = newSession();
    session.add(1, requests('A'), 1_000);
    session.takeRuns(0);
    session.seenIndex = 12;
    expect(session.settle({ kind: 'expired', seq: 1, replyAt: 0, replyEnd: 0 })).toEqual([]);
    expect(readRuns(session.takeRuns(0)).map((run) => run.names)).toEqual([
      ['HOLDFAST.SESSION OPEN 100 12'],
      ['A'],
    ]);
  });

  it('sends a leader no more than a window ahead of the outcomes', () => {
    const session = newSession();
    const large = (): Uint8Array => {
      const writer = new RequestWriter();
      writer.write(['SET', 'k', 'x'.repeat(1024 * 1024)]);
      return writer.take();
    };
    for (let i = 0; i < 20; i++) session.add(1, large(), 1_000);
    let sent = 0;
    while (session.unsent) {
      session.takeRuns(0);
      sent++;
    }
    expect(sent).toBe(7);
    session.settle(reply(1));
    expect(session.unsent).toBe(true);
    session.takeRuns(0);
    expect(session.unsent).toBe(false);
    const huge = newSession();
    huge.add(1, Buffer.alloc(10 * 1024 * 1024), 1_000);
    expect(huge.takeRuns(0)).toHaveLength(2);
  });

  it('sends only that again which found no room on the way', () => {
    const session = newSession();
    session.add(1, requests('A'), 1_000);
    session.takeRuns(0);
    session.add(1, requests('B'), 1_000);
    session.takeRuns(0);
    session.unsend();
    expect(session.withdraw([2])).toMatchObject([{ firstId: 2, mayTakeEffect: false }]);
    expect(readRuns(session.takeRuns(0)).at(-1)).toMatchObject({ firstSeq: 2, names: ['PING'] });
    expect(session.unsent).toBe(false);
  });

  it('asks again whether requests were lost, because those that it repeated can be lost as well', () => {
    const session = newSession();
    session.add(1, requests('A'), 1_000);
    const gap = { kind: 'gap', seq: 1, replyAt: 0, replyEnd: 0 } as const;
    for (let round = 0; round < 3; round++) {
      expect(session.takeRuns(0)).not.toEqual([]);
      session.inquiry();
      session.settle(gap);
    }
  });

  it('sends everything again once for a gap that several runs met', () => {
    const session = newSession();
    session.add(1, requests('A'), 1_000);
    session.takeRuns(0);
    session.settle({ kind: 'gap', seq: 1, replyAt: 0, replyEnd: 0 });
    session.takeRuns(0);
    session.settle({ kind: 'gap', seq: 1, replyAt: 0, replyEnd: 0 });
    expect(session.unsent).toBe(false);
    session.resend();
    session.takeRuns(0);
    session.settle({ kind: 'gap', seq: 1, replyAt: 0, replyEnd: 0 });
    expect(session.unsent).toBe(true);
  });

  it('does not pile up what was given up while there was no leader', () => {
    const session = newSession();
    session.add(1, requests('SENT'), 0);
    session.takeRuns(0);
    for (let i = 0; i < 5_000; i++) session.add(1, requests('KEPT'), i);
    session.add(1, requests('NEW'), 1e6);
    const abandoned = session.expire(10_000, 'NO_QUORUM');
    expect(abandoned.map(({ mayTakeEffect }) => mayTakeEffect)).toEqual([true, ...Array(5_000).fill(false)]);
    expect(session.pending).toBe(1);
    expect(readRuns(session.takeRuns(10_000))).toEqual([
      { session: 0, firstSeq: 0, lowestUnacked: 0, names: ['HOLDFAST.SESSION OPEN 101 0'] },
      { session: 101, firstSeq: 1, lowestUnacked: 1, names: ['NEW'] },
    ]);
    expect(session.requestIdOf(1)).toBe(5_002);
  });

  it('keeps the place of what was given up while something that was sent is waited for', () => {
    const session = newSession();
    for (let i = 0; i < 2_000; i++) session.add(1, requests('A'), 0);
    session.add(1, requests('B'), 1e6);
    while (session.unsent) session.takeRuns(0);
    session.expire(10, 'TIMEOUT');
    expect(session.pending).toBe(2_001);
    expect(session.id).toBe(100);
  });

  it('does not open a session again that may have been opened and forgotten', () => {
    const session = newSession();
    session.add(1, requests('A'), 1e9);
    session.takeRuns(0);
    session.add(1, requests('B'), 1e9);
    session.resend();
    expect(session.settle({ kind: 'forgotten', seq: 1, replyAt: 0, replyEnd: 0 })).toEqual([
      { firstId: 1, count: 1, code: 'SESSION_EXPIRED', mayTakeEffect: true },
    ]);
    expect(readRuns(session.takeRuns(6 * 60_000))).toMatchObject([
      { names: ['HOLDFAST.SESSION OPEN 101 0'] },
      { session: 101, firstSeq: 1, names: ['B'] },
    ]);
  });
});
