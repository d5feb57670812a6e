/** How the values of options are written as text, in flags and in environment variables. */
import { messageOf } from '../base/kinds.ts';
import { isWhole, parseDuration, parseSize } from '../base/option-checks.ts';
import { checkPathText, flawOf, PathError } from '../base/text-input.ts';
import {
  type CollectionLimits,
  checkLimits,
  LIMITS_BY_REDIS_NAME,
  redisNameOf,
} from '../native/collection-limits.ts';
import { parseAddress } from '../net/address.ts';

/** The text form of a value of the type `T`. */
export interface Syntax<T> {
  /** Stands for the value in a help text, such as `ms` in `--open-timeout-ms <ms>`. */
  readonly placeholder: string;
  /** The texts that are valid, if they are few enough for a help text to list them. */
  readonly choices?: readonly string[];
  /**
   * Returns the value of a text, or throws a `TypeError` or `RangeError`. The message is a sentence without the name
   * of the option. Only the caller knows whether the text came from a flag or from a variable.
   */
  parse(text: string): T;
  /** Writes a default for a help text. Without this function, `String` is used. */
  format?(value: T): string;
}

/** Parses a flag or a variable. If the text is invalid and has a flaw that its user may not see, the error names that flaw. */
export function parseText<T>({ parse }: Syntax<T>, text: string): T {
  try {
    return parse(text);
  } catch (error) {
    // Catch-all: only the parser runs here.
    const flaw = flawOf(text);
    throw flaw === undefined || error instanceof PathError ? error : new TypeError(`It ${flaw}.`);
  }
}

/** The text is the value. It is checked later, with all other options. */
export function verbatim(placeholder: string): Syntax<string> {
  return { placeholder, parse: (text) => text };
}

/** Like {@link verbatim}, for a host or a region. With a stray character, these would only fail later and elsewhere. */
export function plain(placeholder: string): Syntax<string> {
  const parse = (text: string): string => {
    const flaw = flawOf(text);
    if (flaw === undefined) return text;
    throw new TypeError(`It ${flaw}.`);
  };
  return { placeholder, parse };
}

/** A path. It is checked this early because a command may create the directory before it opens the store. */
export function path(placeholder: string): Syntax<string> {
  return { placeholder, parse: (text) => checkPathText(text, 'It') };
}

/** Decimal digits. */
export function digits(placeholder: string, min: number, max: number): Syntax<number> {
  const parse = (text: string): number => {
    if (/^\d{1,15}$/.test(text) && isWhole(Number(text), min, max)) return Number(text);
    throw new RangeError(`It must be an integer from ${min} to ${max}.`);
  };
  return { placeholder, parse };
}

/** A duration with a unit, such as `30s`, or a bare number of milliseconds. The value is in milliseconds. */
export function duration(minMs: number, maxMs: number): Syntax<number> {
  const parse = (text: string): number => {
    const ms = /^\d+$/.test(text) ? Number(text) : (parseDuration(text) ?? Number.NaN);
    if (isWhole(ms, minMs, maxMs)) return ms;
    throw new RangeError(
      `It must be an integer from ${minMs} to ${maxMs}. A duration in this range can have a unit, as 30s (ms, s, m, h, d, w).`,
    );
  };
  return { placeholder: 'ms', parse };
}

/** A number of bytes with an optional unit as in `redis.conf`, such as `512mb`. */
export function size(min: number, max: number): Syntax<number> {
  const upTo = max === Number.MAX_SAFE_INTEGER ? '' : ` and up to ${formatSize(max)}`;
  const range = `${min === 0 ? '' : ` of at least ${formatSize(min)}`}${upTo}`;
  const parse = (text: string): number => {
    const bytes = parseSize(text) ?? Number.NaN;
    if (isWhole(bytes, min, max)) return bytes;
    throw new RangeError(`It must be a number of bytes${range}, as 512mb (b, k, kb, m, mb, g, gb).`);
  };
  return { placeholder: 'size', parse, format: formatSize };
}

/** Writes bytes in the largest of `units` that divides them. The units stand for the powers of 1,024. */
export function formatSize(bytes: number, units: readonly string[] = ['', 'kb', 'mb', 'gb']): string {
  const power = bytes === 0 ? 0 : units.findLastIndex((_, exponent) => bytes % 1024 ** exponent === 0);
  return `${bytes / 1024 ** power}${units[power]}`;
}

/** One of a few words. */
export function word<const T extends string>(placeholder: string, choices: readonly T[]): Syntax<T> {
  const parse = (text: string): T => {
    const chosen = choices.find((choice) => choice === text);
    if (chosen === undefined) throw new TypeError(`Allowed choices are ${choices.join(', ')}.`);
    return chosen;
  };
  return { placeholder, choices, parse };
}

/** Whether a text means no. Templates of deployments write an empty text for a value that is not set. */
export function meansNo(text: string): boolean {
  return /^(no|false|off|0|)$/i.test(text);
}

/** `yes` or `no`, as in `redis.conf`. The other words that are usual in environment variables mean the same. */
export const yesOrNo: Syntax<boolean> = {
  placeholder: 'yes|no',
  parse(text) {
    if (meansNo(text)) return false;
    if (/^(yes|true|on|1)$/i.test(text)) return true;
    throw new TypeError('It must be yes or no.');
  },
  format: (value) => (value ? 'yes' : 'no'),
};

/** `host:port`. */
export const hostAndPort: Syntax<string> = {
  placeholder: 'host:port',
  parse(text) {
    try {
      parseAddress(text);
    } catch (error) {
      // Catch-all: only the parser runs here, and its message is passed on.
      throw new TypeError(`${messageOf(error)}.`);
    }
    return text;
  },
};

/** `a=host:port,b=host:port`. */
export const peerList: Syntax<Readonly<Record<string, string>>> = {
  placeholder: 'name=host:port,...',
  parse(text) {
    const peers = new Map<string, string>();
    for (const part of text.split(',')) {
      const [, name, where] = /^\s*([^=\s]+)=(\S+)\s*$/.exec(part) ?? [];
      if (name === undefined || where === undefined)
        throw new TypeError(`${JSON.stringify(part)} is not name=host:port.`);
      if (peers.has(name)) throw new TypeError(`Two peers are named ${name}.`);
      peers.set(name, hostAndPort.parse(where));
    }
    return Object.fromEntries(peers);
  },
};

/** Whether the text is the name of SRV records, such as `_holdfast._tcp.orders.internal`. */
export function isSrvName(text: string): boolean {
  return /^_[\w-]+\._tcp(\.[\w-]+)+\.?$/i.test(text);
}

/** The option `peers`: {@link peerList}, the name of SRV records, or one or more `host:port` without names. */
export const peers: Syntax<Readonly<Record<string, string>> | readonly string[]> = {
  placeholder: '[name=]host:port,...',
  parse(text) {
    if (text.includes('=')) return peerList.parse(text);
    if (isSrvName(text.trim())) return [text.trim()];
    return text.split(',').map((part) => hostAndPort.parse(part.trim()));
  },
};

/** Whether the whole text is a hash tag, such as `{config}`. */
export function isHashTag(text: string): boolean {
  return /^\{[^}]+\}$/.test(text);
}

/** `{config},{flags}`. A comma inside of braces belongs to the tag. An empty text is an empty list. */
export const hashTagList: Syntax<readonly string[]> = {
  placeholder: '{tag},...',
  parse(text) {
    const tags = text.trim() === '' ? [] : text.trim().split(/(?<=\})\s*,\s*/);
    const invalid = tags.find((tag) => !isHashTag(tag));
    if (invalid === undefined) return tags;
    throw new TypeError(`${JSON.stringify(invalid)} is not a hash tag in braces, such as {config}.`);
  },
};

/** Collection limits with their Redis names: `hash-max-listpack-entries=512,...`. */
export const limitList: Syntax<CollectionLimits> = {
  placeholder: 'name=n,...',
  parse(text) {
    const given = new Map<string, number>();
    for (const part of text.split(',')) {
      const [, redisName = '', number] = /^\s*([^=\s]+)=(-?\d{1,15})\s*$/.exec(part) ?? [];
      if (number === undefined) throw new TypeError(`${JSON.stringify(part)} is not name=number.`);
      const name = LIMITS_BY_REDIS_NAME.get(redisName.toLowerCase());
      if (name === undefined) {
        const known = [...LIMITS_BY_REDIS_NAME.keys()].join(', ');
        throw new TypeError(`There is no limit ${redisName}; known: ${known}.`);
      }
      if (given.has(name)) throw new TypeError(`${redisName} is given twice.`);
      given.set(name, Number(number));
    }
    try {
      return checkLimits(Object.fromEntries(given));
    } catch (error) {
      // Catch-all: only the check runs here, and its message is passed on.
      // The user has written the name of Redis, and would not recognize that of the option.
      const named = messageOf(error).replace(/^limits\.(\w+)/, (_, name: string) => redisNameOf(name));
      throw new RangeError(`${named}.`);
    }
  },
};
