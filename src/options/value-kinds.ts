/** The kinds of values that options have. Each kind has a check, a description, and if possible a text form. */
import { isIP } from 'node:net';
import { withoutCredentials } from '../base/errors.ts';
import { parseJson } from '../base/json-shape.ts';
import { isUrl, messageOf } from '../base/kinds.ts';
import { limits } from '../base/limits.ts';
import * as checks from '../base/option-checks.ts';
import { checkPathText, checkSecretText, flawOf } from '../base/text-input.ts';
import { type CollectionLimits, checkLimits } from '../native/collection-limits.ts';
import type { Clock } from '../native/keyspace-clock.ts';
import { formatAddress, isAnyAddress, isDialable, parseAddress } from '../net/address.ts';
import { checkedSocketPath, isSocketPath } from '../platform/local-sockets.ts';
import { EVENTS, type Logger } from '../status/events.ts';
import { Health } from '../status/health.ts';
import { parseLocation } from './archive-location.ts';
import type { ListPeers, PeersOption } from './discovery.ts';
import type { StoreListeners } from './open.ts';
import { type Checked, checkGroup, type GroupWording, type Kind, type Rows, type StoreKind } from './rows.ts';
import * as syntax from './syntax.ts';

const MS_PER_HOUR = 3_600_000;
const PORT_MAX = 65_535;
/** The letters of `notify-keyspace-events`. */
const EVENT_LETTERS = 'Ag$lshzxeKEtmdn';
/** PEM, or PEM in Base64 as in a Secret of Kubernetes. */
const PEM_CONTENT = /-----BEGIN|^LS0tLS1CRUdJT|\n/;
const PEERS_FORMS =
  "name to address, such as { a: '10.0.0.1:7600' }, or a DNS name with a port, such as 'shop.internal:7600'";
const RULES_EXAMPLE = "'on >password ~* +@all'";

/** For integers. The first call of `toLocaleString` would load locale data, and each thread builds these descriptions. */
const withCommas = (number: number): string => String(number).replace(/\B(?=(\d{3})+$)/g, ',');
const withByteUnit = (bytes: number): string => syntax.formatSize(bytes, [' bytes', ' KiB', ' MiB', ' GiB']);

/** `true` or `false`. A flag takes `yes` or `no`. */
export const boolean: Kind<boolean> = {
  description: 'boolean',
  check: checks.trueOrFalse,
  syntax: syntax.yesOrNo,
};

/** An integer from `min` to `max`. `placeholder` stands for it in `--help`. */
export function integer(min: number, max: number, placeholder = 'n'): Kind<number> {
  return {
    description: `${withCommas(min)} to ${withCommas(max)}`,
    check: (value, name) => checks.whole(value, name, min, max),
    syntax: syntax.digits(placeholder, min, max),
    format: withCommas,
  };
}

/** A TCP port. `min` is 0 for a listener, which then gets a free port from the system. */
export function port(min: 0 | 1): Kind<number> {
  return integer(min, PORT_MAX, 'port');
}

/** Returns the check of an integer that can also be a text with a unit. `forms` describes the values in an error. */
function withUnit(min: number, max: number, parse: (text: string) => number | undefined, forms: string) {
  return (value: unknown, name: string): number => {
    const number = typeof value === 'string' ? parse(value) : value;
    if (typeof number === 'number') return checks.whole(number, name, min, max);
    const flaw = typeof value === 'string' ? flawOf(value) : undefined;
    throw new TypeError(`${name} ${flaw ?? `must be a number of ${forms}`}`);
  };
}

/** A duration in milliseconds, or with a unit, as in `30s`. By default, it is short enough for a timer. */
export function milliseconds(min: number, max: number = limits.timerMsMax): Kind<number> {
  const inHours = (ms: number): string =>
    ms > 0 && ms % MS_PER_HOUR === 0 ? ` = ${ms / MS_PER_HOUR} h` : '';
  return {
    check: withUnit(
      min,
      max,
      checks.parseDuration,
      "milliseconds, or a string such as '30s' (ms, s, m, h, d, w)",
    ),
    description: min > 1 ? `duration, at least ${withCommas(min)} ms` : 'duration',
    syntax: { ...syntax.duration(min, max), format: (ms) => `${ms}${inHours(ms)}` },
    format: (ms) => `${withCommas(ms)}${inHours(ms)}`,
  };
}

/** A size in bytes, or with a unit, as in `512mb`. */
export function bytes(min: number, max = Number.MAX_SAFE_INTEGER): Kind<number> {
  return {
    check: withUnit(
      min,
      max,
      checks.parseSize,
      "bytes, or a string such as '512mb' (b, k, kb, m, mb, g, gb)",
    ),
    description: min > 1 ? `size, at least ${withByteUnit(min)}` : 'size',
    syntax: syntax.size(min, max),
    format: withByteUnit,
  };
}

/** A number above 0, which may have a fraction. */
export const positiveNumber: Kind<number> = {
  description: 'number',
  check(value, name) {
    if (typeof value === 'number' && value > 0) return value;
    throw new RangeError(`${name} must be a positive number`);
  },
};

/** One of a few strings. `placeholder` stands for it in `--help`. */
export function choice<const T extends string>(placeholder: string, choices: readonly T[]): Kind<T> {
  return {
    description: choices.map((one) => `\`'${one}'\``).join(', '),
    check: (value, name) => checks.oneOf(value, name, choices),
    syntax: syntax.word(placeholder, choices),
  };
}

/** A string that is not empty. `placeholder` stands for it in `--help`. */
export function text(placeholder: string): Kind<string> {
  return {
    description: 'string',
    check: (value, name) => checks.text(value, name),
    syntax: syntax.plain(placeholder),
  };
}

/** A password. Its flag names a file. */
export const password: Kind<string> = {
  description: 'string',
  check: (value, name) => checkSecretText(checks.text(value, name), name),
  syntax: syntax.path('file'),
};

/** The path of a directory or a file. The checked value is absolute. */
export function path(placeholder: 'dir' | 'file'): Kind<string> {
  return { description: 'path or `URL`', check: checks.directory, syntax: syntax.path(placeholder) };
}

/** The location of an archive. */
export const archiveLocation: Kind<string> = {
  description: '`s3://bucket/prefix`, path or `URL`',
  check: (value, name) =>
    parseLocation(
      isUrl(value) ? value.href : checkPathText(checks.text(value, name, "'s3://bucket/prefix'"), name),
    ),
  syntax: syntax.path('location'),
};

/** The address of an HTTP server. The error omits the value, because it may contain credentials. */
export const httpUrl: Kind<string> = {
  description: '`http://` or `https://` address',
  check(value, name) {
    const text = checks.text(value, name);
    if (/^https?:\/\/[^@?#]+$/i.test(text) && URL.canParse(text)) return text;
    throw new TypeError(`${name} must be an address such as https://s3.example.com, without credentials`);
  },
  syntax: syntax.plain('url'),
};

function absoluteSocketPath(value: unknown, name: string): string {
  return checkedSocketPath(value, checks.directory(value, name), name);
}

/** The path of a Unix domain socket, which the system limits in length. */
export const socketPath: Kind<string> = {
  description: 'path or `URL`',
  check: absoluteSocketPath,
  syntax: syntax.path('path'),
};

/** An object of further options. */
export function group<R extends Rows>(rows: R, wording: GroupWording): Kind<Checked<R>> {
  return {
    description: 'object',
    rows,
    check: (value, name, store) => checkGroup(rows, value, name, store, wording),
  };
}

/** A value of `kind`, or `false` to turn the feature off. */
export function orFalse<T>(kind: Kind<T>): Kind<T | false> {
  return {
    description: `${kind.description} or \`false\``,
    ...(kind.rows && { rows: kind.rows }),
    check: (value, name, store) => value !== false && kind.check(value, name, store),
  };
}

/** The path of a certificate or a key. The error omits the value, because it may be a key instead of its path. */
export const pemFile: Kind<string> = {
  ...path('file'),
  // Commander quotes a value that its parser refuses.
  syntax: syntax.verbatim('file'),
  check(value, name) {
    const isPath = typeof value === 'string' && value !== '' && !PEM_CONTENT.test(value.trim());
    const flaw = isPath ? flawOf(value) : undefined;
    if (flaw !== undefined) throw new TypeError(`${name} ${flaw}; write the plain path`);
    if (isUrl(value) || isPath) return checks.directory(value, name);
    throw new TypeError(`${name} must be the path of a file`);
  },
};

/** A name in a certificate. IP addresses are refused. */
export const dnsName: Kind<string> = {
  ...text('name'),
  description: 'DNS name',
  check(value, name) {
    if (typeof value === 'string' && /^\w[\w.-]*$/.test(value) && !isIP(value)) return value;
    throw new TypeError(`${name} must be a DNS name`);
  },
};

/** A name that can stand between the spaces of a reply. */
export const asciiName: Kind<string> = {
  ...text('name'),
  check(value, name) {
    const given = checks.text(value, name);
    if (/^[!-~]+$/.test(given)) return given;
    throw new TypeError(`${name} must consist of ASCII characters other than spaces`);
  },
};

/** A host to which clients can connect, so neither `0.0.0.0` nor `::`. */
export const reachableHost: Kind<string> = {
  ...text('host'),
  check(value, name) {
    const host = checks.text(value, name);
    try {
      if (!isAnyAddress(parseAddress(formatAddress({ host, port: 1 })).host)) return host;
    } catch {
      // Catch-all: the parser's `TypeError` would name a port that the user has not written.
    }
    throw new TypeError(`${name} must be a host name or the IP address of a machine, without a port`);
  },
};

/** `host:port`. */
export const address: Kind<string> = {
  description: '`host:port`',
  syntax: syntax.hostAndPort,
  check(value, name) {
    const given = addressText(value, name, "'10.0.0.1:7600'");
    parseAddress(given);
    return given;
  },
};

/** A number is probably meant as a port. As a text it gets the error of `parseAddress`, which shows the right form. */
function addressText(value: unknown, name: string, example: string): string {
  return typeof value === 'number' ? String(value) : checks.text(value, name, example);
}

/** Parses `value` if it is the text that the flag of the option takes, and returns other values as they are. */
function fromText(value: unknown, name: string, form: syntax.Syntax<unknown>): unknown {
  try {
    return typeof value === 'string' ? syntax.parseText(form, value) : value;
  } catch (error) {
    // Catch-all: only the parser runs here, and its message is passed on.
    throw new TypeError(`${name} is invalid. ${withoutCredentials(messageOf(error))}`);
  }
}

/** Names with different addresses, or one of the forms without names. The checked value of a text is what it lists. */
export const peers: Kind<PeersOption> = {
  description: 'name to `host:port`, DNS name with port, SRV name, list of `host:port`, or function',
  syntax: syntax.peers,
  check(value, name, store) {
    if (typeof value === 'function') return value as ListPeers;
    const given = fromText(value, name, syntax.peers);
    return Array.isArray(given) ? namelessPeers(given, name, store) : namedPeers(given, name, store);
  },
};

function namedPeers(value: unknown, name: string, store: StoreKind): Readonly<Record<string, string>> {
  const given = Object.entries(checks.record(value, name, PEERS_FORMS));
  if (given.length === 0) throw new TypeError(`${name} must not be empty`);
  const byAddress = new Map<string, string>();
  for (const [peer, where] of given) {
    const checked = address.check(where, `${name}.${peer}`, store);
    const twin = byAddress.get(checked);
    if (twin !== undefined)
      throw new TypeError(`${name} ${twin} and ${peer} have the same address, ${checked}`);
    byAddress.set(checked, peer);
  }
  return Object.fromEntries(Array.from(byAddress, ([where, peer]) => [peer, where]));
}

function namelessPeers(given: readonly unknown[], name: string, store: StoreKind): readonly string[] {
  const [first] = given;
  if (given.length === 0) throw new TypeError(`${name} must not be empty`);
  if (given.length === 1 && typeof first === 'string' && syntax.isSrvName(first)) return [first];
  const addresses = given.map((one) => address.check(one, name, store));
  const unreachable = addresses.find((one) => !isDialable(parseAddress(one)));
  if (unreachable !== undefined)
    throw new TypeError(
      `${name}: no process can connect to ${unreachable}; such an address belongs in listen`,
    );
  return [...new Set(addresses)];
}

/** One value or an array of them. The checked value is an array that is not empty. */
function oneOrMore(description: string, check: (value: unknown, name: string) => string): Kind<string[]> {
  const checkAll = (value: unknown, name: string): string[] => {
    const values = [value].flat();
    if (values.length === 0) throw new TypeError(`${name} must not be empty`);
    return values.map((one, at) => check(one, values.length > 1 ? `${name}[${at}]` : name));
  };
  return { description: `${description}, or a list`, check: checkAll };
}

/** Ports or Unix domain sockets on which peers serve Redis clients. `checkConnectOptions` has replaced the URLs. */
export const respAddresses = oneOrMore('`host:port`, `redis://` address, path', (value, name) => {
  const given = addressText(value, name, "'10.0.0.1:6379'");
  // Errors and events contain the address, so it must not contain a password.
  if (/:\/\/|:.*@/.test(given))
    throw new TypeError(
      `${name} must be host:port, a redis:// address or a path; for credentials, set username and password`,
    );
  if (isSocketPath(given)) return absoluteSocketPath(given, name);
  if (parseAddress(given).port === 0) throw new TypeError(`${name}: cannot connect to port 0: ${given}`);
  return given;
});

/** `redis://` addresses. `parseRedisAddress` checks them, because their meaning depends on the option `tls`. */
export const redisAddresses = oneOrMore('`redis://` address', (value, name) =>
  checks.text(value, name, "'redis://localhost:6379'"),
);

/**
 * Also matches a JSON array that is cut off, follows a comment, has lost its inner quotes to a shell, or has kept its outer
 * quotes, as with `docker --env-file`. None of them may pass as one secret.
 */
const LOOKS_LIKE_LIST = /^(['"]?)\s*\[(\s*"|.*\]\s*\1$)|\n\s*\[\s*"/s;
const secretList = oneOrMore('string', (value, name) => checkSecretText(checks.text(value, name), name));
/** JSON shows every character, so a secret in it is taken as it is. */
const exactSecretList = oneOrMore('string', checks.text);

/** Whether a text is meant as a JSON array of secrets. */
export function isSecretList(text: string): boolean {
  return LOOKS_LIKE_LIST.test(text.trim());
}

/**
 * One secret or several. A variable or a file spells a list as a JSON array, because a secret can contain any separator:
 * `openssl rand -base64 64` prints two lines. The array is parsed here, so that `secret: process.env.SECRET` can rotate too.
 */
export const secrets: Kind<readonly string[]> = {
  description: secretList.description,
  check(value, name, store) {
    if (typeof value !== 'string' || !isSecretList(value)) return secretList.check(value, name, store);
    // The error of `JSON.parse` would quote the secret.
    const list: unknown = parseJson(value.trim());
    if (Array.isArray(list)) return exactSecretList.check(list, name, store);
    throw new TypeError(
      `${name} looks like a list, but is not a JSON array; write ["first","second"] with the double quotes and no quotes around it, or ["[value]"] for one value with brackets`,
    );
  },
};

/** Hash tags with their braces. A key or a bare word is refused, because its slot is not that of the keys meant. */
export const hashTags: Kind<readonly string[]> = {
  description: '`{tag}`, or a list',
  syntax: syntax.hashTagList,
  check(value, name) {
    const isList = typeof value === 'string' && /\}\s*,/.test(value);
    return [isList ? fromText(value, name, syntax.hashTagList) : value].flat().map((tag: unknown) => {
      if (typeof tag === 'string' && syntax.isHashTag(tag)) return tag;
      throw new TypeError(
        `${name} must contain hash tags with their braces, such as '{config}' for the key '{config}:limits'`,
      );
    });
  },
};

/** Users with rules of `ACL SETUSER`. `resp-server/users/setup.ts` checks the rules. */
export const userRules: Kind<Readonly<Record<string, string>>> = {
  description: 'name to rules',
  check(value, name) {
    const users = Object.entries(
      checks.record(value, name, `name to rules, such as { app: ${RULES_EXAMPLE} }`),
    );
    return Object.fromEntries(
      users.map(([user, rules]) => [user, checks.text(rules, `${name}.${user}`, RULES_EXAMPLE)]),
    );
  },
};

/** Limits of compact encodings. They have their own table, which the bootstrap record of a cluster uses too. */
export const collectionLimits: Kind<CollectionLimits> = {
  description: 'object',
  check: (value, name) => checkLimits(fromText(value, name, syntax.limitList)),
  syntax: syntax.limitList,
};

/** The letters that select keyspace notifications. */
export const eventLetters: Kind<string> = {
  ...text('letters'),
  description: 'letters',
  check(value, name) {
    if (typeof value === 'string' && [...value].every((letter) => EVENT_LETTERS.includes(letter)))
      return value;
    throw new TypeError(`${name} must be a string of these letters: ${EVENT_LETTERS}`);
  },
};

/** An `AbortSignal` of any realm. */
export const abortSignal: Kind<AbortSignal> = { description: '`AbortSignal`', check: checks.abortSignal };

/** The object to which a store reports its state. */
export const health: Kind<Health> = {
  description: '`Health`',
  check(value, name) {
    if (value instanceof Health) return value;
    throw new TypeError(`${name} must be the result of new Health()`);
  },
};

/** A `TestClock`, also of another realm. */
export const clock: Kind<Clock> = {
  description: '`TestClock`',
  check(value, name) {
    if (typeof (value as Clock | null)?.addFollower === 'function') return value as Clock;
    throw new TypeError(`${name} must be a TestClock from holdfast/testing`);
  },
};

/** An object like `console`. */
export const logger: Kind<Logger> = {
  description: '`{ info, warn, error }`',
  check(value, name) {
    const given = value as Logger | null;
    if (given && [given.info, given.warn, given.error].every((method) => typeof method === 'function'))
      return given;
    throw new TypeError(`${name} must have the methods info, warn and error, as console has`);
  },
};

/** Functions by the name of an event. */
export const listeners: Kind<StoreListeners> = {
  description: 'event to listener',
  check(value, name) {
    const given = checks.record(value, name, 'event to listener, such as { fault: console.error }');
    checks.unknownNames(given, EVENTS, 'event');
    for (const [event, listener] of Object.entries(given)) {
      if (typeof listener !== 'function') throw new TypeError(`${name}.${event} must be a function`);
    }
    return given;
  },
};
