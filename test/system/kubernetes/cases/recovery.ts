/** The recipes for disasters in docs/reference/deployment.md. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { blocksOf, ROOT } from '../../../support/markdown.ts';
import type { Case } from './case.ts';
import { ipOf, powerOff, replaceNodes } from './failures.ts';

/** Two members are lost for good. The commands of the guide run the job in recover.yaml, and delete the other volumes. */
export const recover: Case = {
  maxPauseSeconds: 400,
  async run(installation, load) {
    const survivor = installation.pods.find(({ metadata }) => metadata.name === 'holdfast-0');
    assert(survivor);
    const lost = installation.pods.filter((pod) => pod !== survivor);
    await powerOff(installation, lost, () => load.permitLastWritesToBeLost(lost.map(ipOf), ipOf(survivor)));
    await replaceNodes(installation, lost);
    await installation.sh(recoveryCommands());
  },
};

/** Everything in the manifest is deleted, and applied again when the last pod has exited. Only the archive has the data then. */
export const restore: Case = {
  maxPauseSeconds: 400,
  async run(installation) {
    await installation.kubectl(`delete -f ${installation.app.manifest}`);
    await installation.settled(0);
    await installation.kubectl(`apply -f ${installation.app.manifest}`);
  },
};

/** Returns the commands of the guide, without `kubectl logs`, which needs the real kubelet. */
function recoveryCommands(): string {
  const guide = readFileSync(join(ROOT, 'docs/reference/deployment.md'), 'utf8');
  const block = blocksOf(guide).find(({ text }) => text.includes('recover.yaml'));
  assert(block, 'the guide has no commands for recover.yaml');
  return block.text.replace(/^kubectl logs .*\n/m, '');
}
