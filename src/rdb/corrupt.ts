import { HoldfastError } from '../base/errors.ts';
import { isError } from '../base/kinds.ts';

/** Thrown for a corrupt RDB file. Its `code` is `CORRUPT`. */
export class CorruptRdbError extends HoldfastError {
  /** Byte offset of the corruption, or of the record that contains it. */
  readonly offset: number;
  /** The reason, without the file and the offset. */
  readonly reason: string;
  /** The file path. Empty if the source was bytes or a stream. */
  readonly path: string;

  constructor(path: string, reason: string, offset: number) {
    super('CORRUPT', `${path === '' ? '' : `${path}: `}${reason} (offset ${offset})`);
    this.path = path;
    this.reason = reason;
    this.offset = offset;
  }
}

/** A native tool that remembers the defect of its file. */
export interface Faulty {
  readonly fault: { offset: number; reason: string } | null;
}

const OWN_CODES = ['CORRUPT', 'NOT_SUPPORTED', 'CLOSED', 'FAULTED', 'IO', 'OOM', 'READONLY', 'VERSION'];

/** Returns the stable code of a native error, or `undefined` for other codes. */
export function ownCode({ code, message }: { code?: unknown; message: string }): string | undefined {
  // napi has caught a panic, or there was no memory.
  if (code === 'GenericFailure') return message.startsWith('OOM ') ? 'OOM' : 'FAULTED';
  // The writers refuse what the file cannot contain, such as a key twice, or a value that its RDB version lacks.
  if (code === 'ERR') return 'NOT_SUPPORTED';
  return typeof code === 'string' && OWN_CODES.includes(code) ? code : undefined;
}

/** Converts an error of a native tool or of the file system to one of this library. */
export function asFailure(error: unknown, name: string, tool?: Faulty): unknown {
  const fault = tool?.fault;
  if (fault) return new CorruptRdbError(name, fault.reason, fault.offset);
  if (error instanceof HoldfastError || !isError(error) || !('code' in error)) return error;
  const place = name === '' ? '' : `${name}: `;
  if (error.code === 'ERR_OUT_OF_RANGE') return new RangeError(error.message);
  const code =
    ownCode(error) ?? ('syscall' in error || error.code === 'ERR_ACCESS_DENIED' ? 'IO' : undefined);
  return code === undefined ? error : new HoldfastError(code, `${place}${error.message}`, { cause: error });
}

/** Runs a step of a tool, and converts its errors. */
export function step<T>(name: string, tool: Faulty | undefined, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw asFailure(error, name, tool);
  }
}
