/**
 * The log holds scripts, not their effects, so a replay depends on every reply that a script sees (rule V2). This test
 * applies the recorded requests of each released cluster version, as entries of that version.
 */
import assert from 'node:assert/strict';
import { appendFileSync, cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { native } from '../../../../dist/native/addon.js';
import { temporaryDirectory } from '../../../support/cluster.ts';
import { CommandCases } from './cases/arguments.ts';
import { scriptCommands } from './cases/commands.ts';
import { SETUP } from './cases/keys.ts';
import { OBSERVING_READ } from './cases/probes.ts';
import { differencesOf, reportOf } from './differences.ts';
import { namesIn } from './names.ts';
import {
  changedFiles,
  defaultSettings,
  freezeMeaning,
  load,
  RELEASED,
  ROWS,
  releasesIn,
} from './recording.ts';
import { replay } from './replay.ts';

const { oldest, newest } = native.clusterVersions;
const releases = releasesIn(RELEASED);

describe.each(releases)('cluster version $clusterVersion, as released in $release', (release) => {
  const { names, defaults, sections } = load(release.clusterVersion);

  it('has the same commands and Lua functions', async () => {
    const advice =
      'A script can test for a name, so a new one needs a new cluster version: see CONTRIBUTING.md';
    expect(await namesIn(release.clusterVersion), advice).toEqual(names);
  });

  it('has the same default limits', () => {
    expect(defaultSettings(), 'A log does not contain them, so they must not change').toMatchObject(defaults);
  });

  it('has the same replies and effects', { timeout: 300_000 }, async () => {
    const found = await Array.fromAsync(sections, (section) =>
      differencesOf(section, release.clusterVersion),
    );
    const differences = found.flat();
    if (differences.length > 0) expect.fail(reportOf(differences, release));
  });
});

it('has a recording of each cluster version before the newest', () => {
  const recorded = releases.map(({ clusterVersion }) => clusterVersion);
  for (let version = oldest; version < newest; version++) expect(recorded).toContain(version);
});

it('has unchanged recordings', () => {
  expect(changedFiles(RELEASED, ROWS), 'Restore these files with git').toEqual([]);
});

// A command whose cases all fail would have only its errors recorded at the next release.
it('has a successful case for each command that a script can call', async () => {
  const failing: string[] = [];
  for (const command of scriptCommands((await namesIn(newest)).commands)) {
    const { name } = command;
    const cases = new CommandCases(command).usual();
    const outcomes = await replay({ name, setup: SETUP, template: [OBSERVING_READ], cases }, newest);
    if (outcomes.every((outcome) => /^(-|\$\{'err'=)/.test(outcome))) failing.push(name);
  }
  expect(failing, 'Add values for their parameters to cases/values.ts').toEqual([]);
});

describe('the check', () => {
  const [first] = releases;
  assert(first);

  it('names the request and both replies', async () => {
    const section = load(first.clusterVersion).sections.find(({ name }) => name === 'bitcount in a script');
    assert(section);
    const at = section.cases.findIndex((argv) => argv.join(' ') === 'BITCOUNT missing 0');
    const altered = { ...section, outcomes: section.outcomes.with(at, '$0') };
    const report = reportOf(await differencesOf(altered, first.clusterVersion), first);
    expect(report).toMatch(/needs a new cluster version.*BITCOUNT missing 0\n.*"\$0"\n.*ERR syntax error/s);
  });

  it('notices an edited, a deleted and an unlisted file', () => {
    using dir = temporaryDirectory();
    for (const folder of [RELEASED, ROWS]) cpSync(folder, dir.path, { recursive: true });
    const edited = join(dir.path, `${first.clusterVersion}.json.br`);
    const deleted = join(dir.path, `${first.clusterVersion}.txt`);
    const unlisted = join(dir.path, '99.json.br');
    appendFileSync(edited, ' ');
    rmSync(deleted);
    writeFileSync(unlisted, '');
    expect(changedFiles(dir.path, dir.path)).toEqual([edited, deleted, unlisted]);
  });

  it('never records a cluster version again', async () => {
    using dir = temporaryDirectory();
    const index = [{ ...first, clusterVersion: newest }];
    writeFileSync(join(dir.path, 'index.json'), JSON.stringify(index));
    await freezeMeaning('9.0.0', dir.path);
    expect(releasesIn(dir.path)).toEqual(index);
  });
});
