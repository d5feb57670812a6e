/** The streams of Redis 8.6 and 8.8, as `DUMP` has returned them. Each has one entry. */
import { writeFileSync } from 'node:fs';
import { open } from 'holdfast';
import { convertRdb, diffRdb } from 'holdfast/rdb';
import { expect, test } from 'vitest';
import { sealed, text } from './build.ts';
import { Temporary } from './temporary.ts';

const PAYLOADS = {
  '8.6': `GgEQAAAAAAAAAAEAAAAAAAAAAR0dAAAACgABAQABAQGBZgIAAQIBAAEAAYF2AgQB/wEBAQEBAAABAgFnAQEBAQAA
    AAAAAAABAAAAAAAAAAE3l3yuogEAAAEBAWM3l3yuogEAADeXfK6iAQAAAQAAAAAAAAABAAAAAAAAAAEBaAAAgf//
    ////////AABAZEBkAAAADQBfY0+BbEfDQQ==`,
  '8.8': `GwEQAAAAAAAAAAEAAAAAAAAAAR0dAAAACgABAQABAQGBZgIAAQIBAAEAAYF2AgQB/wEBAQEBAAABAgFnAQEBAQAA
    AAAAAAABAAAAAAAAAAFkmHyuogEAAAEBAWNkmHyuogEAAGSYfK6iAQAAAQAAAAAAAAABAAAAAAAAAAEAAWgAAIH/
    /////////wAAAEBkQGQAAAAOADyS+dagpUga`,
};

/** Writes a file with the version of the payload and two such streams, and returns its path. */
function fileOf(temporary: Temporary, name: keyof typeof PAYLOADS): string {
  const payload = Buffer.from(PAYLOADS[name], 'base64');
  const header = Buffer.from(`REDIS00${payload.at(-10)}`);
  const keys = ['s', 't'].flatMap((key) => [payload.subarray(0, 1), text(key), payload.subarray(1, -10)]);
  const path = temporary.path('dump.rdb');
  writeFileSync(path, sealed(Buffer.concat([header, ...keys, Buffer.from([0xff])])));
  return path;
}

test.for(['8.6', '8.8'] as const)('a stream of Redis %s is loaded and converted', async (name) => {
  using temporary = new Temporary();
  await using store = await open();
  const [path, older] = [fileOf(temporary, name), temporary.path('older.rdb')];
  await store.load(path);
  expect(await store.call('XPENDING', 't', 'g')).toEqual([1, '1-1', '1-1', [['c', '1']]]);
  expect(await store.call('XGROUP', 'DESTROY', 't', 'h')).toBe(1);
  await convertRdb(path, older, { version: 11 });
  for await (const difference of diffRdb(path, older)) expect.unreachable(JSON.stringify(difference));
});
