/**
 * Follows `docs/start/drop-redis.md` with `examples/compose`. To use a Docker engine instead of the stand-in, set
 * `HOLDFAST_TEST_DOCKER_TARBALL` to a tarball that suits the image.
 */
import { appendFileSync, cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { Machines } from '../../chaos/machines.ts';
import { has } from '../../support/capabilities.ts';
import { ROOT } from '../../support/markdown.ts';
import { redisVersion } from '../../support/redis.ts';
import { commandsOf, diffsOf, filesOf, type Guide, WAIT } from '../../system/deploy/guide.ts';
import { DockerProject, NamespaceProject } from './projects.ts';

const PAGE = 'start/drop-redis.md';
const EXAMPLE = join(ROOT, 'examples/compose');
const DEPLOY = 'docker compose up -d --build';
const TARBALL = process.env.HOLDFAST_TEST_DOCKER_TARBALL;
const canRun =
  TARBALL !== undefined ||
  (has('root', 'tini', 'curl') && redisVersion() !== undefined && Machines.areSupported());
const diffs = diffsOf(PAGE);

const save = ({ cwd }: Guide, name: string, text: string) => writeFileSync(join(cwd, name), text);
const get = async (project: Guide, path: string) =>
  JSON.parse(
    await project.run(
      `curl -sf --retry 60 --retry-delay 1 --retry-all-errors -b cookies 127.0.0.1:3000${path}`,
    ),
  );

async function follow(project: Guide, heading: string): Promise<void> {
  for (const line of commandsOf(heading, PAGE)) {
    // After a release, the page names a version on npm. Test this checkout all the same.
    await project.run(line.replace(/holdfast@(\S+)/, './holdfast-$1.tgz'));
  }
}

/** Copies the example, with the locked versions of the example service. Only the images need `node_modules`. */
function copyExample({ cwd, env }: Guide): void {
  rmSync(cwd, { recursive: true });
  cpSync(EXAMPLE, cwd, { recursive: true });
  const lock = JSON.parse(readFileSync(join(ROOT, 'examples/service/package-lock.json'), 'utf8'));
  for (const link of ['../..', 'node_modules/holdfast']) delete lock.packages[link];
  writeFileSync(join(cwd, 'package-lock.json'), JSON.stringify(lock));
  Object.assign(env, {
    npm_config_package_lock_only: 'true',
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
  });
}

async function moveToHoldfast(project: Guide): Promise<void> {
  await project.run(TARBALL ? `cp '${TARBALL}' .` : `node '${ROOT}release/package.mjs' --out .`);
  await follow(project, '1. Change the connection');
  for (const [name, { after }] of diffs) save(project, name, after);
  for (const [name, text] of filesOf(PAGE)) save(project, name, text);
  await follow(project, '3. Copy the data');
}

async function loseVolumeAndRestore(project: Guide): Promise<void> {
  const lines = commandsOf('5. Back up', PAGE);
  lines.splice(-1, 0, 'docker compose down --volumes');
  for (const line of [...lines, 'docker compose up -d']) await project.run(line);
}

async function moveToRedis(project: Guide): Promise<void> {
  const withNewVolume = (text = '') => text.replaceAll('redis-data', 'new-redis-data');
  const { before, after } = diffs.get('compose.yaml') ?? {};
  const [old, current] = [before, after].map((text) => parse(withNewVolume(text), { merge: true }));
  const services = { ...old.services, ...current.services };
  save(project, 'compose.yaml', stringify({ services, volumes: { ...old.volumes, ...current.volumes } }));
  await follow(project, 'Go back to Redis');
  for (const [name, diff] of diffs) save(project, name, withNewVolume(diff.before));
  await project.run(DEPLOY);
}

test.each(['redis.cjs', 'compose.yaml'])('the diff of %s applies to the example', (name) => {
  expect(diffs.get(name)?.before).toBe(readFileSync(join(EXAMPLE, name), 'utf8'));
});

test("a service's own volumes and environment, which replace those of x-app, cannot hide the store", () => {
  const { services } = parse(`${diffs.get('compose.yaml')?.after}`, { merge: false });
  expect(services).toMatchObject({ web: { volumes: ['store:/data'] }, worker: { volumes: ['store:/data'] } });
  expect(filesOf(PAGE).get('Dockerfile')).toContain('ENV DATA_DIR=/data/');
});

test.runIf(canRun)(
  'sessions, a cache and jobs survive the move from Redis, a kill, a deploy, a restore and the way back (needs root)',
  { timeout: 600_000 },
  async () => {
    await using project = TARBALL ? new DockerProject() : await NamespaceProject.open();
    const expectMails = (count: number) =>
      expect.poll(() => get(project, '/mails'), { ...WAIT, interval: 200 }).toBe(count);
    copyExample(project);
    await follow(project, '# Drop your Redis container');
    await expectMails(1);
    // Another visitor's job is still waiting when the data is copied.
    await project.run('docker compose stop worker');
    const { cachedAt } = JSON.parse(await project.run('curl -sf 127.0.0.1:3000'));
    const expectVisit = async (visits: number) => {
      expect(await get(project, '/')).toEqual({ visits, cachedAt });
      await expectMails(visits + 1);
    };

    await moveToHoldfast(project);
    await expectMails(3);
    await follow(project, '4. Kill and redeploy');
    await expectMails(4);
    appendFileSync(join(project.cwd, 'web.cjs'), '// The next release.\n');
    await project.run(DEPLOY);
    await expectVisit(4);
    await loseVolumeAndRestore(project);
    await expectVisit(5);
    await moveToRedis(project);
    await expectVisit(6);
  },
);
