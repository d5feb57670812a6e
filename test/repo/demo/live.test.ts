import { readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { LiveDemo } from '../../../examples/demo/live/demo.ts';
import type { DemoAction, DemoState } from '../../../examples/demo/live/protocol.ts';
import { TOKEN_HEADER } from '../../../examples/demo/live/protocol.ts';
import { servePage } from '../../../examples/demo/live/server.ts';
import { childrenOf, killedAfterTest, printed, startDemo } from '../../cli/run-cli.ts';
import { Client, saveEmptyRdb } from '../../console/support.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG } from '../../support/effort.ts';
import { isAlive } from '../../support/processes.ts';

const WITHIN_MS = 180_000;
const NAMES = ['a', 'b', 'c'];

/** On a busy machine, loading the demo's own data takes long. So only one test does it. */
let emptyRdb: string;
beforeAll(async () => {
  const dir = temporaryDirectory();
  emptyRdb = await saveEmptyRdb(dir.path);
  return dir.remove;
});

let tmp: string;
beforeEach(() => {
  const dir = temporaryDirectory();
  tmp = dir.path;
  return dir.remove;
});

/** What a user does on the screen of the demo. */
class DemoPage extends Client {
  /** Sends a request to the routes that the demo adds to the console. */
  request(path: string, token = this.token): Promise<Response> {
    return fetch(`${this.url}demo/${path}`, { method: 'POST', headers: { [TOKEN_HEADER]: token } });
  }

  async demo(isWanted: (state: DemoState) => unknown = () => true): Promise<DemoState> {
    for (;;) {
      const state = (await (await this.request('state')).json()) as DemoState;
      if (isWanted(state)) return state;
      await sleep(100);
    }
  }

  /** Waits until all peers run, and a check has covered writes that are acknowledged after that. */
  async recovered(): Promise<DemoState> {
    const { acknowledged } = await this.demo(({ peers }) => peers.every(({ state }) => state === 'running'));
    return this.demo(({ check }) => check && check.checked > acknowledged);
  }

  /** Clicks twice on the button of each peer, all at once. The second click may be refused. */
  async click(action: DemoAction['action'], names: readonly string[]): Promise<void> {
    await Promise.allSettled([...names, ...names].map((peer) => this.request(`${action}/${peer}`)));
  }
}

async function startLive(...flags: string[]) {
  const demo = killedAfterTest(startDemo(['--console', ...flags], { TMPDIR: tmp }));
  return { demo, page: new DemoPage(await printed(demo, /(http:\S+)\n/)) };
}

async function expectNothingLeft(processes: readonly number[]): Promise<void> {
  const left = () => [...processes.filter(isAlive), ...readdirSync(tmp)];
  await expect.poll(left, { timeout: 60_000 }).toEqual([]);
}

describe('the demo with --console', { timeout: WITHIN_MS }, () => {
  it.runIf(IS_LONG)(
    'loses nothing in any fault, and leaves nothing after Ctrl-C with paused peers',
    async () => {
      const { demo, page } = await startLive();
      const first = await page.demo(
        ({ cart, leaderboard, messages, writes, peers }) =>
          cart.lines.length * leaderboard.length > 0 &&
          writes.some(({ perSecond }) => perSecond > 0) &&
          peers.some(({ leads }) => leads.length > 0) &&
          messages.some(({ receivedBy }) => NAMES.every((name) => receivedBy.includes(name))),
      );
      const leader = first.peers.find(({ leads }) => leads.length > 0)?.name as string;
      await page.click('pause', [leader]);
      await page.demo(({ peers }) => peers.some(({ name, leads }) => name !== leader && leads.length > 0));
      await page.click('resume', [leader]);
      await page.click('restart', [leader]);
      await page.recovered();

      await page.click('pause', ['a']);
      await page.click('kill', NAMES);
      await page.cluster(({ problems }) => problems.some(({ severity }) => severity === 'error'));
      await page.click('restart', NAMES);
      const last = await page.recovered();
      expect(last.check).toMatchObject({ lost: 0, duplicated: 0 });
      expect(last.peers.filter(({ pid }, at) => pid === first.peers[at]?.pid)).toEqual([]);
      expect(await childrenOf(demo.child.pid)).toHaveLength(3);
      expect(await page.call('key', { db: 0, key: 'product:1' })).toMatchObject({ type: 'string' });

      await page.click('pause', ['b', 'c']);
      const processes = await childrenOf(demo.child.pid);
      demo.child.kill('SIGINT');
      const { exitCode, stdout, stderr } = await demo.ended;
      expect({ exitCode, stderr }).toEqual({ exitCode: 0, stderr: '' });
      expect(stdout).toMatch(/ checked, 0 lost, 0 duplicated, 0 stray, 0 torn\n$/);
      await expectNothingLeft(processes);
    },
  );

  it('leaves nothing when it is killed itself while all peers are paused', async () => {
    const { demo, page } = await startLive('--rdb', emptyRdb);
    // It accepts only the actions that it offers, and only with the token.
    for (const path of ['resume/a', 'kill/d', 'explode/a'])
      expect((await page.request(path)).status).toBe(400);
    for (const path of ['state', 'kill/a']) expect((await page.request(path, 'wrong')).status).toBe(401);
    await expect(new Client(`${page.url}#token=wrong`).call('session')).rejects.toMatchObject({
      status: 401,
    });
    await page.click('pause', NAMES);
    await page.demo(({ peers }) => peers.every(({ state }) => state === 'paused'));
    const processes = await childrenOf(demo.child.pid);
    demo.child.kill('SIGKILL');
    await expectNothingLeft(processes);
  });

  it('counts the writes of deleted and overwritten keys as lost, also after their round is removed', async () => {
    const options = { rdb: emptyRdb, shards: 2, inFlight: 32, keep: false, roundWrites: 400 };
    await using demo = new LiveDemo(options, () => {}, new AbortController().signal);
    await demo.start();
    await using server = await servePage(demo, 0);
    const page = new DemoPage(server.url);

    let state = await page.demo(({ check }) => check && check.checked > 100);
    expect(state.check?.lost).toBe(0);
    // On a slow machine, a round can end before its keys are overwritten.
    while (state.check?.lost === 0) {
      const { key } = state.cart;
      await page.run(`SET ${key} no-hash`);
      await page.run(`DEL ${key.replace('cart:0', 'feed:0')}`);
      state = await page.demo(({ check, cart }) => check?.lost || cart.key !== key);
    }

    const stockKey = state.cart.key.replace('cart:0', '{shop:0}:stock');
    const stockExists = () => page.run(`EXISTS ${stockKey}`);
    await expect.poll(stockExists, { timeout: WITHIN_MS, interval: 250 }).toBe('0');
    expect((await page.demo()).check?.lost).toBeGreaterThanOrEqual(state.check?.lost as number);
  });
});
