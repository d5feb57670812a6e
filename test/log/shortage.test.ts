/** Which errors make an operation wait. */
import { expect, test } from 'vitest';
import { fileError } from '../../src/log/durable-file.js';
import { WaitingDisk } from '../../src/log/waiting-disk.js';

const PASSING = ['ENOSPC', 'EDQUOT', 'EMFILE', 'ENFILE', 'ENOMEM'];

/** Returns whether a disk repeats an operation after this error. */
function isRepeated(code: string, syscall: string): boolean {
  const error = fileError('use', 'path', Object.assign(new Error(code), { code, syscall }));
  let attempts = 0;
  const disk = new WaitingDisk({ wait: () => attempts < 2, resumed: () => {} });
  const fail = () => {
    attempts++;
    throw error;
  };
  expect(() => disk.retrying(fail)).toThrow(error);
  return attempts > 1;
}

test.each(PASSING)('%s is waited for, except in a sync', (code) => {
  const syscalls = ['open', 'write', 'rename', 'fsync', 'fdatasync'];
  expect(syscalls.filter((syscall) => isRepeated(code, syscall))).toEqual(['open', 'write', 'rename']);
});

test.each(['EIO', 'EROFS', 'EACCES', 'ENOENT'])('%s is final', (code) => {
  expect(isRepeated(code, 'open')).toBe(false);
});
