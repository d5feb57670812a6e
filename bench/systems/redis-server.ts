/** What Redis with Sentinel, Valkey and Redis Cluster have in common: the programs, their persistence and their timeout. */
import { kindOf, pathOf, redisVersion, toolOf } from '../../test/support/redis.ts';
import { IN_MEMORY } from '../../test/support/rivals/redis-server.ts';
import type { Persistence } from '../harness/result.ts';

/**
 * A primary is considered down after this long without a reply. The defaults are 30 s for Sentinel and 15 s
 * for Redis Cluster.
 */
export const DOWN_AFTER_MS = 1_000;

/** The names of each brand's server on the `PATH`, the newest version first. */
const PROGRAMS = { Redis: ['redis-server-8', 'redis-server'], Valkey: ['valkey-server', 'redis-server'] };

/** Redis, or its fork. */
export type Brand = keyof typeof PROGRAMS;

/** Returns the installed server of a brand. Some systems install Valkey as `redis-server`. */
export function serverOf(brand: Brand): { path: string; version: string } | undefined {
  const program = PROGRAMS[brand].find((name) => redisVersion(name) && kindOf(name).startsWith(brand));
  return program === undefined ? undefined : { path: pathOf(program), version: redisVersion(program) ?? '' };
}

/** Returns why the servers of a brand cannot run, or undefined if they can. */
export function missingProgram(brand: Brand): string | undefined {
  if (serverOf(brand) === undefined) return `install ${brand.toLowerCase()}-server on the PATH`;
  return toolOf('cli') === undefined ? 'install redis-cli or valkey-cli on the PATH' : undefined;
}

/** Returns the lines of the configuration file for `persistence`. */
export const settingsFor = (persistence: Persistence): string[] =>
  persistence === 'memory' ? IN_MEMORY : [...IN_MEMORY, 'appendonly yes', `appendfsync ${persistence}`];

/** Describes {@link settingsFor} for the report. */
export const describeSettings = (persistence: Persistence): string =>
  persistence === 'memory' ? 'no persistence' : `appendfsync ${persistence}`;
