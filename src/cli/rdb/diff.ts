import { HoldfastError } from '../../base/errors.ts';
import { type Difference, diffRdb } from '../../rdb/tools/diff.ts';
import { EXIT, FileError } from '../common/failure.ts';
import { printAll } from '../common/output.ts';
import { runTool, shownKey, sourceOf } from './run.ts';

/**
 * `holdfast rdb diff`: prints the differences between two files. Resolves to the exit code, which is 1 if
 * there are any.
 */
export async function diffCommand(
  before: string,
  after: string,
  { json = false }: { json?: boolean },
): Promise<number> {
  const counts = { added: 0, removed: 0, changed: 0 };
  const about = { verb: 'comparing', path: after, isPrinting: true };
  try {
    await runTool(about, (options) => {
      const differences = diffRdb(sourceOf(before), sourceOf(after), options);
      const text = json ? jsonLines(differences, counts) : textLines(differences, counts);
      return printAll(text, options.signal);
    });
  } catch (error) {
    // Use another exit code than 1, which means that the files differ.
    if (!(error instanceof HoldfastError) || !['CORRUPT', 'NOT_SUPPORTED'].includes(error.code)) throw error;
    throw new FileError(error.code, error.message, { cause: error });
  }
  return isEqual(counts) ? EXIT.fine : EXIT.failed;
}

type Counts = Record<Difference['kind'], number>;

const isEqual = ({ added, removed, changed }: Counts): boolean => added + removed + changed === 0;

const SIGNS = { added: '+', removed: '-', changed: '~' } as const;

async function* textLines(differences: AsyncIterable<Difference>, counts: Counts): AsyncGenerator<string> {
  for await (const difference of differences) {
    counts[difference.kind]++;
    yield `${textOf(difference)}\n`;
  }
  const { added, removed, changed } = counts;
  yield isEqual(counts) ? 'no differences\n' : `${added} added, ${removed} removed, ${changed} changed\n`;
}

function textOf(difference: Difference): string {
  if (difference.library !== undefined) {
    const name = shownKey(Buffer.from(difference.library));
    return `${SIGNS[difference.kind]} ${name}  function library`;
  }
  const { kind, db, key } = difference;
  const name = `${SIGNS[kind]} ${db === 0 ? '' : `[${db}] `}${shownKey(key)}`;
  switch (difference.kind) {
    case 'added':
      return `${name}  ${difference.after.type}`;
    case 'removed':
      return `${name}  ${difference.before.type}`;
    case 'changed': {
      const { before, after, changes } = difference;
      const types = before.type === after.type ? after.type : `${before.type} to ${after.type}`;
      return `${name}  ${types}: ${changes.join(', ')}`;
    }
  }
}

async function* jsonLines(differences: AsyncIterable<Difference>, counts: Counts): AsyncGenerator<string> {
  let before = '{\n  "differences": [';
  for await (const difference of differences) {
    counts[difference.kind]++;
    yield `${before}\n    ${JSON.stringify(namedFirst(difference))}`;
    before = ',';
  }
  const end = before === ',' ? '\n  ]' : `${before}]`;
  const { added, removed, changed } = counts;
  yield `${end},\n  "added": ${added},\n  "removed": ${removed},\n  "changed": ${changed}\n}\n`;
}

function namedFirst(difference: Difference): object {
  if (difference.library !== undefined) return { library: difference.library, kind: difference.kind };
  const { key, ...rest } = difference;
  const text = key.toString();
  if (Buffer.from(text).equals(key)) return { key: text, ...rest };
  // A character for each byte. `keyEncoding` distinguishes it from a key with the same text.
  return { key: key.toString('latin1'), keyEncoding: 'latin1', ...rest };
}
