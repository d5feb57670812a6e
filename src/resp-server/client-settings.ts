/** The limits of Redis clients that `CONFIG SET` can change. They apply to this process, and `client-limits.ts` enforces them. */
import { limits } from '../base/limits.ts';
import { parseSize } from '../base/option-checks.ts';
import { native } from '../native/addon.ts';
import { integerOf } from './command.ts';
import { IGNORED_DEFAULTS } from './ignored-settings.ts';
import { SharedValue, valueMemory } from './shared/shared-value.ts';

const MiB = 1024 * 1024;
const INT_MAX = 2 ** 31 - 1;
/** Linux refuses a longer time before the first probe of an idle connection. */
const KEEP_ALIVE_SECONDS_MAX = 32_767;
const SETTINGS_BYTES_MAX = 64 * 1024;
const NOT_INTEGER = "argument couldn't be parsed into an integer";

/** The classes of `client-output-buffer-limit`, with the names that `CONFIG GET` uses for them. */
const CLASSES = ['normal', 'slave', 'pubsub'] as const;

/**
 * A client is disconnected if it has more than `hardBytes` of unread output, or more than `softBytes` for longer than
 * `softSeconds`. 0 bytes mean no limit.
 */
export type OutputLimit = readonly [hardBytes: number, softBytes: number, softSeconds: number];

/** The settings that the servers of both threads share. */
export interface ClientSettings {
  readonly maxClients: number;
  readonly maxInputBytes: number;
  /** 0: idle clients stay connected. */
  readonly idleSeconds: number;
  /** 0: TCP does not probe idle connections. */
  readonly keepAliveSeconds: number;
  readonly output: Readonly<Record<(typeof CLASSES)[number], OutputLimit>>;
  /** The changed values of the settings in {@link IGNORED_DEFAULTS}. */
  readonly ignored: Readonly<Record<string, string>>;
  /** The names of all settings that `CONFIG SET` has changed only for this process, so that a restart resets them. */
  readonly unsaved: readonly string[];
}

const DEFAULTS: ClientSettings = {
  maxClients: limits.respConnectionsMax,
  maxInputBytes: limits.respInputBytesMax,
  idleSeconds: 0,
  keepAliveSeconds: 300,
  output: {
    normal: [0, 0, 0],
    slave: [256 * MiB, 64 * MiB, 60],
    pubsub: [limits.respPushBytesMax, 8 * MiB, 60],
  },
  ignored: {},
  unsaved: [],
};

/** Returns new settings with the defaults of Redis, or with `memory` a view of the settings of another thread. */
export function sharedClientSettings(memory = valueMemory(SETTINGS_BYTES_MAX)): SharedValue<ClientSettings> {
  return new SharedValue(memory, DEFAULTS);
}

/**
 * Returns the lowest file descriptor that the socket of a client must not have. The system always assigns the lowest
 * free number. So the higher ones stay free for log files and the application, however many stores the process has.
 */
export function descriptorCeiling(): number {
  return Math.floor(native.descriptorLimit() * (1 - limits.respSpareDescriptorsFraction));
}

/** Returns `maxclients`. As in Redis, a low limit of file descriptors reduces it. */
export const maxClientsOf = ({ maxClients }: ClientSettings): number =>
  Math.min(maxClients, descriptorCeiling());

/** A name of `CONFIG`. */
interface ClientSetting {
  get(settings: ClientSettings): string;
  /** Returns the properties that change, or the reason why `value` is invalid. */
  parse(value: string, settings: ClientSettings): Partial<ClientSettings> | string;
}

/** Returns `number`, or the reason why it is invalid. */
export function checkedInteger(
  number: number | bigint | undefined,
  min: number,
  max: number,
): number | string {
  if (number === undefined) return NOT_INTEGER;
  return number < min || number > max
    ? `argument must be between ${min} and ${max} inclusive`
    : Number(number);
}

function seconds(property: 'idleSeconds' | 'keepAliveSeconds', effectiveMax: number): ClientSetting {
  return {
    get: (settings) => String(settings[property]),
    parse(value) {
      const number = checkedInteger(integerOf(Buffer.from(value)), 0, INT_MAX);
      return typeof number === 'string' ? number : { [property]: Math.min(number, effectiveMax) };
    },
  };
}

function parseMaxClients(value: string): Partial<ClientSettings> | string {
  const maxClients = checkedInteger(integerOf(Buffer.from(value)), 1, INT_MAX);
  if (typeof maxClients === 'string') return maxClients;
  if (maxClients <= descriptorCeiling()) return { maxClients };
  return `the file descriptors of the process allow ${descriptorCeiling()} clients; raise ulimit -n for more`;
}

function parseInputLimit(value: string): Partial<ClientSettings> | string {
  const bytes = parseSize(value);
  if (bytes === undefined) return 'argument must be a memory value';
  const maxInputBytes = checkedInteger(bytes, limits.respInputBytesMin, Number.MAX_SAFE_INTEGER);
  return typeof maxInputBytes === 'string' ? maxInputBytes : { maxInputBytes };
}

/** Parses groups such as `pubsub 64mb 16mb 60`. Classes that `value` does not name keep their limits. */
function parseOutputLimits(value: string, settings: ClientSettings): Partial<ClientSettings> | string {
  const words = value.toLowerCase().split(' ');
  if (words.length % 4 !== 0) return 'expected a class, two sizes and seconds, as in "pubsub 64mb 16mb 60"';
  const output = { ...settings.output };
  for (let at = 0; at < words.length; at += 4) {
    const [name, hard = '', soft = '', time = ''] = words.slice(at, at + 4);
    const known = CLASSES.find((one) => one === (name === 'replica' ? 'slave' : name));
    if (known === undefined) return 'the class of clients must be normal, replica or pubsub';
    const hardBytes = parseSize(hard);
    const softBytes = parseSize(soft);
    if (hardBytes === undefined || softBytes === undefined || !/^\d{1,10}$/.test(time))
      return 'the limits must be memory values, and the time must be a number of seconds';
    output[known] = [hardBytes, softBytes, Number(time)];
  }
  return { output };
}

/** The default shows which values are valid: `yes` and `no`, numbers, or any word. */
function ignoredSetting(name: string, byDefault: string): ClientSetting {
  return {
    get: ({ ignored }) => ignored[name] ?? byDefault,
    parse(value, { ignored }) {
      const text = /^\d/.test(byDefault) ? parseSize(value)?.toString() : value.toLowerCase();
      if (text === undefined) return NOT_INTEGER;
      if (/^(yes|no)$/.test(byDefault) && !/^(yes|no)$/.test(text)) return "argument must be 'yes' or 'no'";
      return /^[\w+.-]{1,32}$/.test(text)
        ? { ignored: { ...ignored, [name]: text } }
        : 'argument must be a word';
    },
  };
}

/** The settings by their names in Redis. */
export const CLIENT_SETTINGS: ReadonlyMap<string, ClientSetting> = new Map<string, ClientSetting>([
  ['maxclients', { get: (settings) => String(maxClientsOf(settings)), parse: parseMaxClients }],
  ['timeout', seconds('idleSeconds', INT_MAX)],
  ['tcp-keepalive', seconds('keepAliveSeconds', KEEP_ALIVE_SECONDS_MAX)],
  [
    'client-query-buffer-limit',
    { get: ({ maxInputBytes }) => String(maxInputBytes), parse: parseInputLimit },
  ],
  [
    'client-output-buffer-limit',
    {
      get: ({ output }) => CLASSES.flatMap((name) => [name, ...output[name]]).join(' '),
      parse: parseOutputLimits,
    },
  ],
  ...Array.from(IGNORED_DEFAULTS, ([name, byDefault]) => [name, ignoredSetting(name, byDefault)] as const),
]);

/** Returns `settings` with those `changes` that are in {@link CLIENT_SETTINGS}. The caller has checked the values. */
export function withChanges(settings: ClientSettings, changes: ReadonlyMap<string, string>): ClientSettings {
  const changed = { ...settings };
  for (const [name, value] of changes) {
    const properties = CLIENT_SETTINGS.get(name)?.parse(value, changed);
    if (typeof properties === 'object') Object.assign(changed, properties);
  }
  return changed;
}
