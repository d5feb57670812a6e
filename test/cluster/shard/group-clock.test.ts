import { describe, expect, it } from 'vitest';
import type { GroupTime } from '../../../src/cluster/entry-payload.ts';
import { GroupClock } from '../../../src/cluster/shard/group-clock.ts';
import { encodeTime } from '../../support/payloads.ts';
import { TestPeer, timeAt } from '../test-peer.ts';

const START = 1_700_000_000_000;
const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

/** The native clock of a peer on a driver of its own. */
const open = async (wallMs = START) => {
  const peer = await TestPeer.follower();
  const { clock, log } = peer;
  Object.assign(clock, { nowMs: HOUR, wallMs });
  const group = Object.assign(new GroupClock(log, clock), {
    observe: (time: GroupTime) => log.native.heartbeat(clock.now(), 0, encodeTime(1, time)),
    observeEntry: (time: GroupTime) => peer.message(peer.appendOf(encodeTime(1, time))),
  });
  return { clock, group, log };
};

/** The clock of a process that finds in storage what `from` wrote last, after `outageMs`. */
const restart = async (from: GroupClock, outageMs: number, isSameBoot = false) => {
  const time = from.read();
  const opened = await open(time.wallMs + outageMs);
  opened.log.native.recoverClock(opened.clock.now(), time, isSameBoot);
  return opened;
};

describe('a running group clock', () => {
  it('starts with the wall clock and follows the lease clock', async () => {
    const { clock, group } = await open();
    expect(group.read()).toMatchObject({ groupMs: START, wallMs: START, addedMs: 0 });
    clock.pass(250);
    expect(group.read()).toMatchObject({ groupMs: START + 250, wallMs: START + 250 });
  });

  it('slews towards a stepped wall clock by 0.5 % of elapsed time, and never runs backwards', async () => {
    const { clock, group } = await open();
    group.read();
    clock.pass(10_000);
    clock.wallMs += HOUR;
    expect(group.read()).toMatchObject({ groupMs: START + 10_050, wallMs: START + 10_050 + HOUR });
    clock.wallMs -= 2 * HOUR;
    expect(group.read().groupMs).toBe(START + 10_050);
    clock.pass(10_000);
    expect(group.read().groupMs).toBe(START + 20_000);
  });

  it('loses no fractional time when it is read frequently', async () => {
    const { clock, group } = await open();
    for (let i = 0; i < 1_000; i++) {
      group.read();
      clock.pass(1.5);
    }
    expect(group.read().groupMs).toBe(START + 1_500);
  });

  it('logs the clock offset in steps, so that expiry times read back as they were set', async () => {
    const { clock, group } = await open();
    const differences = [];
    for (const stepMs of [0, 15, 500, 200, -200, 3_000]) {
      clock.wallMs += stepMs;
      const { groupMs, wallMs } = group.read();
      differences.push(wallMs - groupMs);
    }
    expect(differences).toEqual([0, 0, 0, 1_000, 1_000, 4_000]);
  });

  it('logs equal times again once the offset is gone', async () => {
    const { clock, group } = await open();
    group.read();
    clock.wallMs += 2_000;
    clock.pass(HOUR);
    const { groupMs, wallMs } = group.read();
    expect(wallMs).toBe(groupMs);
  });

  it('does not follow a wall clock that is not accepted', async () => {
    const { clock, group } = await open();
    group.read();
    clock.isAccepted = false;
    clock.wallMs += HOUR;
    clock.pass(10_000);
    expect(group.read().groupMs).toBe(START + 10_000);
  });
});

describe('a group clock at a failover (TD2)', () => {
  it("continues from the newest entry or heartbeat, regardless of the new leader's wall clock", async () => {
    const first = await open();
    const second = await open(START + HOUR);
    second.group.observe(first.group.read());
    first.clock.pass(5_000);
    second.clock.pass(5_000);
    second.group.observeEntry(first.group.read());
    second.clock.pass(200);
    const { groupMs, addedMs } = second.group.read();
    expect(groupMs).toBe(START + 5_201);
    expect(addedMs).toBe(0);
  });

  it('keeps the clock offset if messages from the old leader arrived late', async () => {
    const first = await open();
    const second = await open();
    const time = first.group.read();
    second.clock.pass(40);
    second.group.observe(time);
    const { groupMs, wallMs } = second.group.read();
    expect([groupMs, wallMs]).toEqual([START, START]);
  });

  it('ignores an older entry that arrives after a heartbeat', async () => {
    const first = await open();
    const second = await open();
    const entry = first.group.read();
    first.clock.pass(1_000);
    second.clock.pass(1_000);
    second.group.observe(first.group.read());
    second.clock.pass(100);
    second.group.observeEntry(entry);
    expect(second.group.read().groupMs).toBe(START + 1_100);
  });

  it('does not add time after a restart if there was a leader meanwhile', async () => {
    const first = await open();
    const second = await restart(first.group, HOUR);
    first.clock.pass(2 * MINUTE);
    second.group.observe(first.group.read());
    expect(second.group.read()).toMatchObject({ groupMs: START + 2 * MINUTE, addedMs: 0 });
  });

  it('never falls behind its stored time, and does not age sessions by the difference (X4)', async () => {
    const leader = await open();
    const ahead = await open(START + HOUR);
    const { group } = await restart(ahead.group, 0);
    group.observe(leader.group.read());
    expect(group.read()).toMatchObject({ groupMs: START + HOUR, addedMs: HOUR });
  });
});

describe('a group clock after an outage (TD8)', () => {
  it('adds the time that the wall clock has advanced', async () => {
    const { group } = await restart((await open()).group, 10 * HOUR);
    expect(group.read()).toMatchObject({ groupMs: START + 10 * HOUR, addedMs: 10 * HOUR });
    expect(group.read().addedMs).toBe(10 * HOUR);
  });

  it('adds no more than that if the clocks differed before', async () => {
    const { clock, group } = await open();
    group.read();
    clock.wallMs += 24 * HOUR;
    const { groupMs } = (await restart(group, MINUTE)).group.read();
    expect(groupMs).toBe(START + MINUTE);
  });

  it('does not add anything if the wall clock was set back', async () => {
    expect((await restart((await open()).group, -HOUR)).group.read()).toMatchObject({
      groupMs: START,
      addedMs: 0,
    });
  });
});

describe('a group clock after a boot with a wrong wall clock (TD9)', () => {
  it('continues without the outage, and adds it when the wall clock is accepted', async () => {
    const { clock, group } = await restart((await open()).group, -24 * HOUR);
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

  it('leaves the step to the next leader with an accepted wall clock', async () => {
    const first = await restart((await open()).group, -24 * HOUR);
    first.clock.isAccepted = false;
    const second = await open(START + 10 * HOUR);
    second.group.observe(first.group.read());
    expect(second.group.read()).toMatchObject({ groupMs: START + 10 * HOUR, addedMs: 10 * HOUR });
  });

  it('adds an outage immediately if only the process restarted', async () => {
    const { clock, group } = await open();
    clock.isAccepted = false;
    const second = await restart(group, 3_000, true);
    second.clock.isAccepted = false;
    expect(second.group.read()).toMatchObject({ groupMs: START + 3_000, addedMs: 3_000 });
  });

  it('does not mistake a wall clock correction for an outage longer than the uptime', async () => {
    const { clock, group } = await open();
    clock.isAccepted = false;
    const second = await restart(group, 10 * HOUR, true);
    second.clock.isAccepted = false;
    expect(second.group.read().addedMs).toBe(HOUR);
  });

  it('does not compare with a wall clock that was never accepted', async () => {
    const { clock, group } = await open();
    clock.isAccepted = false;
    expect((await restart(group, 10 * HOUR)).group.read()).toMatchObject({ groupMs: START, addedMs: 0 });
  });
});

describe('an idle leader', () => {
  it('appends an entry when a key expires, the wall clock is stepped, or an outage is added', async () => {
    const peer = await new TestPeer({ voters: 1 }).begin();
    const { clock, log } = peer;
    const entriesWithin = (ms: number): number => {
      const before = log.lastIndex;
      peer.tick(ms);
      return log.lastIndex - before;
    };
    clock.isAccepted = false;
    log.native.recoverClock(clock.now(), timeAt(clock.wallMs - HOUR), false);
    peer.driver.campaign();
    expect(entriesWithin(500)).toBe(0);
    await peer.submit(['SET', 'k', 'v', 'PX', 1_000]);
    expect([990, 11, 500].map(entriesWithin)).toEqual([0, 1, 0]);
    clock.isAccepted = true;
    expect([500, 500].map(entriesWithin)).toEqual([1, 0]);
    clock.wallMs += 2_000;
    expect([500, 500].map(entriesWithin)).toEqual([1, 0]);
  });
});
