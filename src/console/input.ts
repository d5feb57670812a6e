/** Checks the body of a request. Its types in `protocol.ts` are only what the page promises. */

import { HoldfastError } from '../base/errors.ts';
import { isMisuse } from '../base/kinds.ts';
import { object, oneOf, whole } from '../base/option-checks.ts';
import { REQUEST_BYTES_MAX } from './protocol.ts';

/** Redis can have more databases than a store. */
const DATABASE_MAX = 65_535;

export const badRequest = (reason: string) => new HoldfastError('BAD_REQUEST', reason);

function checked<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (!isMisuse(error)) throw error;
    throw badRequest(error.message);
  }
}

function bufferOf(value: unknown, name: string, bytesMax: number): Buffer {
  const hex = (value as { hex?: unknown } | null | undefined)?.hex;
  const isHex = typeof hex === 'string' && hex.length % 2 === 0 && !/[^\da-f]/i.test(hex);
  if (typeof value !== 'string' && !isHex) throw badRequest(`${name} must be a string or { hex }`);
  const bytes = isHex ? Buffer.from(hex, 'hex') : Buffer.from(String(value));
  if (bytes.length > bytesMax) throw badRequest(`${name} must have at most ${bytesMax} bytes`);
  return bytes;
}

/** The fields of a request. Each method throws `BAD_REQUEST` if its field is missing or invalid. */
export class Input {
  readonly #fields: Readonly<Record<string, unknown>>;

  constructor(body: unknown) {
    this.#fields = checked(() => object(body, 'the body', '{ "db": 0 }')) as Record<string, unknown>;
  }

  get db(): number {
    return this.whole('db', 0, DATABASE_MAX);
  }

  has(name: string): boolean {
    return this.#fields[name] !== undefined && this.#fields[name] !== null;
  }

  isSet(name: string): boolean {
    return this.#fields[name] === true;
  }

  whole(name: string, min = 0, max?: number): number {
    return checked(() => whole(this.#fields[name], name, min, max));
  }

  oneOf<T extends string>(name: string, choices: readonly T[]): T {
    return checked(() => oneOf(this.#fields[name], name, choices));
  }

  text(name: string, form: RegExp): string {
    const value = this.#fields[name];
    if (typeof value !== 'string' || !form.test(value)) throw badRequest(`${name} is invalid`);
    return value;
  }

  bytes(name: string, bytesMax = REQUEST_BYTES_MAX): Buffer {
    return bufferOf(this.#fields[name], name, bytesMax);
  }

  list(name: string, itemsMax: number): Buffer[] {
    const items = this.#fields[name];
    if (!Array.isArray(items) || items.length > itemsMax)
      throw badRequest(`${name} must be an array of at most ${itemsMax} items`);
    return items.map((item) => bufferOf(item, name, REQUEST_BYTES_MAX));
  }
}
