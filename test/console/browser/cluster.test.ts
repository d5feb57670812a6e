/** The screens "Cluster" and "Demo" in Chromium, while real processes fail. */
import { mkdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { serveConsole } from 'holdfast/console';
import type { Page } from 'playwright-core';
import { describe, expect, test, vi } from 'vitest';
import { Workers } from '../../cluster/sharing/workers.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG } from '../../support/effort.ts';
import { saveEmptyRdb } from '../support.ts';
import { button, goTo, region, shows } from './browser.ts';
import { NAMES, ServedPeers, startLiveDemo } from './peers.ts';
import { expectAccessible, IN_BROWSER, POLL, useBrowser } from './tabs.ts';

const isInState = (page: Page, state: string) => shows(region(page, 'Health'), new RegExp(`^${state}`));

/** Waits until the table shows one leader of shard 0 that is not `former`, and returns its name. */
async function leaderOn(page: Page, former?: string): Promise<string> {
  const shown = async () => {
    const cells = await region(page, 'Table of shards').locator('tbody td').allInnerTexts();
    const leader = NAMES[cells.indexOf('leader')];
    return leader !== former && leader;
  };
  return vi.waitUntil(shown, POLL);
}

describe('a cluster in a browser', IN_BROWSER, () => {
  const openTab = useBrowser();

  test('shows a failover, a lost majority, and the loss of its own peer', async () => {
    await using peers = await ServedPeers.open(1);
    const page = await openTab(peers.url('a'));
    await isInState(page, 'Healthy');
    const leader = await leaderOn(page);
    const [own = '', other = ''] = NAMES.filter((name) => name !== leader);
    await page.goto(peers.url(own));
    await isInState(page, 'Healthy');
    const peerRow = (name: string) =>
      region(page, 'Peers')
        .getByRole('row')
        .filter({ has: page.getByText(name, { exact: true }) });
    await shows(peerRow(own), 'this console', /UpYes/);
    await region(page, 'Connections').getByLabel('connected', { exact: true }).nth(5).waitFor();
    await expectAccessible(page);

    await peers.kill(leader);
    await leaderOn(page, leader);
    await isInState(page, 'Degraded');
    await shows(peerRow(leader), 'Down');
    await shows(peerRow(other), /UpNo/);
    await region(page, 'Connections').getByLabel('not connected').nth(1).waitFor();
    // A slow machine can have had an election before the kill. That also counts as a failover.
    await shows(region(page, 'Recent events'), 'became the leader of shard 0', `${leader} is disconnected`);

    await peers.kill(other);
    await isInState(page, 'No quorum');
    const [help] = await Promise.all([
      page.context().waitForEvent('page'),
      region(page, 'Health').getByRole('link').first().click(),
    ]);
    await shows(help.locator('body'), 'HoldfastNoQuorum', 'start the stopped peers');
    await help.close();
    await expectAccessible(page);

    // The peer starts again without a majority, so its `open()` does not resolve. The page must work nevertheless.
    await peers.kill(own);
    await shows(page.getByRole('alert'), `Peer ${own} does not reply`, 'Reconnecting');
    await isInState(page, 'Last known state');
    await expectAccessible(page);
    peers.start(own);
    await isInState(page, 'Starting');
    await goTo(page, 'Keys');
    peers.start(other);
    await page.getByText('No keys yet').waitFor();
    await goTo(page, 'Cluster');

    // A paused process closes no connection.
    peers.signal(own, 'SIGSTOP');
    await shows(page.getByRole('alert'), 'does not reply');
    await peers.kill(own);
    const token = 'the-token-of-the-second-start';
    peers.start(own, token);
    peers.start(leader);
    await page.getByText('restarted with a new token').waitFor();
    await page.goto(peers.url(own, token));
    await isInState(page, 'Healthy');
    expect(page.url()).toMatch(/#\/cluster$/);
  });

  test("one machine shows its directory, disk use and the active process's backup", async () => {
    using archive = temporaryDirectory();
    await using workers = new Workers();
    const backup = { archive: archive.path };
    const active = await workers.start({ backup });
    await using standby = await open({ dir: workers.dir, backup });
    await using server = await serveConsole(standby);
    const page = await openTab(server.url);
    const stats = page.locator('.stats');
    const expected = [workers.dir, /Disk use[\d.]+ [kM]?B[\d.]+ \w+ free/, /BackupOnlag \d/];
    await goTo(page, 'Keys');
    await shows(stats, ...expected);
    await goTo(page, 'Cluster');
    await shows(stats, ...expected, 'Uptime');
    expect(await stats.innerText()).not.toMatch(/Peers up|Shards|Cluster version/);
    active.signal('SIGSTOP');
    await shows(stats, workers.dir, 'BackupUnknown');
    active.signal('SIGCONT');
    await shows(stats, ...expected);
  });

  test('the Keys screen says why a backup is failing', async () => {
    using root = temporaryDirectory();
    const archive = join(root.path, 'archive');
    mkdirSync(archive);
    await using store = await open({
      dir: join(root.path, 'data'),
      backup: { archive, intervalMs: 1_000 },
      on: { backupFailed() {} },
    });
    await using server = await serveConsole(store);
    const page = await openTab(server.url);
    await goTo(page, 'Keys');
    await shows(page.locator('.stats'), 'BackupOn');
    renameSync(archive, `${archive}-away`);
    await shows(page.locator('.stats'), 'BackupFailing', 'Backup error', archive);
    renameSync(`${archive}-away`, archive);
  });

  test.runIf(IS_LONG)('the demo loses no write when its peers are killed and paused', async () => {
    // On a busy machine, loading the demo's own data can take longer than a call may.
    using dir = temporaryDirectory();
    const rdb = await saveEmptyRdb(dir.path);
    await using demo = await startLiveDemo('--in-flight', '16', '--rdb', rdb);
    const page = await openTab(demo.url);
    const figure = (label: string) => page.locator('.stats > div', { hasText: label });
    const numberIn = async (label: string, part: string) =>
      Number((await figure(label).locator(part).innerText()).replaceAll(/\D/g, ''));
    await shows(region(page, 'Cart'), '×');
    await region(page, 'Leaderboard').getByRole('listitem').nth(2).waitFor();
    await region(page, 'Message push').getByLabel('received by a, b, c').first().waitFor();

    const leader = (
      await page.locator('.peer', { hasText: 'leader' }).first().getAttribute('aria-label')
    )?.at(-1);
    await button(page, `Kill ${leader}`).click();
    await shows(region(page, `Peer ${leader}`), 'killed');
    await shows(page.locator('.peer', { hasNotText: `Peer ${leader}` }), 'leader');
    await page.getByRole('img', { name: new RegExp(`killed ${leader}: [1-9][\\d,]* ms pause`) }).waitFor();
    await expectAccessible(page);
    await button(page, `Restart ${leader}`).click();
    await shows(region(page, `Peer ${leader}`), 'running');
    await button(page, 'Pause b').click();
    await shows(region(page, 'Peer b'), 'paused');
    await button(page, 'Resume b').click();
    await shows(figure('Peers running'), '3 of 3');

    const acknowledged = await numberIn('Acknowledged writes', 'strong');
    await expect.poll(() => numberIn('Lost writes', 'small'), POLL).toBeGreaterThan(acknowledged);
    expect(await figure('Lost writes').locator('strong').innerText()).toBe('0');
    await shows(region(page, 'Acknowledged writes per second'), /Writes [1-9]/);
  });
});
