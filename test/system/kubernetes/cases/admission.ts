/** Applies each shipped manifest under Pod Security `restricted`. The namespaces have no nodes, so no pod starts. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../../support/markdown.ts';
import { Watch } from '../api.ts';
import { createNamespace } from '../control-plane.ts';
import { waitUntil } from '../wait.ts';

const MANIFESTS = [
  ...readdirSync(join(ROOT, 'deploy/kubernetes'))
    .filter((name) => name.endsWith('.yaml'))
    .map((name) => `deploy/kubernetes/${name}`),
  'examples/service/kubernetes.yaml',
];

export async function checkAdmission(): Promise<string> {
  await Promise.all([checkEnforcement(), ...MANIFESTS.map(apply)]);
  return MANIFESTS.join(', ');
}

async function checkEnforcement(): Promise<void> {
  const sh = await createNamespace('admission');
  await assert.rejects(sh('kubectl run unrestricted --image holdfast'), /violates PodSecurity "restricted/);
}

async function apply(manifest: string, index: number): Promise<void> {
  const namespace = `admission-${index}`;
  const sh = await createNamespace(namespace);
  const created = await sh(`kubectl apply --validate=strict --warnings-as-errors -o name -f ${manifest}`);
  if (!/^(deployment|statefulset|job)\./m.test(created)) return;
  // Pod Security rejects only the pods that a controller creates later, and not the workload.
  const pods = new Watch(`/api/v1/namespaces/${namespace}/pods`);
  await waitUntil(`a pod of ${manifest} is admitted`, 60, () => pods.items.length > 0);
}
