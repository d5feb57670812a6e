/** What discovered processes tell their users when they wait, are refused, or cannot read their list. */
import { execFile } from 'node:child_process';
import { type OpenOptions, open, type Store } from 'holdfast';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { FixedList } from '../../../dist/cluster/discovery/peer-list.js';
import { describeWait } from '../../../dist/cluster/roll-call/wait-text.js';
import { freeAddress, temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG, variants } from '../../support/effort.ts';
import { ROOT } from '../../support/markdown.ts';
import { PeerProcess } from '../../support/processes.ts';

vi.setConfig({ testTimeout: 90_000 });
const SOON = { timeout: 30_000 };

const stores: Store[] = [];

afterEach(async () => {
  await Promise.all(stores.splice(0).map((store) => store.close()));
  vi.restoreAllMocks();
});

async function start(options: OpenOptions): Promise<Store> {
  const store = await open({ autoHeal: true, listLagMs: 0, voters: 1, on: { unsafeClose() {} }, ...options });
  stores.push(store);
  return store;
}

/** Returns a function that gives the texts of the process warnings with this code. */
function warningsOf(code: string): () => unknown[] {
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  return () => spy.mock.calls.filter(([, options]) => options?.code === code).map(([text]) => text);
}

/** Resolves to the first reason for which `open()` waits, and that contains `part`. */
function firstReason(options: OpenOptions, part = ''): Promise<unknown> {
  const opening = new AbortController();
  const on = { waiting: ({ reason }: { reason: string }) => reason.includes(part) && opening.abort(reason) };
  return start({ ...options, signal: opening.signal, on }).catch((reason) => reason);
}

test('a list that keeps failing causes one warning, and is named when the majority is lost', async () => {
  using directory = temporaryDirectory();
  const warnings = warningsOf('HOLDFAST_LIST_FAILED');
  const addresses = [await freeAddress(), await freeAddress()];
  let isDown = false;
  const peers = () => (isDown ? Promise.reject(new Error('the registry is down')) : addresses);
  const other = new PeerProcess(directory.path);
  try {
    const [store] = await Promise.all([
      start({ peers, listen: addresses[0], voters: 2, timeoutMs: 2_000 }),
      other.ask('open', { listen: addresses[1], voters: 2, listLagMs: 0 }, { listed: addresses }),
    ]);
    isDown = true;
    await expect.poll(warnings, SOON).toEqual([expect.stringContaining('the registry is down')]);
    await other.kill();
    await expect(store.set('k', 'v')).rejects.toThrow(/Repair the list of peers first.*the registry is down/);
    expect(warnings()).toHaveLength(1);
  } finally {
    await other.kill();
  }
});

test('a long first start is explained by one warning, and by holdfast status', async () => {
  const warnings = warningsOf('HOLDFAST_WAITING');
  const listen = await freeAddress();
  const opening = start({ peers: () => [listen], listen, listLagMs: 12_000 });
  await expect.poll(warnings, SOON).toHaveLength(1);
  const stderr = await new Promise((resolve) => {
    const command = [`${ROOT}dist/cli/main.js`, 'status', '--peer', listen];
    execFile(process.execPath, command, (_error, _stdout, text) => resolve(text));
  });
  expect(stderr).toContain(`at ${listen} is still opening: no cluster was found`);
  await opening;
  expect(warnings()).toEqual([expect.stringContaining('open() still waits: ')]);
});

test.each(variants(['secret'], ['dir']))(
  'a process refused for its %s is not told to shorten the peers list',
  async (option) => {
    using directory = temporaryDirectory();
    const [first, second] = [await freeAddress(), await freeAddress()];
    const listed = [first];
    const shared = { peers: () => listed, secret: 'a'.repeat(32) };
    const refusals: string[] = [];
    (await start({ ...shared, listen: first })).on('refused', ({ message }) => refusals.push(message));
    listed.push(second);
    const wrong = option === 'dir' ? { dir: directory.path } : { secret: 'b'.repeat(32) };
    const reason = await firstReason({ ...shared, ...wrong, listen: second }, 'refused');
    expect(reason).toMatch(
      /^the connections to running processes in peers are refused: .*(secret differs|dir, unlike)/,
    );
    expect(reason).not.toMatch(/remove the address/);
    expect(String(reason).includes('To change the secret')).toBe(option === 'secret');
    if (option === 'secret')
      expect(refusals).toContainEqual(expect.stringMatching(/^127\.[\d.]+:\d+: the secret differs/));
  },
);

test.runIf(IS_LONG)(
  'a skipped rotation step is explained once, and not blamed on the peers option',
  async () => {
    const [first, second] = [await freeAddress(), await freeAddress()];
    const listed = [first];
    await start({ peers: () => listed, secret: 'old'.repeat(8), listen: first });
    listed.push(second);
    const opening = new AbortController();
    const seen = { reason: '', refusals: '' };
    const on: OpenOptions['on'] = {
      waiting({ reason }) {
        seen.reason = reason;
      },
      refused({ message }) {
        seen.refusals += message;
      },
    };
    const skipping = start({
      peers: () => listed,
      secret: ['new'.repeat(8), 'old'.repeat(8)],
      listen: second,
      signal: opening.signal,
      on,
    }).catch(() => {});
    onTestFinished(async () => {
      opening.abort();
      await skipping;
    });
    await expect.poll(() => seen.reason.match(/restart all processes/g), SOON).toHaveLength(1);
    await expect.poll(() => seen.refusals, SOON).toContain('cannot check that its peers option');
    expect(seen.refusals).not.toContain('does not describe');
  },
);

test.runIf(IS_LONG)("a new process at a dead process's address causes no warning", async () => {
  using directory = temporaryDirectory();
  const peers = [await freeAddress(), await freeAddress()];
  const refusals: string[] = [];
  const on = { refused: ({ message }: { message: string }) => void refusals.push(message), unsafeClose() {} };
  const dying = new PeerProcess(directory.path);
  await Promise.all([
    start({ peers, listen: peers[0], voters: 2, on }),
    dying.ask('open', { peers, listen: peers[1], voters: 2, listLagMs: 0 }),
  ]).finally(() => dying.kill());
  await start({ peers, listen: peers[1], voters: 2, on });
  expect(refusals).toEqual([]);
});

test('a process that has found nobody does not claim that all peers are connected', async () => {
  const [listen, dead] = [await freeAddress(), await freeAddress()];
  const reason = await firstReason({ peers: () => [dead], listen, replica: true });
  expect(reason).toMatch(/^this peer has not found a cluster/);
});

test.each(
  variants([[2, 'remove the address from peers and lower voters']], [[1, 'remove the address from peers']]),
)('with %i voters, the advice for a dead address is to %s', async (voters, advice) => {
  using archive = temporaryDirectory();
  const [listen, dead] = [await freeAddress(), await freeAddress()];
  const reason = firstReason(
    { peers: [listen, dead], listen, voters, backup: { archive: archive.path } },
    'ECONN',
  );
  expect(await reason).toBe(
    'no cluster was found, and the archive is read when every process in the peers option has answered, ' +
      `but no answer comes from ${dead} (connect ECONNREFUSED). Start a process at each of these addresses, or ${advice}`,
  );
});

test('a named peer also reports when it is reading the archive', async () => {
  using archive = temporaryDirectory();
  const peers = { a: await freeAddress(), b: await freeAddress() };
  const options = {
    name: 'a',
    peers,
    backup: { archive: archive.path },
    voters: undefined,
    listLagMs: undefined,
  };
  expect(await firstReason(options, 'ECONN')).toContain(
    'the archive is read only when all peers are connected',
  );
});

test('a list without a lag is not blamed for a wait', () => {
  const list = new FixedList([], { name: 'a', address: '127.0.0.1:1' }, { now: () => 0 });
  const settings = { voters: 3, listLagMs: 0, backup: undefined };
  const wait = describeWait(
    { for: 'lag', isBootstrapping: true, untilMs: 1 },
    list,
    settings,
    () => undefined,
    false,
  );
  expect(`${wait.reason}. ${wait.step}`).not.toMatch(/listed|listLagMs/);
  expect(wait.untilMs).toBe(1);
});

test('the error for a port in use says what to do next', async () => {
  const listen = await freeAddress();
  await start({ peers: [listen], listen });
  await expect(start({ peers: [listen], listen })).rejects.toThrow(
    /EADDRINUSE.*the same dir.*set listen \(HOLDFAST_LISTEN\)/,
  );
});
