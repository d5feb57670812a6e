/** The files for systemd, Docker and Kubernetes. Nothing here starts a service or a container. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { validate } from 'dockerfile-utils';
import { optionsFromEnv } from 'holdfast';
import { Deployment, StatefulSet } from 'kubernetes-models/apps/v1';
import { HorizontalPodAutoscaler } from 'kubernetes-models/autoscaling/v2';
import { Job } from 'kubernetes-models/batch/v1';
import { NetworkPolicy } from 'kubernetes-models/networking.k8s.io/v1';
import { PodDisruptionBudget } from 'kubernetes-models/policy/v1';
import { Service } from 'kubernetes-models/v1';
import { expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { checkOpenOptions } from '../../dist/options/open.js';
import { has } from '../support/capabilities.ts';
import { temporaryDirectory } from '../support/cluster.ts';
import { ROOT } from '../support/markdown.ts';
import { startProgram } from '../support/program.ts';
import { behindProxy } from '../support/proxy.ts';

const MODELS = {
  StatefulSet,
  Deployment,
  HorizontalPodAutoscaler,
  Job,
  NetworkPolicy,
  PodDisruptionBudget,
  Service,
};
const STATEFUL_SETS = ['deploy/kubernetes/holdfast.yaml', 'examples/service/kubernetes.yaml'];
const AUTOSCALED = 'deploy/kubernetes/autoscaled.yaml';
const COMPOSE = ['docker compose', 'docker-compose'].find((tool) => sh(`${tool} version`).status === 0);

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8');

function sh(line: string, input?: string) {
  return spawnSync('sh', ['-c', line], { input, encoding: 'utf8' });
}

test.skipIf(!has('systemd-analyze'))('the unit passes systemd-analyze', () => {
  using dir = temporaryDirectory();
  const path = join(dir.path, 'holdfast.service');
  const verify = (unit: string) => {
    // The program of the unit has to exist.
    writeFileSync(path, unit.replace(/(?<=^ExecStart=)\S+/m, '/bin/true'));
    const { status, stderr } = sh(`systemd-analyze verify '${path}'`);
    return { status, problems: stderr.split('\n').filter((line) => line.includes('holdfast')) };
  };
  const unit = read('deploy/systemd/holdfast.service');
  expect(verify(unit)).toEqual({ status: 0, problems: [] });
  expect(verify(unit.replace('Restart=', 'Restarts=')).problems).not.toEqual([]);
});

test.each(['deploy/docker/Dockerfile', 'deploy/docker/tarball.Dockerfile', 'examples/service/Dockerfile'])(
  '%s is valid',
  (path) => {
    expect(validate(read(path))).toEqual([]);
    expect(validate(read(path).replace('WORKDIR', 'WORKDIRS'))).not.toEqual([]);
  },
);

test('the health check of the image asks the peer itself, even behind an HTTP proxy', async () => {
  const statuses = [200, 503];
  await using peer = createServer((_, response) => response.writeHead(statuses.shift() ?? 500).end());
  await once(peer.listen(0, '127.0.0.1'), 'listening');
  const command = /^HEALTHCHECK .*\n +CMD (.*)/m.exec(read('deploy/docker/Dockerfile'))?.[1] ?? '';
  const [program, ...args] = JSON.parse(command.replace(':9600', `:${(peer.address() as AddressInfo).port}`));
  const env = await behindProxy();
  const check = async () => (await startProgram(program, args, { env }).ended).exitCode;
  expect([await check(), await check()]).toEqual([0, 1]);
  expect(statuses).toEqual([]);
});

test.skipIf(!has('Docker Compose'))('the compose file passes Docker Compose', () => {
  // Version 1 of Compose does not know the name of the project.
  const check = (text: string) => sh(`${COMPOSE} -p holdfast -f - config -q`, text.replace(/^name: .*/m, ''));
  expect(check(read('deploy/docker/compose.yaml'))).toMatchObject({ status: 0 });
  expect(check(read('deploy/docker/compose.yaml').replace('read_only', 'readonly')).status).not.toBe(0);
});

test('the containers of the compose file announce the ports that they publish', () => {
  const { services } = parse(read('deploy/docker/compose.yaml'), { merge: true });
  for (const name of ['a', 'b', 'c']) {
    const { HOLDFAST_RESP_ANNOUNCE_HOST: host, HOLDFAST_RESP_ANNOUNCE_PORT: port } =
      services[name].environment;
    expect(services[name].ports).toContain(`${host}:${port}:6379`);
  }
});

/** Throws if a manifest does not match the schema of its kind. Returns all manifests. */
function checkManifests(text: string) {
  return parseAllDocuments(text).map((document) => {
    expect(document.errors).toEqual([]);
    const manifest = document.toJS();
    const Model = MODELS[manifest.kind as keyof typeof MODELS];
    expect(manifest.apiVersion).toBe(Model.apiVersion);
    new Model(manifest).validate();
    return manifest;
  });
}

test.each([...STATEFUL_SETS, AUTOSCALED, 'deploy/kubernetes/recover.yaml'])(
  '%s matches the schemas of Kubernetes',
  (path) => {
    const text = read(path);
    expect(checkManifests(text)).not.toEqual([]);
    expect(() => checkManifests(text.replace('fsGroup: 1000', 'fsGroup: node'))).toThrow('fsGroup');
  },
);

test.each(STATEFUL_SETS)(
  'the pods of %s start together, and find each other before they are ready',
  (path) => {
    const manifests = checkManifests(read(path));
    const { metadata, spec } = manifests.find(({ kind }) => kind === 'StatefulSet');
    const service = manifests.find((manifest) => manifest.metadata.name === spec.serviceName);
    expect(spec.podManagementPolicy).toBe('Parallel');
    expect(service.spec).toMatchObject({
      clusterIP: 'None',
      publishNotReadyAddresses: true,
      selector: spec.template.metadata.labels,
    });
    const variables: { name: string; value: string }[] = spec.template.spec.containers[0].env;
    const env = variables
      .filter(({ name }) => name.startsWith('HOLDFAST_STATEFUL_SET_'))
      .map(({ name, value }) => [name, value.replace('$(NAMESPACE)', 'shop')]);
    const pods = Array.from({ length: spec.replicas }, (_, i) => `${metadata.name}-${i}`);
    const options = optionsFromEnv(
      { name: pods[0], secret: 'a secret of the test' },
      Object.fromEntries(env),
    );
    expect(checkOpenOptions(options).peers).toEqual(
      pods.map((name) => ({ name, address: `${name}.${spec.serviceName}.shop.svc:7600` })),
    );
  },
);

test('the advice for IPv6 replaces each IPv4 address on which the image listens', () => {
  const variables = read('deploy/docker/Dockerfile').match(/HOLDFAST_\w+(?==0\.0\.0\.0)/g) ?? [];
  const advice = /^On IPv6.*/m.exec(read('docs/reference/deployment.md'))?.[0];
  expect(variables).toContain('HOLDFAST_HTTP_HOST');
  for (const variable of variables) expect(advice).toMatch(new RegExp(`${variable}=\\[?::`));
});

test('the pods of the Deployment list each other before they are ready, and may wait for the list', () => {
  const manifests = checkManifests(read(AUTOSCALED));
  const { metadata, spec } = manifests.find(({ kind }) => kind === 'Deployment');
  const [container] = spec.template.spec.containers;
  const variables: { name: string; value?: string }[] = container.env;
  const env = variables
    .filter(({ name, value }) => value !== undefined && !name.endsWith('_FILE'))
    .map(({ name, value }) => [name, value?.replace('$(NAMESPACE)', 'shop')]);
  const image = { HOLDFAST_DIR: '/data/store', HOLDFAST_SECRET: 'a secret of the test' };
  const options = checkOpenOptions(optionsFromEnv({}, { ...image, ...Object.fromEntries(env) }));
  const service = manifests.find((manifest) => manifest.spec.clusterIP === 'None');
  expect(service.spec).toMatchObject({
    publishNotReadyAddresses: true,
    selector: spec.template.metadata.labels,
  });
  expect(options.dir).toBeUndefined();
  expect(options.peerSource).toEqual({ kind: 'host', host: `${service.metadata.name}.shop.svc`, port: 7600 });

  const autoscaler = manifests.find(({ kind }) => kind === 'HorizontalPodAutoscaler').spec;
  expect(autoscaler.scaleTargetRef.name).toBe(metadata.name);
  expect(autoscaler.minReplicas).toBeGreaterThanOrEqual(options.voters ?? Number.NaN);
  expect(1_000 * spec.progressDeadlineSeconds).toBeGreaterThan(options.listLagMs + options.openTimeoutMs);
  // When all pods are deleted, the last one must outlast the start of a new pod and the time until DNS lists that pod.
  const preStopMs = 1_000 * Number(container.lifecycle.preStop.exec.command[1]);
  expect(options.closeTimeoutMs).toBeGreaterThanOrEqual(options.listLagMs + 60_000);
  expect(1_000 * spec.template.spec.terminationGracePeriodSeconds).toBeGreaterThan(
    preStopMs + options.closeTimeoutMs,
  );
  for (const probe of [container.livenessProbe, container.startupProbe ?? container.livenessProbe])
    expect(probe.httpGet.path).toBe('/healthz');
});
