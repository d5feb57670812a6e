/** What Redis clients see of the commands inside scripts: in their caches, in `MONITOR` and in statistics. */
import { open, type Store } from 'holdfast';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RawClient } from '../../resp-server/raw-client.ts';
import { TestCluster } from '../../support/cluster.ts';

const READ = "return redis.call('GET', ARGV[1])";
const invalidation = (key: string) => `>2\r\n$10\r\ninvalidate\r\n*1\r\n$${key.length}\r\n${key}\r\n`;

describe.each(['in memory', 'on a follower'])('%s', (kind) => {
  let owner: AsyncDisposable;
  let store: Store;
  /** Another peer, if there is one. */
  let writer: Store;
  beforeAll(async () => {
    const options = { resp: { port: 0 } };
    if (kind === 'in memory') owner = store = writer = await open(options);
    else {
      const cluster = await TestCluster.open(options);
      owner = cluster;
      [store, writer] = (await cluster.followers()) as [Store, Store];
    }
  });
  afterAll(() => owner[Symbol.asyncDispose]());

  async function tracking(...options: string[]): Promise<RawClient> {
    const client = await RawClient.connect(store.respAddress);
    client.command('HELLO', '3');
    await client.ask(['CLIENT', 'TRACKING', 'ON', ...options], '+OK\r\n');
    return client;
  }

  /** Writes `unread` and then `read`, and expects that the first invalidation is that of `read`. */
  async function expectOnly(client: RawClient, unread: string, read: string): Promise<void> {
    await writer.set(unread, 1);
    await writer.set(read, 1);
    expect(await client.bytes(invalidation(read).length)).toBe(invalidation(read));
    await writer.del([unread, read]);
  }

  test.each(['EVAL', 'EVAL_RO'])(
    '%s tracks the keys that it reads, not those that it declares',
    async (call) => {
      using client = await tracking();
      expect(await client.ask([call, READ, '1', 'declared', 'read'])).toBe('_\r\n');
      await expectOnly(client, 'declared', 'read');
    },
  );

  test.each([
    ['alone', ['SORT_RO', 'sorted', 'BY', 'weight:*']],
    ['in a script', ['EVAL', 'return redis.call(unpack(ARGV))', '0', 'SORT_RO', 'sorted', 'BY', 'weight:*']],
  ])('SORT_RO with a pattern tracks its key, %s', async (_, argv) => {
    using client = await tracking();
    expect(await client.ask(argv)).toBe('*0\r\n');
    await expectOnly(client, 'unread', 'sorted');
  });

  test('a script in a transaction is tracked, and with OPTIN only after CLIENT CACHING', async () => {
    using client = await tracking('OPTIN');
    await client.ask(['EVAL', READ, '0', 'unwanted']);
    client.command('CLIENT', 'CACHING', 'YES');
    client.command('MULTI');
    client.command('EVAL', READ, '0', 'wanted');
    await client.ask(['EXEC'], '*1\r\n_\r\n');
    await expectOnly(client, 'unwanted', 'wanted');
  });

  test('MONITOR shows the commands of a script after its call', async () => {
    using monitor = await RawClient.connect(store.respAddress);
    using client = await RawClient.connect(store.respAddress);
    await monitor.ask(['MONITOR']);
    const script = "redis.call('select', 2) redis.pcall('config') return redis.call('echo', ARGV[1])";
    await writer.eval(script, { args: ['method'] });
    for (const word of ['a', 'b']) client.command('EVAL', script, '0', word);
    client.command('MULTI');
    client.command('EVALSHA', 'missing', '0');
    client.command('EVAL_RO', script, '0', 'c');
    await client.ask(['EXEC'], '$1\r\nc\r\n');
    const text = await monitor.ask(['PING'], '"PING"\r\n');
    const lines = Array.from(text.matchAll(/\[(\d+) (lua)?.*?\] "(\w+)".*?("\w")?\r/g), ([, ...parts]) =>
      parts.filter(Boolean).join(' '),
    );
    const run = (call: string, word: string) => [
      `0 ${call} "${word}"`,
      '0 lua select "2"',
      `2 lua echo "${word}"`,
    ];
    const transaction = ['0 EVALSHA "0"', ...run('EVAL_RO', 'c'), '0 EXEC', '0 PING'];
    // With a log, `MULTI` has its reply before the earlier scripts.
    expect(lines.filter((line) => line !== '0 MULTI')).toEqual([
      ...run('EVAL', 'a'),
      ...run('EVAL', 'b'),
      ...transaction,
    ]);
  });

  test('the statistics count the commands in the scripts of the clients of this process', async () => {
    using client = await RawClient.connect(store.respAddress);
    using other = await RawClient.connect(writer.respAddress);
    const script = "redis.call('INCR', 'n') redis.pcall('LPOP', 'n') redis.call('OBJECT', 'ENCODING', 'n')";
    const sha = await store.scriptLoad(script);
    await client.ask(['CONFIG', 'RESETSTAT']);
    await store.eval(script);
    await other.ask(['EVAL', script, '0']);
    await client.ask(['EVALSHA', sha, '0']);
    const calls = store === writer ? 2 : 1;
    const text = await client.ask(['INFO', 'commandstats'], '\r\n\r\n');
    expect(text).toContain(`cmdstat_incr:calls=${calls},`);
    expect(text).toContain(`cmdstat_object|encoding:calls=${calls},`);
    expect(text).toMatch(new RegExp(`cmdstat_lpop:calls=${calls},.*failed_calls=${calls}\r`));
  });
});
