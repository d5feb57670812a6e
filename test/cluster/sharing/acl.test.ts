/** A change of ACL users reaches every process that shares the directory (rule W8). */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { PeerEngine } from '../../../dist/cluster/app/peer-engine.js';
import { consoleOf, itemsUntil } from '../../console/support.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import { SOON, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 60_000 });

const ALL = 'on >pw ~* &* +@all';
const as = (username: string, password = 'pw') => ({ user: { username, password }, writable: true });

/** Returns a client of the port, which follows a promotion. */
function adminOf(port: number): Redis {
  const admin = new Redis({ port, password: 'pw', maxRetriesPerRequest: null }).on('error', () => {});
  onTestFinished(() => admin.disconnect());
  return admin;
}

test("a change on the port reaches the sessions of a standby's console", async () => {
  const resp = {
    port: await freePort(),
    password: 'pw',
    users: { deleted: ALL, off: ALL, rotated: ALL, limited: ALL },
  };
  await using workers = new Workers({ resp });
  await workers.start();
  await using standby = await open({ dir: workers.dir, resp });
  const admin = adminOf(resp.port);
  for (const [name, command, ...args] of [
    ['deleted', 'ACL', 'DELUSER', 'deleted'],
    ['off', 'ACL', 'SETUSER', 'off', 'off'],
    ['rotated', 'ACL', 'SETUSER', 'rotated', 'resetpass', '>new'],
    ['limited', 'ACL', 'SETUSER', 'limited', 'resetkeys', 'resetchannels'],
    ['default', 'CONFIG', 'SET', 'requirepass', 'new'],
  ] as const) {
    const page = await consoleOf(standby, as(name));
    expect(await page.run('GET k')).toBeNull();
    const messages = await page.stream('messages', { pattern: 'news' });
    const terminal = await page.stream('command', { terminal: 'other', db: 0, line: 'SUBSCRIBE news' });
    await Promise.all([messages.next(), terminal.next()]);
    await admin.call(command, ...args);
    await expect
      .poll(() => page.run('GET k').then(String, ({ code }) => code), SOON)
      .toMatch(/WRONGPASS|NOPERM/);
    await standby.publish('news', 'secret');
    await expect(itemsUntil(messages, () => true)).rejects.toThrow();
    await expect(terminal.next()).rejects.toThrow();
  }
});

test('a new process inherits the changes, except for a user that it configures differently', async () => {
  const resp = { port: await freePort(), password: 'pw', users: { deleted: ALL, rotated: ALL } };
  await using workers = new Workers({ resp });
  const active = await workers.start();
  const admin = adminOf(resp.port);
  await admin.acl('DELUSER', 'deleted');
  await admin.acl('SETUSER', 'rotated', '-del');
  const users = { ...resp.users, rotated: ALL.replace('pw', 'new') };
  await using standby = await open({
    dir: workers.dir,
    resp: { ...resp, users },
    on: { optionsDiffer() {} },
  });
  const page = await consoleOf(standby, as('rotated', 'new'));
  await expect.poll(() => page.run('ACL USERS'), SOON).toEqual(['default', 'rotated']);
  await workers.end(active, 'kill');
  expect(await admin.acl('USERS')).toEqual(['default', 'rotated']);
});

test('a new process opens only once a running one has told it the users', async () => {
  using root = temporaryDirectory();
  const resp = { port: await freePort(), password: 'pw', users: { deleted: ALL } };
  await using workers = new Workers({ resp });
  const [active, standby] = [await workers.start(), await workers.start()];
  await adminOf(resp.port).acl('DELUSER', 'deleted');
  await active.ask('blockUntil', join(root.path, 'never'));
  await standby.ask('blockUntil', join(root.path, 'resume'));
  // The two new processes answer each other, which must not count.
  const opening = open({ dir: workers.dir, resp });
  await expect(workers.start({ openTimeoutMs: 5_000 })).rejects.toMatchObject({
    code: 'TIMEOUT',
    message: expect.stringContaining('ACL users'),
  });
  writeFileSync(join(root.path, 'resume'), '');
  await using store = await opening;
  expect(await (await consoleOf(store, as('default'))).run('ACL USERS')).toEqual(['default']);
});

test('a new process asks again if the running one fails to tell it the users', async () => {
  const resp = { port: await freePort(), password: 'pw', users: { deleted: ALL } };
  await using workers = new Workers({ resp });
  const { answerSiblings } = PeerEngine.prototype;
  using spy = vi.spyOn(PeerEngine.prototype, 'answerSiblings');
  // A process also sends its users when it connects, so a single failure might not hit the request in `open()`.
  let failures = 3;
  spy.mockImplementation(function (this: PeerEngine, topic, answer) {
    const fail = () => Promise.reject(new Error('on purpose'));
    answerSiblings.call(this, topic, (value) => (failures-- > 0 ? fail() : answer(value)));
  });
  await using active = await open({ dir: workers.dir, resp });
  await adminOf(resp.port).acl('DELUSER', 'deleted');
  await workers.start();
  expect(failures).toBeLessThan(0);
  await active.close();
  expect(await adminOf(resp.port).acl('USERS')).toEqual(['default']);
});

test('a promotion applies an edit of the ACL file to the other standbys', async () => {
  using root = temporaryDirectory();
  const resp = { port: await freePort(), password: 'pw', aclFile: join(root.path, 'users.acl') };
  writeFileSync(resp.aclFile, `user old ${ALL}`);
  await using workers = new Workers({ resp });
  const active = await workers.start();
  await using standby = await open({ dir: workers.dir, resp });
  writeFileSync(resp.aclFile, `user new ${ALL}`);
  await workers.start();
  void active.kill();
  // While this thread is blocked, only the other standby can take the lock.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000);
  const page = await consoleOf(standby, as('default'));
  await expect.poll(() => page.run('ACL USERS'), SOON).toEqual(['default', 'new']);
});

test("ACL LOAD reaches a standby, and a standby's change survives the promotion of another", async () => {
  using root = temporaryDirectory();
  const resp = { port: await freePort(), password: 'pw', aclFile: join(root.path, 'users.acl') };
  writeFileSync(resp.aclFile, `user old ${ALL}`);
  await using workers = new Workers({ resp });
  const active = await workers.start();
  await workers.start();
  await using standby = await open({ dir: workers.dir, resp });
  const [admin, page] = [adminOf(resp.port), await consoleOf(standby, as('default'))];
  writeFileSync(resp.aclFile, `user loaded ${ALL}`);
  await admin.acl('LOAD');
  await expect.poll(() => page.run('ACL USERS'), SOON).toEqual(['default', 'loaded']);

  await Promise.all([admin.acl('SETUSER', 'saved'), page.run('ACL SETUSER kept')]);
  await expect.poll(() => admin.acl('USERS'), SOON).toHaveLength(4);
  await admin.acl('SAVE');
  expect(await page.run('ACL DELUSER loaded saved')).toBe('2');
  await standby.close();
  await workers.end(active, 'kill');
  expect(await admin.acl('USERS')).toEqual(['default', 'kept']);
});
