/** Removes passwords from requests, for `MONITOR` and `SLOWLOG`. */
import { REDACTED, withoutCredentials } from '../../base/errors.ts';
import type { Description } from '../reference/catalog.ts';

/** The number of leading arguments that cannot be passwords, even if the request is invalid. */
const PUBLIC_ARGUMENTS = new Map([
  ['auth', 1],
  ['acl|setuser', 2],
  ['acl|dryrun', 4],
  ['command|getkeys', 3],
  ['command|getkeysandflags', 3],
]);
/** In administrative commands, a password follows a name such as `requirepass` or `masterauth`. */
const BEFORE_PASSWORD = /^[a-z-]*(pass|auth)$/i;

export function withoutPasswords({ name, flags }: Description, argv: readonly Buffer[]): readonly Buffer[] {
  if (name !== 'hello' && !PUBLIC_ARGUMENTS.has(name) && !flags.includes('admin')) return argv;
  const words = argv.map((argument) => argument.toString('latin1'));
  const last = words.findIndex((word) => BEFORE_PASSWORD.test(word));
  const usual = last >= 0 ? last + 1 : name === 'hello' ? 2 : words.length;
  const count = PUBLIC_ARGUMENTS.get(name) ?? usual;
  return words.map((word, at) => Buffer.from(at < count ? withoutCredentials(word) : REDACTED, 'latin1'));
}
