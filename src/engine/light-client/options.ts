/** Checks the options of a light client, and of a store on Redis. `options/table.ts` has their rows. */

import { text } from '../../base/option-checks.ts';
import { formatAddress } from '../../net/address.ts';
import type { TlsSource } from '../../net/tls-files.ts';
import type { OpenOptions } from '../../options/open.ts';
import { type Checked, checkValues, isSet, refusedNames } from '../../options/rows.ts';
import { OPTIONS } from '../../options/table.ts';
import { checkClientTls } from '../../options/tls.ts';
import { isRedisAddress, parseRedisAddress } from '../../resp/client/redis-address.ts';

type Values = Checked<typeof OPTIONS, 'connect' | 'redis'>;

/** Options of a light client or of a store on Redis, with all defaults. */
export interface ConnectOptions extends Omit<Values, 'connect' | 'redis' | 'username' | 'password' | 'tls'> {
  readonly name: string;
  /** At least one. */
  readonly addresses: readonly string[];
  /** `AUTH`, the user and the password. Empty without a password. */
  readonly auth: readonly string[];
  readonly tls: TlsSource | undefined;
}

/**
 * Replaces each `redis://` address in `connect` by its `host:port`, and moves its other parts to the options for them.
 * Errors and events contain the addresses, and so never see a password.
 */
function expandUrls(given: OpenOptions): OpenOptions {
  if (given.connect === undefined) return given;
  const options = { ...given };
  const adopt = (name: 'username' | 'password', value: string | undefined): void => {
    if (value === undefined) return;
    options[name] ??= value;
    if (options[name] !== value) throw new TypeError(`connect needs the same ${name} for all addresses`);
  };
  let hasPlainUrl = false;
  options.connect = [given.connect].flat().map((address) => {
    if (!isRedisAddress(address)) return address;
    const url = parseRedisAddress(address);
    if (url.db) throw new TypeError(`connect uses database 0; remove /${url.db} from the address`);
    adopt('username', url.user);
    adopt('password', url.password);
    if (url.tls === undefined) hasPlainUrl = true;
    else if (options.tls === undefined) options.tls = {};
    return formatAddress(url);
  });
  if (hasPlainUrl && options.tls !== undefined)
    throw new TypeError(
      'connect uses TLS for all addresses or for none; write rediss:// instead of redis://',
    );
  return options;
}

/** Checks the options and adds the defaults. Throws a `TypeError` or `RangeError` with the name of the option. */
export function checkConnectOptions(given: OpenOptions): ConnectOptions {
  const options = expandUrls(given);
  const kind = options.redis === undefined ? 'connect' : 'redis';
  const hasCredentials = isSet(options.username) || options.password !== undefined;
  if (kind === 'redis' && hasCredentials)
    throw new TypeError('with redis, the address contains the user and the password');
  if (isSet(options.clock))
    throw new TypeError(
      `clock cannot be combined with ${kind}: keys expire by the clock of the other process`,
    );
  const refused = refusedNames(OPTIONS, options, kind);
  if (refused.length > 0)
    throw new TypeError(`with ${kind}, this process is not a peer, and has no option ${refused.join(', ')}`);
  const {
    name = 'client',
    connect,
    redis,
    username,
    password,
    ...others
  } = checkValues(OPTIONS, options, kind);
  if (!/^[\w.:-]+$/.test(name)) {
    throw new TypeError(
      `with ${kind}, name must consist of letters, digits and ._:- , not ${JSON.stringify(name)}`,
    );
  }
  return {
    ...others,
    name,
    addresses: redis ?? connect ?? [],
    auth: hasCredentials ? ['AUTH', username, text(password, 'password')] : [],
    tls: checkClientTls(options.tls),
  };
}
