/** The messages for the failures of native log files. */

import { isBug } from '../base/bugs.ts';
import { HoldfastError, internalError } from '../base/errors.ts';
import { systemError } from '../base/system-error.ts';
import type { NativeDiskFailure } from '../native/addon.ts';
import { COPY_AGAIN, corrupt, fileError, movedError, newerFormat } from './durable-file.ts';

/** Returns the error that the application sees. */
export function diskError({ failure, path, text, number }: NativeDiskFailure): HoldfastError {
  switch (failure) {
    case 'corrupt':
      return corrupt(path, number, text);
    case 'newerFormat':
      return newerFormat(path, number);
    case 'foreign':
      return new HoldfastError('FOREIGN', `${path} belongs to ${text}. ${COPY_AGAIN}`);
    case 'io':
      return fileError(text, path, systemError(number, text === 'sync' ? 'fdatasync' : text));
    case 'moved':
      return movedError(path);
    case 'inUse':
      return new HoldfastError(
        'IO',
        `the log in ${path} is in use by another process; close that store first`,
      );
    case 'invalid':
      return new HoldfastError('FAULTED', `${path}: ${text}`);
  }
}

/** Runs a native call on log files, and throws only `HoldfastError`. */
export function onLogFiles<T>(call: () => T): T {
  try {
    return call();
  } catch (error) {
    const thrown = error as NativeDiskFailure | (Error & { code: string });
    if ('failure' in thrown) throw diskError(thrown);
    throw isBug(error) ? internalError(error) : new HoldfastError(thrown.code, thrown.message);
  }
}
