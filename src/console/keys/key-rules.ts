/** What the user of a console may see on the keys screen. */
import { HoldfastError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { describeDenial } from '../../resp-server/acl/gate.ts';
import type { Grant, Permissions } from '../../resp-server/users/permissions.ts';
import { badRequest } from '../input.ts';
import type { Database, KeyType } from '../protocol.ts';
import { type Key, READS } from './source.ts';

/** For sources that do not read as the user. They ask the ACL about a command with the same result. */
export class KeyRules {
  readonly #permissions: Permissions;
  /** The selectors that allow `SCAN`. Only their keys are listed and counted. */
  readonly listing: readonly Grant[];
  readonly #username: string;

  constructor(permissions: Permissions, username: string) {
    this.#permissions = permissions;
    this.listing = permissions.grantsOf([Buffer.from('SCAN'), Buffer.from('0')]);
    this.#username = username;
  }

  get readsAllKeys(): boolean {
    return this.listedPatterns.includes('*');
  }

  /** The glob patterns of the keys that a scan may show, with one character for each byte. */
  get listedPatterns(): string[] {
    return this.listing.flatMap((grant) => grant.readablePatterns);
  }

  /** Returns the databases that the user may select. `sizes` has the number of keys in each database. */
  databasesOf(sizes: readonly number[]): Database[] {
    return sizes.flatMap((keys, db) => {
      if (db !== 0 && (keys === 0 || this.#denialOf('SELECT', String(db)))) return [];
      return this.readsAllKeys ? { db, keys } : { db };
    });
  }

  requireScan(db: number): void {
    this.#require(db, 'SCAN', '0');
  }

  /** Call it before the key is looked up. Otherwise `NOT_FOUND` would reveal which foreign keys exist. */
  requireKey({ db, name }: Key): void {
    this.#require(db, 'TYPE', name);
  }

  requireContent({ db, name }: Key, type: KeyType): void {
    const [command, ...rest] = READS[type].content;
    this.#require(db, command, name, ...rest);
  }

  #denialOf(...argv: readonly (string | Buffer)[]) {
    return this.#permissions.denialOf(argv.map((word) => Buffer.from(word)));
  }

  #require(db: number, ...argv: readonly (string | Buffer)[]): void {
    const denial = (db !== 0 && this.#denialOf('SELECT', String(db))) || this.#denialOf(...argv);
    if (denial) throw new HoldfastError('NOPERM', `NOPERM ${describeDenial(denial, this.#username)}`);
    if (db >= limits.databases) throw badRequest(`db must be below ${limits.databases}`);
  }
}
