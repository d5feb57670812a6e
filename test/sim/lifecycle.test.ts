/** The transitions of a peer that random schedules rarely reach. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Closing } from '../../src/cluster/app/closing.ts';
import type { Process } from './process.ts';
import { UNTIMED } from './search.ts';
import type { Sharing } from './sharing.ts';
import { FAULTLESS } from './stage.ts';
import { World } from './world.ts';

/** Opens a single store. */
async function opened() {
  const swarm = { ...FAULTLESS, peers: 1, clients: 0, sharing: { waiting: 0, isGentle: true } };
  const world = new World(1, { swarm });
  onTestFinished(() => world.close());
  const [member, sharing] = [world.peer(1), world.sharing as Sharing];
  const until = async (isReached: () => boolean) => {
    await world.run(world.scheduler.now + 30_000, isReached);
    expect(isReached(), String(isReached)).toBe(true);
  };
  const addStandby = async () => {
    const standby = sharing.startStandby(member);
    await until(() => standby.isOpen);
    return standby;
  };
  world.start(member);
  const active = member.process as Process;
  await until(() => active.isOpen);
  return { world, sharing, member, active, until, addStandby };
}

const stateOf = ({ engine }: Process) => engine.peer.state;

describe('a simulated peer', UNTIMED, () => {
  it('fails its schedule with a bug that close() only logs', async () => {
    const { active, until } = await opened();
    const bug = new TypeError('planted');
    using _ = vi.spyOn(Closing.prototype, 'handOffVote').mockRejectedValue(bug);
    void active.engine.close(Promise.resolve());
    await expect(until(() => stateOf(active).isIn('closed'))).rejects.toBe(bug);
  });

  it('starts again if the lock becomes free before it has reached the active process', async () => {
    const { sharing, member, until } = await opened();
    const standby = sharing.startStandby(member);
    await until(() => stateOf(standby).isIn('joining'));
    member.end('kill');
    await until(() => stateOf(standby).isIn('withdrawn'));
    expect(await standby.opened).toBe('abandoned');
    expect(member.disk.isLocked).toBe(false);
  });

  it('hands the lock to a standby that sets more options, and gets it back when that is killed', async () => {
    const { world, sharing, member, active, until, addStandby } = await opened();
    sharing.drawOptions = () => ({ zone: { digest: 'E' } });
    const standby = await addStandby();
    await until(() => stateOf(standby).isIn('active'));
    await world.run(world.scheduler.now + 6_000);
    expect([stateOf(active).role.name, sharing.handOvers]).toEqual(['standby', 1]);
    member.end('kill');
    await until(() => stateOf(active).isIn('active'));
  });

  it('is promoted during close() if it is the last process, and a replacement waits for the vote', async () => {
    const { world, member, active, until, addStandby } = await opened();
    const standby = await addStandby();
    const replacement = world.add(member.name);
    world.start(replacement);
    world.network.started(replacement.id);
    await until(() => replacement.process?.isOpen === true);
    void active.close().then(() => member.end('kill'));
    await until(() => stateOf(active).isIn('closed'));
    expect(replacement.votes(0)).toBe(false);
    const closed = standby.close();
    await until(() => standby.run?.hasEnded === true && !member.disk.isLocked);
    expect(await closed).toBeUndefined();
    await until(() => world.leader(0) === replacement);
  });

  it('faults if a bug fails its promotion, instead of trying again forever', async () => {
    const { world, member, until, addStandby } = await opened();
    const standby = await addStandby();
    world.faulted = () => {};
    Object.assign(standby.run?.shards ?? {}, { logOf: undefined });
    member.end('kill');
    await until(() => stateOf(standby).isIn('faulted'));
    expect(standby.engine.peer.ended.reason).toMatchObject({
      code: 'FAULTED',
      message: expect.stringContaining('logOf'),
    });
  });

  it('keeps the lock after a fault only until another process wants it', async () => {
    const { world, sharing, member, active, until } = await opened();
    world.faulted = () => {};
    active.enter('io', () => active.run?.fail(new Error('a bug')));
    await world.run(world.scheduler.now + 5_000);
    expect([stateOf(active).isIn('faulted'), member.disk.isLocked]).toEqual([true, true]);
    sharing.startStandby(member);
    await until(() => member.disk.lock.holder !== active);
  });
});
