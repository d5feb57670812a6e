/** Measures the resources that must level off during the soak test. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { paginateListObjectsV2, S3Client } from '@aws-sdk/client-s3';
import { median } from '../../../bench/harness/statistics.ts';
import { S3_ENV, type S3Server } from '../../support/s3.ts';
import type { Deployment } from './deployment.ts';

/**
 * How much each median may grow from the middle third of a run to the last third. The heap swings with garbage collection,
 * the directory with the log, and the archive by whole snapshots.
 */
const GROWTH_MAX = {
  rssMb: 1.05,
  heapMb: 1.25,
  descriptors: 1.1,
  workerRssMb: 1.1,
  workerDescriptors: 1.1,
  dirMb: 1.2,
  archiveMb: 1.35,
};

export type Usage = Record<keyof typeof GROWTH_MAX, number>;

const NAMES = Object.keys(GROWTH_MAX) as (keyof Usage)[];
const sum = (values: number[]) => values.reduce((total, value) => total + value, 0);

/** The first three figures are those of the resident process. For the workers, the highest counts. */
export async function measure(deployment: Deployment, s3: S3Server): Promise<Usage> {
  const usageOf = (pid?: number) =>
    deployment.ask<NodeJS.MemoryUsage & { descriptors: number }>('usage', pid);
  const resident = await usageOf();
  const workers = await Promise.all(deployment.workerPids().map(usageOf));
  return {
    rssMb: resident.rss / 1e6,
    heapMb: resident.heapUsed / 1e6,
    descriptors: resident.descriptors,
    workerRssMb: Math.max(...workers.map(({ rss }) => rss)) / 1e6,
    workerDescriptors: Math.max(...workers.map(({ descriptors }) => descriptors)),
    dirMb: directoryBytes(deployment.dir) / 1e6,
    archiveMb: (await bucketBytes(s3)) / 1e6,
  };
}

export function mediansOf(samples: readonly Usage[]): Usage {
  const medians = NAMES.map((name) => [name, Math.round(median(samples.map((sample) => sample[name])))]);
  return Object.fromEntries(medians);
}

/** Returns a line for each resource that has not levelled off. */
export function growthBetween(earlier: Usage, later: Usage): string[] {
  const grown = NAMES.filter((name) => !(later[name] <= earlier[name] * GROWTH_MAX[name]));
  return grown.map((name) => `${name} grew from ${earlier[name]} to ${later[name]}`);
}

function directoryBytes(dir: string): number {
  const files = readdirSync(dir, { recursive: true, encoding: 'utf8' });
  return sum(files.map((file) => statSync(join(dir, file), { throwIfNoEntry: false })?.size ?? 0));
}

async function bucketBytes(s3: S3Server): Promise<number> {
  const credentials = {
    accessKeyId: S3_ENV.AWS_ACCESS_KEY_ID,
    secretAccessKey: S3_ENV.AWS_SECRET_ACCESS_KEY,
  };
  const client = new S3Client({ ...s3.archive(''), credentials, forcePathStyle: true });
  let bytes = 0;
  for await (const { Contents = [] } of paginateListObjectsV2({ client }, { Bucket: s3.bucket }))
    bytes += sum(Contents.map(({ Size = 0 }) => Size));
  client.destroy();
  return bytes;
}
