import { describe, expect, it } from 'vitest';
import { GroupClock } from '../../src/cluster/shard/group-clock.js';
import { TestClock } from './test-clock.js';

const START = 1_700_000_000_000;
const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

/** A leader's clock on a host of its own. */
const open = (wallMs = START) => {
  const clock = new TestClock(HOUR, wallMs);
  return { clock, group: new GroupClock(clock) };
};

/** The clock of a process that finds in storage what `from` wrote last, after `outageMs`. */
const restart = (from: GroupClock, outageMs: number, isSameBoot = false) => {
  const time = from.read();
  const opened = open(time.wallMs + outageMs);
  opened.group.recover(time, isSameBoot);
  return opened;
};

describe('a group clock in operation', () => {
  it('starts with the wall clock and follows the lease clock', () => {
    const { clock, group } = open();
    expect(group.read()).toMatchObject({ groupMs: START, wallMs: START, addedMs: 0 });
    clock.pass(250);
    expect(group.read()).toMatchObject({ groupMs: START + 250, wallMs: START + 250 });
  });

  it('approaches a wall clock that was set by 0.5 % of the elapsed time, and never falls', () => {
    const { clock, group } = open();
    group.read();
    clock.pass(10_000);
    clock.wallMs += HOUR;
    expect(group.read()).toMatchObject({ groupMs: START + 10_050, wallMs: START + 10_050 + HOUR });
    clock.wallMs -= 2 * HOUR;
    expect(group.read().groupMs).toBe(START + 10_050);
    clock.pass(10_000);
    expect(group.read().groupMs).toBe(START + 20_000);
  });

  it('keeps the fractions of frequent reads', () => {
    const { clock, group } = open();
    for (let i = 0; i < 1_000; i++) {
      group.read();
      clock.pass(1.5);
    }
    expect(group.read().groupMs).toBe(START + 1_500);
  });

  it('writes the difference of the clocks in steps, so that expiry times read as they were set', () => {
    const { clock, group } = open();
    const differences = [];
    for (const stepMs of [0, 15, 500, 200, -200, 3_000]) {
      clock.wallMs += stepMs;
      const { groupMs, wallMs } = group.read();
      differences.push(wallMs - groupMs);
    }
    expect(differences).toEqual([0, 0, 0, 1_000, 1_000, 4_000]);
  });

  it('writes equal times again when the difference has gone', () => {
    const { clock, group } = open();
    group.read();
    clock.wallMs += 2_000;
    clock.pass(HOUR);
    const { groupMs, wallMs } = group.read();
    expect(wallMs).toBe(groupMs);
  });

  it('does not follow a wall clock that is not accepted', () => {
    const { clock, group } = open();
    group.read();
    clock.isAccepted = false;
    clock.wallMs += HOUR;
    clock.pass(10_000);
    expect(group.read().groupMs).toBe(START + 10_000);
  });
});

describe('a group clock at a failover (TD2)', () => {
  it('continues from the newest entry or heartbeat, whatever the wall clock of the new leader', () => {
    const first = open();
    const second = open(START + HOUR);
    second.group.observe(first.group.read());
    first.clock.pass(5_000);
    second.clock.pass(5_000);
    second.group.observeEntry(first.group.read());
    second.clock.pass(200);
    const { groupMs, addedMs } = second.group.read();
    expect(groupMs).toBe(START + 5_201);
    expect(addedMs).toBe(0);
  });

  it('keeps the difference of the clocks if the new leader has heard the old one late', () => {
    const first = open();
    const second = open();
    const time = first.group.read();
    second.clock.pass(40);
    second.group.observe(time);
    const { groupMs, wallMs } = second.group.read();
    expect([groupMs, wallMs]).toEqual([START, START]);
  });

  it('ignores an older entry that arrives after a heartbeat', () => {
    const first = open();
    const second = open();
    const entry = first.group.read();
    first.clock.pass(1_000);
    second.clock.pass(1_000);
    second.group.observe(first.group.read());
    second.clock.pass(100);
    second.group.observeEntry(entry);
    expect(second.group.read().groupMs).toBe(START + 1_100);
  });

  it('does not add time after a restart if there was a leader meanwhile', () => {
    const first = open();
    const second = restart(first.group, HOUR);
    first.clock.pass(2 * MINUTE);
    second.group.observe(first.group.read());
    expect(second.group.read()).toMatchObject({ groupMs: START + 2 * MINUTE, addedMs: 0 });
  });

  it('never runs backwards from its stored time, and sessions do not age by the difference (X4)', () => {
    const leader = open();
    const ahead = open(START + HOUR);
    const { group } = restart(ahead.group, 0);
    group.observe(leader.group.read());
    expect(group.read()).toMatchObject({ groupMs: START + HOUR, addedMs: HOUR });
  });
});

describe('a group clock after an outage (TD8)', () => {
  it('adds the time that the wall clock has advanced', () => {
    const { group } = restart(open().group, 10 * HOUR);
    expect(group.read()).toMatchObject({ groupMs: START + 10 * HOUR, addedMs: 10 * HOUR });
    expect(group.read().addedMs).toBe(10 * HOUR);
  });

  it('adds no more than that if the clocks differed before', () => {
    const { clock, group } = open();
    group.read();
    clock.wallMs += 24 * HOUR;
    const { groupMs } = restart(group, MINUTE).group.read();
    expect(groupMs).toBe(START + MINUTE);
  });

  it('does not add anything if the wall clock was set back', () => {
    expect(restart(open().group, -HOUR).group.read()).toMatchObject({ groupMs: START, addedMs: 0 });
  });
});

describe('a group clock after a boot with a wrong wall clock (TD9)', () => {
  it('continues without the outage, and adds it when the wall clock is accepted', () => {
    const { clock, group } = restart(open().group, -24 * HOUR);
    clock.isAccepted = false;
    expect(group.read()).toMatchObject({ groupMs: START, addedMs: 0, outagePending: true });
    clock.pass(MINUTE);
    clock.wallMs = START + 10 * HOUR + MINUTE;
    expect(group.read()).toMatchObject({ groupMs: START + MINUTE, addedMs: 0, outagePending: true });
    clock.isAccepted = true;
    const step = { groupMs: START + 10 * HOUR + MINUTE, addedMs: 10 * HOUR, outagePending: false };
    expect(group.read()).toMatchObject(step);
    clock.pass(MINUTE);
    expect(group.read()).toMatchObject({ addedMs: 10 * HOUR });
  });

  it('leaves the step to the next leader with an accepted wall clock', () => {
    const first = restart(open().group, -24 * HOUR);
    first.clock.isAccepted = false;
    const second = open(START + 10 * HOUR);
    second.group.observe(first.group.read());
    expect(second.group.read()).toMatchObject({ groupMs: START + 10 * HOUR, addedMs: 10 * HOUR });
  });

  it('adds an outage at once if only the process was restarted', () => {
    const { clock, group } = open();
    clock.isAccepted = false;
    const second = restart(group, 3_000, true);
    second.clock.isAccepted = false;
    expect(second.group.read()).toMatchObject({ groupMs: START + 3_000, addedMs: 3_000 });
  });

  it('does not take a correction of the wall clock for an outage of more than the uptime', () => {
    const { clock, group } = open();
    clock.isAccepted = false;
    const second = restart(group, 10 * HOUR, true);
    second.clock.isAccepted = false;
    expect(second.group.read().addedMs).toBe(HOUR);
  });

  it('does not compare with a wall clock that was never accepted', () => {
    const { clock, group } = open();
    clock.isAccepted = false;
    expect(restart(group, 10 * HOUR).group.read()).toMatchObject({ groupMs: START, addedMs: 0 });
  });
});

describe('an idle leader', () => {
  it('appends an entry when a key is due, when the wall clock was set, and when an outage was added', () => {
    const { clock, group } = restart(open().group, HOUR);
    clock.isAccepted = false;
    group.observeEntry(group.read());
    expect(group.needsEntry(undefined)).toBe(false);
    expect(group.needsEntry(START + 10)).toBe(false);
    clock.pass(10);
    expect(group.needsEntry(START + 10)).toBe(true);
    clock.isAccepted = true;
    expect(group.needsEntry(undefined)).toBe(true);
    group.observeEntry(group.read());
    expect(group.needsEntry(undefined)).toBe(false);
    clock.wallMs += 2_000;
    expect(group.needsEntry(undefined)).toBe(true);
  });
});
