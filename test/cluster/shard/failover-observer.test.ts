import { describe, expect, it } from 'vitest';
import type { WorkerEvent } from '../../../src/cluster/protocol.ts';
import { FailoverObserver } from '../../../src/cluster/shard/failover-observer.ts';

describe('an observer', () => {
  const observe = () => {
    const events: WorkerEvent[] = [];
    return { events, observer: new FailoverObserver(0, (event) => events.push(event)) };
  };
  const status = (role: 'follower' | 'leader', leader: number, term: number) => ({
    id: 1,
    role,
    leader,
    term,
    commit: 0,
    applied: 0,
    lastIndex: 0,
    barrierUntil: 0,
  });

  it('reports changes of role and leader', () => {
    const { events, observer } = observe();
    expect(observer.status(status('follower', 2, 1))).toBe(true);
    expect(observer.status(status('follower', 2, 1))).toBe(false);
    expect(observer.status(status('leader', 1, 2))).toBe(true);
    expect(events.map(({ event }) => event)).toEqual(['leader', 'role', 'leader']);
  });

  const failover = { event: 'failover', shard: 0, leader: 3, term: 2, unavailableMs: 400, isPlanned: false };

  it("times a failover from the old leader's last message", () => {
    const { events, observer } = observe();
    observer.status(status('follower', 2, 1));
    observer.applied(1, 1_000, false);
    observer.heard(1, 5_000);
    observer.status(status('follower', 3, 2));
    observer.applied(2, 5_400.25, true);
    expect(events.at(-1)).toEqual(failover);
  });

  it.each([
    ['the leader has resigned', true, 2],
    ['the leader has withdrawn its resignation', false, 1],
  ])('tells whether a failover was planned if %s', (_, isPlanned, stayingTerm) => {
    const { events, observer } = observe();
    observer.heard(1, 1_000);
    observer.announced(1, true);
    observer.announced(stayingTerm, false);
    observer.announced(2, true);
    observer.status(status('follower', 3, 2));
    observer.applied(2, 1_400, true);
    expect(events.at(-1)).toEqual({ ...failover, isPlanned });
  });

  it('reports no failover for the first leader', () => {
    const { events, observer } = observe();
    observer.status(status('leader', 1, 3));
    observer.applied(2, 1e6, true);
    observer.applied(3, 1e6, true);
    expect(events.map(({ event }) => event)).toEqual(['role', 'leader']);
  });

  it("times a failover even if a snapshot covered all of the old leader's entries", () => {
    const { events, observer } = observe();
    observer.heard(1, 1e6);
    observer.status(status('follower', 3, 2));
    observer.applied(2, 1e6 + 400, true);
    expect(events.at(-1)).toEqual(failover);
  });

  it('excludes the time that this process was suspended', () => {
    const { events, observer } = observe();
    observer.tick(1e6);
    observer.heard(1, 1e6);
    for (let ms = 1e6; ms <= 1e6 + 300; ms += 10) observer.tick(ms);
    observer.tick(2e6);
    observer.status(status('follower', 3, 2));
    observer.applied(2, 2e6 + 100, true);
    expect(events.at(-1)).toEqual(failover);
  });

  it('does not mistake a log replay for a failover', () => {
    const { events, observer } = observe();
    observer.status(status('follower', 3, 5));
    observer.applied(4, 1_000, false);
    observer.applied(5, 1_001, false);
    expect(events.map(({ event }) => event)).toEqual(['leader']);
  });
});
