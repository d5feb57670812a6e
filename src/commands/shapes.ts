/**
 * Converts replies to the results of methods. A reply of an unexpected type is an internal error, and throws
 * a plain `Error`.
 */

import { isMap, isSet } from 'node:util/types';
import { HoldfastError } from '../base/errors.ts';
import type { ReplyValue } from '../native/addon.ts';
import type { Bulk, Fields } from './variants.ts';

function unexpected(expected: string, reply: ReplyValue): Error {
  const kind = reply === null ? 'null' : Array.isArray(reply) ? 'array' : typeof reply;
  return new HoldfastError('PROTOCOL', `unexpected reply: ${kind} instead of ${expected}`);
}

/** An integer. Above 2^53 it is rounded to the nearest number. */
export function integer(reply: ReplyValue): number {
  if (typeof reply === 'number') return reply;
  if (typeof reply === 'bigint') return Number(reply);
  throw unexpected('integer', reply);
}

export function integerOrNull(reply: ReplyValue): number | null {
  return reply === null ? null : integer(reply);
}

/** A double. Some commands return it as a number, others as text. */
export function double(reply: ReplyValue): number {
  if (typeof reply === 'number') return reply;
  const text = String(bulk(reply));
  if (text === 'inf') return Number.POSITIVE_INFINITY;
  return text === '-inf' ? Number.NEGATIVE_INFINITY : Number(text);
}

export function doubleOrNull(reply: ReplyValue): number | null {
  return reply === null ? null : double(reply);
}

/** Whether an integer reply is not 0. */
export function yes(reply: ReplyValue): boolean {
  return integer(reply) !== 0;
}

/** Discards the reply `OK`. */
export function nothing(_reply: ReplyValue): void {}

/** A bulk string. */
export function bulk(reply: ReplyValue): Bulk {
  if (typeof reply === 'string' || Buffer.isBuffer(reply)) return reply;
  throw unexpected('bulk', reply);
}

export function bulkOrNull(reply: ReplyValue): Bulk | null {
  return reply === null ? null : bulk(reply);
}

/** The items of an array or a set. */
export function items(reply: ReplyValue): readonly ReplyValue[] {
  if (Array.isArray(reply)) return reply;
  if (isSet(reply)) return [...reply];
  throw unexpected('array', reply);
}

/** Converts each item of an array with `shape`. */
export function arrayOf<T>(shape: (reply: ReplyValue) => T): (reply: ReplyValue) => T[] {
  return (reply) => items(reply).map(shape);
}

export const integers = arrayOf(integer);

export const bulks = arrayOf(bulk);

/** An array of bulk strings. `null` becomes an empty array. */
export function bulksOrNone(reply: ReplyValue): Bulk[] {
  return reply === null ? [] : bulks(reply);
}

/** An array of exactly two items. */
export function entry(reply: ReplyValue): readonly [ReplyValue, ReplyValue] {
  const [first, second, ...more] = items(reply);
  if (first === undefined || second === undefined || more.length > 0) throw unexpected('array of two', reply);
  return [first, second];
}

/** The pairs of a map, of an array of pairs, or of a flat array. */
export function pairs(reply: ReplyValue): readonly (readonly [ReplyValue, ReplyValue])[] {
  if (isMap(reply)) return [...reply];
  const flat = items(reply);
  const found: [ReplyValue, ReplyValue][] = [];
  for (let i = 0; i < flat.length; i++) {
    const item = flat[i];
    if (Array.isArray(item)) found.push([item[0] ?? null, item[1] ?? null]);
    else found.push([item ?? null, flat[++i] ?? null]);
  }
  return found;
}

/** The fields and values of a hash. */
export function fields(reply: ReplyValue, _args: unknown, bytes: boolean): Fields<Bulk> {
  if (bytes) {
    return new Map(pairs(reply).map(([field, value]): [Buffer, Buffer] => [buffer(field), buffer(value)]));
  }
  return Object.fromEntries(pairs(reply).map(([field, value]) => [text(field), text(value)]));
}

function buffer(reply: ReplyValue): Buffer {
  if (Buffer.isBuffer(reply)) return reply;
  throw unexpected('Buffer', reply);
}

/** A bulk string as text, also if it is a Buffer. */
export function text(reply: ReplyValue): string {
  return String(bulk(reply));
}

/** The cursor and the items of a `SCAN` reply. */
export function scanned<T>(reply: ReplyValue, shape: (items: ReplyValue) => T): { cursor: string; page: T } {
  const [cursor, page] = items(reply);
  if (cursor === undefined || page === undefined) throw unexpected('cursor and items', reply);
  return {
    cursor: typeof cursor === 'string' || Buffer.isBuffer(cursor) ? text(cursor) : String(cursor),
    page: shape(page),
  };
}
