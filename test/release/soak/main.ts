/** `npm run test:soak`: runs an application on a packed release, with a large store, for a long time. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Command } from 'commander';
import { wholeNumber } from '../../../src/cli/common/arguments.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { ROOT } from '../../support/markdown.ts';
import { hasS3, S3_ENV, S3_MISSING, S3Server } from '../../support/s3.ts';
import { stopOnSignals, tarballOf } from '../upgrade/command.ts';
import { installPm2, installRelease } from '../upgrade/install.ts';
import { Deployment } from './deployment.ts';
import { report, Soak } from './soak.ts';

const LOG = join(ROOT, 'build/soak.log');
const { devDependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const PACKAGES = ['bullmq', 'ioredis', '@aws-sdk/client-s3'].map(
  (name) => `${name}@${devDependencies[name]}`,
);

const program = new Command('npm run test:soak --')
  .description(
    'Runs sessions and BullMQ on four PM2 workers and a resident process, with an S3 backup, through nine deploys and kills. By default, it needs 14 GB of memory and 20 GB of disk.',
  )
  .argument('<tarball>', 'from `npm run package`')
  .option(
    '--minutes <count>',
    'duration of the traffic; in a short run, usage may not level off',
    wholeNumber(1, 100_000),
    90,
  )
  .option('--megabytes <count>', 'size of the data', wholeNumber(1, 100_000), 1_000)
  .showHelpAfterError()
  .parse();
const { minutes, megabytes } = program.opts<{ minutes: number; megabytes: number }>();
const tarball = tarballOf(program);
if (!hasS3()) program.error(`error: ${S3_MISSING}`);
const { stopping, stopped } = stopOnSignals();

async function soak(temporary: string, s3: S3Server, deployment: Deployment): Promise<string[]> {
  report(`install ${tarball}`);
  const { project } = await installRelease(tarball, temporary, stopping.signal, PACKAGES);
  await installPm2(stopping.signal);
  report(`write ${megabytes} MB, and start in ${deployment.cwd}`);
  const { archive, endpoint, region } = s3.archive('soak');
  const env = {
    ...S3_ENV,
    PROFILES: String(megabytes * 1_000),
    HOLDFAST_BACKUP_ARCHIVE: archive,
    HOLDFAST_BACKUP_ENDPOINT: endpoint,
    HOLDFAST_BACKUP_REGION: region,
    // A quarter of the run, so that pruning starts in time for the archive to level off.
    HOLDFAST_BACKUP_RETENTION_MS: String(minutes * 15_000),
  };
  await deployment.launch(project, env);
  return new Soak(deployment, s3).run(minutes * 60_000);
}

async function main(): Promise<string[]> {
  using temporary = temporaryDirectory();
  await using s3 = await S3Server.start();
  await using deployment = new Deployment();
  try {
    return await Promise.race([stopped, soak(temporary.path, s3, deployment)]);
  } finally {
    mkdirSync(dirname(LOG), { recursive: true });
    writeFileSync(LOG, deployment.log);
    report(`the logs of all processes are in ${LOG}`);
  }
}

const problems = await main().catch((error) => [(stopping.signal.reason ?? error).message]);
if (problems.length > 0) process.exitCode ??= 1;
console.log(problems.length > 0 ? ['Failed:', ...problems].join('\n- ') : 'Passed.');
process.exit();
