/** Parses `MIGRATE`. The command and the check of its permissions use the same parser, so they agree on the keys. */
import { TIMER_MS_MAX } from '../../options/value-kinds.js';
import type { RedisAddress } from '../../redis-client/redis-address.js';
import * as encode from '../../resp-codec/encode.js';
import { integerOf, NOT_INTEGER, nameOf, SYNTAX_ERROR } from '../command.js';

/** As in Redis, this replaces a timeout that is not positive. */
const DEFAULT_TIMEOUT_MS = 1_000;

/** The arguments of `MIGRATE`. */
export interface Migration {
  readonly target: RedisAddress;
  /** The limit for connecting, and for each period without data from or to the target. */
  readonly timeoutMs: number;
  readonly keys: readonly Buffer[];
  /** `COPY`: the keys also stay in this store. */
  readonly copies: boolean;
  /** `REPLACE`: existing keys of the target are overwritten. */
  readonly replaces: boolean;
}

type Options = Pick<Migration, 'keys' | 'copies' | 'replaces'> & Pick<RedisAddress, 'user' | 'password'>;

/** Parses the keys and the options after the timeout. Returns an error reply if they are invalid. */
function optionsOf(argv: readonly Buffer[]): Options | string {
  let [copies, replaces, keys] = [false, false, argv.slice(3, 4)];
  let [user, password]: (string | undefined)[] = [];
  for (let at = 6; at < argv.length; at++) {
    const [option, following] = [nameOf(argv[at]), argv.length - at - 1];
    if (option === 'COPY') copies = true;
    else if (option === 'REPLACE') replaces = true;
    else if (option === 'AUTH' && following >= 1) password = String(argv[++at]);
    else if (option === 'AUTH2' && following >= 2)
      [user, password] = [String(argv[++at]), String(argv[++at])];
    else if (option !== 'KEYS') return SYNTAX_ERROR;
    else if (argv[3]?.length !== 0)
      return encode.error(
        'ERR When using MIGRATE KEYS option, the key argument must be set to the empty string',
      );
    else {
      keys = argv.slice(at + 1);
      break;
    }
  }
  return { copies, replaces, keys, user, password };
}

/** Returns the arguments of a request, or an error reply. */
export function parseMigration(argv: readonly Buffer[]): Migration | string {
  const options = optionsOf(argv);
  if (typeof options === 'string') return options;
  const [database, timeout] = [integerOf(argv[4]), integerOf(argv[5])];
  if (database === undefined || timeout === undefined) return encode.error(NOT_INTEGER);
  const { user, password, ...rest } = options;
  const [host, port] = [String(argv[1]), Number(integerOf(argv[2]))];
  return {
    ...rest,
    target: { host, port, user, password, db: Number(database), tls: undefined },
    timeoutMs: timeout > 0 ? Math.min(Number(timeout), TIMER_MS_MAX) : DEFAULT_TIMEOUT_MS,
  };
}

/** Returns the keys of a request. An invalid request has none, because it has no effect. */
export function keysOfMigration(argv: readonly Buffer[]): readonly Buffer[] {
  const options = optionsOf(argv);
  return typeof options === 'string' ? [] : options.keys;
}
