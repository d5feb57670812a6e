/** `npm run formats`: see "Change a format" in CONTRIBUTING.md. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { ROOT } from '../../../support/markdown.ts';
import { freezeMeaning } from '../meaning/recording.ts';
import { breakingChanges } from './json-types.ts';
import {
  changedReleases,
  connectableReleases,
  freeze,
  GOLDEN,
  load,
  outlineOf,
  record,
  releasesIn,
  saveCurrent,
} from './recording.ts';

const program = new Command('npm run formats --')
  .description('Records the formats of this checkout in test/release/versions/golden/current.')
  .option('--freeze', 'also keep the recording forever, as that of the version in package.json')
  .parse();
const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const freezes = program.opts().freeze === true;
const releases = Object.keys(releasesIn(GOLDEN));

for (const changed of changedReleases(GOLDEN))
  program.error(`error: the recording of ${changed} has changed. Restore it with git`);
if (freezes && releases.includes(version))
  program.error(`error: the formats of ${version} are already frozen. Set the next version in package.json`);
const recording = await record();
for (const release of connectableReleases()) {
  const changes = breakingChanges(outlineOf(load(release)), outlineOf(recording));
  if (changes.length > 0)
    program.error(`error: these changes would break ${release}:\n${changes.join('\n')}`);
}
saveCurrent(recording);
console.log(`Recorded. Review the diff of ${GOLDEN}.`);
if (freezes && version.includes('-'))
  console.log(`${version} is a prerelease, so its formats are not frozen.`);
else if (freezes) {
  // Once `freeze` has run, this program refuses to run again for the version, so `freeze` comes last.
  await freezeMeaning(version);
  freeze(GOLDEN, version);
}
