import assert from 'node:assert/strict';
import type { Installation } from '../installation.ts';

/** Applies the manifest, and waits for its pods. Meanwhile their logs must say that the wait is normal. */
export async function firstStart(installation: Installation): Promise<undefined> {
  const { app, nodes } = installation;
  await installation.kubectl(`apply -f ${app.manifest}`);
  await installation.settled();
  assert.deepEqual(nodes.takeIncidents(), []);
  // A StatefulSet can be ready before its first message, but a Deployment always waits for `listLagMs`.
  if (app.kind === 'deployment')
    for (const { logs } of nodes.workers) assert.match(logs, /normal at the first start/);
}
