/** Stand-ins for the container images. Nothing is built: the files come from the checkout, and the settings from the Dockerfiles. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../../support/markdown.ts';

/** Where a container sees the checkout. */
export const CHECKOUT = '/checkout';

export interface Image {
  readonly entrypoint: readonly string[];
  readonly cmd: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly workdir: string;
}

const IMAGES: Readonly<Record<string, { dockerfile: string; workdir: string }>> = {
  holdfast: { dockerfile: 'deploy/docker/Dockerfile', workdir: '/data' },
  orders: { dockerfile: 'examples/service/Dockerfile', workdir: `${CHECKOUT}/examples/service` },
};

/** Returns the image for a reference such as `holdfast:0.1.0`. */
export function imageOf(reference: string): Image {
  const image = IMAGES[reference.replace(/:.*/, '')];
  if (image === undefined) throw new Error(`the tests do not know the image ${reference}`);
  const dockerfile = readFileSync(join(ROOT, image.dockerfile), 'utf8').replaceAll('\\\n', ' ');
  const lastStage = dockerfile.slice(dockerfile.lastIndexOf('\nFROM '));
  const argumentOf = (instruction: string) => new RegExp(`^${instruction} (.*)`, 'm').exec(lastStage)?.[1];
  const variables = argumentOf('ENV')?.split(/\s+/) ?? [];
  return {
    entrypoint: JSON.parse(argumentOf('ENTRYPOINT') ?? '[]'),
    cmd: JSON.parse(argumentOf('CMD') ?? '[]'),
    env: Object.fromEntries(variables.map((variable) => variable.split('='))),
    workdir: image.workdir,
  };
}
