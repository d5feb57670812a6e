import { describeErrno } from '../base/system-error.ts';
import { native } from './addon.ts';

/** Whether `errno`, the result of `native.lockFile`, means that another descriptor has the lock. */
export function isLockTaken(errno: number): boolean {
  return errno !== 0 && describeErrno(errno)[0] === 'EAGAIN';
}

/** Tries to lock an open file. Returns false only if another descriptor has the lock, and so true on a disk without locks. */
export function lockUnlessTaken(fd: number): boolean {
  return !isLockTaken(native.lockFile(fd));
}
