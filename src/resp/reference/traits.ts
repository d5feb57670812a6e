/**
 * The words that describe a command for `COMMAND` and for ACLs. Subcommands inherit those of their parent.
 *
 * - `@name`: an ACL category that does not follow from the flags.
 * - `RW+insert`: the flags of the next key. The last such word applies to all remaining keys. The default is
 *   `RO+access` for reads and `RW+update` for writes.
 * - `RO+access=1`: the same with a position, for rows with `Keys::Found`. `=#2` is the position of `numkeys`.
 *   `=STORE:2` is a keyword before the key, with its first possible position.
 * - `random`, `unordered`: the reply or its order can vary.
 * - `request/response`: the policies for clients of a Redis Cluster.
 * - Any other word is a flag of Redis.
 */
import type { CommandFact } from '../../native/addon.js';

const KEY_TRAIT = /^(RO|RW|OW|RM|not_key)\b/;
const TIPS: Readonly<Record<string, string>> = {
  random: 'nondeterministic_output',
  unordered: 'nondeterministic_output_order',
};
/** In the order of Redis. */
const CATEGORIES =
  `keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub admin
  fast slow blocking dangerous connection transaction scripting`.split(/\s+/);

export const isFlag = (trait: string): boolean =>
  /^\w+$/.test(trait) && !KEY_TRAIT.test(trait) && !(trait in TIPS);

/** Returns the flags for the kind of a row. Scripts and messages go through the log, but are no writes for Redis. */
export function rowFlags({ keys, write, grows }: CommandFact, traits: readonly string[]): string[] {
  const usesKeys = keys !== 'none' && !traits.includes('@scripting') && !traits.includes('@pubsub');
  return [...(usesKeys ? [write ? 'write' : 'readonly'] : []), ...(grows ? ['denyoom'] : [])];
}

/** Returns the traits that describe keys, or the default. */
export function keyTraitsOf(traits: readonly string[], flags: readonly string[]): string[] {
  const given = traits.filter((trait) => KEY_TRAIT.test(trait));
  return given.length > 0 ? given : [flags.includes('write') ? 'RW+update' : 'RO+access'];
}

export function tipsOf(trait: string): string[] {
  const [request, response] = trait.split('/');
  if (response === undefined) return TIPS[trait] === undefined ? [] : [TIPS[trait]];
  return [`request_policy:${request}`, ...(response === '' ? [] : [`response_policy:${response}`])];
}

/** A flag implies the category with its name. */
export function categoriesOf(traits: readonly string[], flags: readonly string[]): string[] {
  const implied: Record<string, boolean> = {
    // As in Redis, the right to read includes no scripts.
    read: flags.includes('readonly') && !traits.includes('@scripting'),
    slow: !flags.includes('fast'),
    dangerous: flags.includes('admin'),
  };
  const names = CATEGORIES.filter(
    (name) => implied[name] || flags.includes(name) || traits.includes(`@${name}`),
  );
  return names.map((name) => `@${name}`);
}
