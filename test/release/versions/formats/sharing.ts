/** What running processes leave for each other. */
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { processClock } from '../../../../dist/cluster/clock.js';
import { ServedTime } from '../../../../dist/cluster/members/served-time.js';
import { ActiveWait, messageOfWait } from '../../../../dist/cluster/sharing/active-wait.js';
import { isVoteDue, openingPids, Presence, setVoteDue } from '../../../../dist/cluster/sharing/presence.js';
import { claimIdOf } from '../../../../dist/commands/claim-text.js';
import { Claim, type ClaimCommands } from '../../../../dist/commands/json/claim.js';
import { storedToken } from '../../../../dist/console/token.js';
import { activePidOf, DirectoryLock } from '../../../../dist/disk/directory-lock.js';
import { keptName } from '../../../../dist/disk/kept-name.js';
import { native } from '../../../../dist/native/addon.js';
import { temporaryDirectory } from '../../../support/cluster.ts';
import { until } from '../../../support/until.ts';
import type { Parts, Sample } from './sample.ts';

const INCARNATION = 'a'.repeat(32);

/** The name of the recording machine is left out. */
function textsIn(dir: string): Parts {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' });
  const textOf = (name: string) => readFileSync(join(dir, name), 'utf8').replace(/ on .*/, ' on host');
  const files = names.filter((name) => statSync(join(dir, name)).isFile());
  return Object.fromEntries(files.map((name) => [name.replaceAll('\\', '/'), textOf(name)]));
}

async function readProcessFiles(dir: string): Promise<object> {
  const [lock, presence] = [DirectoryLock.open(dir), new Presence(dir, 4)];
  const time = new ServedTime(dir, INCARNATION, () => false);
  const meaning = {
    isLocked: !lock.tryAcquire(),
    activePid: activePidOf(dir),
    wait: new ActiveWait(processClock, () => {}).read(lock.message('wait')),
    messages: [lock.message('options'), lock.message('resp')],
    opening: openingPids(dir),
    others: presence.others().length,
    hasOpenOthers: presence.hasOpenOthers(),
    isVoteDue: isVoteDue(dir),
    name: keptName(dir, 'another'),
    servedMs: time.served.forMs,
    token: await storedToken(dir),
  };
  lock.release();
  await time.close();
  return meaning;
}

/** The readers of these files ignore what they cannot parse, so opening a recorded directory proves nothing about them. */
export const processFiles: Sample = {
  async write() {
    using dir = temporaryDirectory();
    const lock = DirectoryLock.acquire(dir.path);
    lock.setMessage('wait', messageOfWait({ reason: 'why', endsByItself: true }));
    lock.setMessage('options', '{}');
    lock.setMessage('resp', '10.0.0.1:6379');
    const standbys = [1, 2, 3].map((pid) => new Presence(dir.path, pid));
    for (const standby of standbys) standby.announce();
    standbys[1]?.beginClose();
    standbys[2]?.opened();
    setVoteDue(dir.path, true);
    keptName(dir.path, 'made-up');
    await storedToken(dir.path);
    const time = new ServedTime(dir.path, INCARNATION, () => true);
    await until('the directory has served', async () => time.served.forMs > 10);
    await time.close();
    const parts = textsIn(dir.path);
    for (const standby of standbys) standby.remove();
    lock.release();
    return parts;
  },
  async read(parts) {
    using dir = temporaryDirectory();
    mkdirSync(join(dir.path, 'processes'), { mode: 0o700 });
    const files = Object.entries(parts).map(([name, text]) => {
      const fd = openSync(join(dir.path, name), 'w', 0o600);
      writeFileSync(fd, text);
      // Without these locks, the recorded processes would count as dead.
      if (/^lock$|process-/.test(name)) native.lockFile(fd);
      return fd;
    });
    return await readProcessFiles(dir.path).finally(() => files.forEach(closeSync));
  },
};

/** The placeholder of a value that is being computed. Other processes infer its age from its TTL. */
export const claim: Sample = {
  async write() {
    await using store = await open();
    await new Claim(store as typeof store & ClaimCommands, 'key').take(null);
    return { text: String(await store.call('GET', 'key')), ttlMs: String(await store.pttl('key')) };
  },
  async read({ text = '', ttlMs }) {
    await using store = await open();
    await store.set('key', text, { px: Number(ttlMs) });
    return {
      id: claimIdOf(text),
      isAbandoned: await new Claim(store as typeof store & ClaimCommands, 'key').isAbandoned(),
    };
  },
};
