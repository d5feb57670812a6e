/** Reads options from the environment variables that the table of options defines. `holdfast serve` uses the same code. */
import { readFileSync } from 'node:fs';
import { HoldfastError, withoutCredentials } from '../errors.js';
import { messageOf } from '../kinds.js';
import { object } from '../option-checks.js';
import { FLAGS, type Flag, optionsOf } from './flags.js';
import type { OpenOptions } from './open.js';
import type { RespOptions } from './resp.js';
import { yesOrNo } from './syntax.js';

/** Environment variables by name, like `process.env`. */
type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns the options of `open()` that the `HOLDFAST_` variables set, with the same names and values as for
 * `holdfast serve`: for example `HOLDFAST_PEERS`, `HOLDFAST_DIR` and `HOLDFAST_MAX_MEMORY`. The files in
 * `HOLDFAST_SECRET_FILE` and `HOLDFAST_RESP_PASSWORD_FILE` are read at once.
 *
 * The result has no property for a variable that is not set. So without any variable, the store is in memory, and
 * options that precede the result in an object are defaults.
 *
 * @param env - The variables. Default: `process.env`.
 * @throws TypeError or RangeError for an invalid value, with the name of its variable.
 * @throws HoldfastError `IO` if the file with a secret cannot be read, or is empty.
 * @example
 * const store = await open({ maxMemory: '512mb', ...optionsFromEnv(), logger: console });
 */
export function optionsFromEnv(env: Environment = process.env): OpenOptions {
  object(env, 'env');
  return optionsWithSecrets(new Map(FLAGS.map((flag) => [flag, parseVariable(flag, env)])), env);
}

/** Returns the value of the variable of a flag, or `undefined` if it is not set. Throws if its text is invalid. */
export function parseVariable({ variable, syntax = yesOrNo }: Flag, env: Environment): unknown {
  if (variable === undefined) return undefined;
  const text = env[variable];
  if (text === undefined || isServiceLink(variable, text)) return undefined;
  try {
    return syntax.parse(text);
  } catch (error) {
    const message = withoutCredentials(`the value '${text}' of ${variable} is invalid. ${messageOf(error)}`);
    throw (error as Error).name === 'RangeError' ? new RangeError(message) : new TypeError(message);
  }
}

/**
 * Whether Kubernetes or the links of Docker have set this variable for a service. A Service named `holdfast-resp`
 * sets `HOLDFAST_RESP_PORT=tcp://10.0.0.7:80` in each pod that starts after it. An error for this value would appear
 * only at the next restart, so the variable is ignored.
 */
export function isServiceLink(variable: string, text: string): boolean {
  return /^HOLDFAST_\w*PORT$/.test(variable) && text.includes('://');
}

/** Returns the options that the parsed values of flags mean, with the secrets from their files or from `env`. */
export function optionsWithSecrets(given: ReadonlyMap<Flag, unknown>, env: Environment): OpenOptions {
  const values = new Map(given);
  for (const flag of FLAGS) {
    if (flag.secretVariable === undefined) continue;
    const noun = flag.option.slice(flag.option.lastIndexOf('.') + 1);
    values.set(flag, readSecret(given.get(flag) as string | undefined, env[flag.secretVariable], noun));
  }
  const { dir, resp, ...options } = optionsOf(values);
  // An empty HOLDFAST_DIR overrides the directory that an image or a unit file has set.
  return { ...options, ...(dir && { dir }), ...usedPartsOf(resp) };
}

/**
 * An image can set variables such as `HOLDFAST_RESP_HOST` for all of its containers, also for a witness without Redis
 * clients. `open()` would refuse a part of `resp` without its port or path, so such parts are ignored here.
 */
function usedPartsOf(resp: RespOptions = {}): Pick<OpenOptions, 'resp'> {
  if (resp.port !== undefined) return { resp };
  const { host: _, ...others } = resp;
  return resp.path === undefined ? {} : { resp: others };
}

/**
 * Returns the secret in `file`. Without a file, returns `fromVariable`, or `undefined` if that is empty. Throws `IO` if
 * the file has no secret, with `noun` in the message.
 */
export function readSecret(
  file: string | undefined,
  fromVariable: string | undefined,
  noun: string,
): string | undefined {
  if (file === undefined) return fromVariable || undefined;
  let secret: string;
  try {
    secret = readFileSync(file, 'utf8').trimEnd();
  } catch (cause) {
    throw new HoldfastError('IO', `the ${noun} file cannot be read: ${messageOf(cause)}`, { cause });
  }
  if (secret === '') throw new HoldfastError('IO', `the ${noun} file ${file} is empty`);
  return secret;
}
