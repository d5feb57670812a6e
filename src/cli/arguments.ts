/** Parsers for option values. Commander reports their exceptions as usage errors. */
import { readFile } from 'node:fs/promises';
import { InvalidArgumentError, Option } from 'commander';
import {
  type CollectionLimits,
  checkLimits,
  LIMITS_BY_REDIS_NAME,
  redisNameOf,
} from '../native/collection-limits.js';
import { parseAddress } from '../net/address.js';
import { parseSize } from '../option-checks.js';
import { isRedisAddress } from '../redis-client/redis-address.js';
import { FileError } from './failure.js';

/** An integer in a range. */
export function wholeNumber(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d{1,15}$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`It must be an integer from ${min} to ${max}.`);
  };
}

/** A positive number of bytes with an optional unit, such as `512mb`. */
export function size(text: string): number {
  const bytes = parseSize(text) ?? 0;
  if (bytes >= 1 && bytes <= Number.MAX_SAFE_INTEGER) return bytes;
  throw new InvalidArgumentError('It must be a number of bytes above 0, as 512mb (b, k, kb, m, mb, g, gb).');
}

/** Collection limits with their Redis names: `hash-max-listpack-entries=512,...`. */
export function limitList(text: string): CollectionLimits {
  const given = new Map<string, number>();
  for (const part of text.split(',')) {
    const [, redisName = '', digits] = /^\s*([^=\s]+)=(-?\d{1,15})\s*$/.exec(part) ?? [];
    if (digits === undefined) throw new InvalidArgumentError(`${JSON.stringify(part)} is not name=number.`);
    const name = LIMITS_BY_REDIS_NAME.get(redisName.toLowerCase());
    if (name === undefined) {
      const known = [...LIMITS_BY_REDIS_NAME.keys()].join(', ');
      throw new InvalidArgumentError(`There is no limit ${redisName}; known: ${known}.`);
    }
    if (given.has(name)) throw new InvalidArgumentError(`${redisName} is given twice.`);
    given.set(name, Number(digits));
  }
  try {
    return checkLimits(Object.fromEntries(given));
  } catch (error) {
    const message = error instanceof Error ? error.message : '';
    const named = message.replace(/^limits\.(\w+)/, (_, name: string) => redisNameOf(name));
    throw new InvalidArgumentError(`${named}.`);
  }
}

/** Log entries as `shard:index,...`, at most one for each shard. A single `index` belongs to shard 0. */
export function entryList(text: string): Map<number, number> {
  const indexes = new Map<number, number>();
  for (const part of text.split(',')) {
    const [, shard = '0', index] = /^(?:(\d{1,4}):)?([1-9]\d{0,14})$/.exec(part) ?? [];
    if (index === undefined)
      throw new InvalidArgumentError(`${JSON.stringify(part)} is not index or shard:index.`);
    if (indexes.has(Number(shard))) throw new InvalidArgumentError(`Shard ${shard} is given twice.`);
    indexes.set(Number(shard), Number(index));
  }
  return indexes;
}

/** A number of seconds, which may have a fraction. */
export function seconds(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d{1,9}(\.\d{1,3})?$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`It must be a number from ${min} to ${max}.`);
  };
}

/** `host:port`. */
export function address(text: string): string {
  try {
    parseAddress(text);
  } catch (error) {
    throw new InvalidArgumentError(error instanceof Error ? `${error.message}.` : '');
  }
  return text;
}

/** `host:port,host:port`. */
export function addresses(text: string): string[] {
  return text.split(',').map((part) => address(part.trim()));
}

/**
 * `host:port,host:port`, or a `redis[s]://` address. The latter is checked later, because commander would
 * print its password in an error message.
 */
export function serverAddresses(text: string): string[] {
  if (isRedisAddress(text)) return [text];
  if (text.includes('://'))
    throw new InvalidArgumentError(
      'It must be host:port, or an address that begins with redis:// or rediss://.',
    );
  return addresses(text);
}

/** `a=host:port,b=host:port`. Names and addresses must be unique. */
export function peerList(text: string): Record<string, string> {
  const peers = new Map<string, string>();
  for (const part of text.split(',')) {
    const [, name, where] = /^\s*([^=\s]+)=(\S+)\s*$/.exec(part) ?? [];
    if (name === undefined || where === undefined) {
      throw new InvalidArgumentError(`${JSON.stringify(part)} is not name=host:port.`);
    }
    if (peers.has(name)) throw new InvalidArgumentError(`Two peers are named ${name}.`);
    peers.set(name, address(where));
  }
  return Object.fromEntries(peers);
}

/**
 * Where to read the secret from. It is never an argument itself, because all users of a machine can see
 * those.
 */
export interface SecretSource {
  secretFile?: string | undefined;
}

export function secretFileOption(): Option {
  return new Option(
    '--secret-file <file>',
    'file with the shared secret (default: the environment variable HOLDFAST_SECRET)',
  ).env('HOLDFAST_SECRET_FILE');
}

/** The environment variables that contain a secret. Other programs that the command line starts do not get them. */
export const SECRET_VARIABLES = {
  peers: 'HOLDFAST_SECRET',
  resp: 'HOLDFAST_RESP_PASSWORD',
  redis: 'HOLDFAST_REDIS_PASSWORD',
} as const;

/**
 * Removes the variables that Kubernetes and the links of Docker have set for a service. A Service named
 * `holdfast-http` sets `HOLDFAST_HTTP_PORT=tcp://10.0.0.7:80` in each pod that starts after it. So the usage error
 * would appear only at the next restart.
 */
export function ignoreServiceLinks(): void {
  for (const [name, value] of Object.entries(process.env)) {
    if (/^HOLDFAST_\w*PORT$/.test(name) && value?.includes('://')) delete process.env[name];
  }
}

/**
 * Reads the secret from the file or, without one, from the environment. Returns `undefined` if there is none.
 */
export async function readSecret(
  { secretFile }: SecretSource,
  variable: keyof typeof SECRET_VARIABLES = 'peers',
  noun = 'secret',
): Promise<string | undefined> {
  if (secretFile === undefined) {
    const secret = process.env[SECRET_VARIABLES[variable]];
    return secret === '' ? undefined : secret;
  }
  const text = await readFile(secretFile, 'utf8').catch((cause: Error) => {
    throw new FileError('IO', `the ${noun} file cannot be read: ${cause.message}`, { cause });
  });
  const secret = text.trimEnd();
  if (secret === '') throw new FileError('IO', `the ${noun} file ${secretFile} is empty`);
  return secret;
}

/** Parses a switch that can also come from an environment variable. */
export function yesOrNo(text: string): boolean {
  if (text !== 'yes' && text !== 'no') throw new InvalidArgumentError('It must be yes or no.');
  return text === 'yes';
}
