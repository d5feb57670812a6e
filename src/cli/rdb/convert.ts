import type { RdbType } from '../../rdb/filter.js';
import { type ConvertOptions, convertRdb } from '../../rdb-tools/convert.js';
import { EXIT, UsageError } from '../common/failure.js';
import { isClosedPipe, printLine } from '../common/output.js';
import { counted, runTool, sourceOf } from './run.js';
import { unsupportedLines } from './unsupported.js';

/** Options of `holdfast rdb convert`. */
export interface ConvertCommandOptions {
  rdbVersion: number;
  match?: string;
  type?: readonly RdbType[];
  db?: number;
  prefix?: string;
  stripTtl?: true;
  dropFunctions?: true;
  skipUnsupported?: true;
  json?: true;
}

/** `holdfast rdb convert`: converts a file. Resolves to the exit code. */
export async function convertCommand(
  from: string,
  to: string,
  options: ConvertCommandOptions,
): Promise<number> {
  const isPrinted = to === '-';
  if (isPrinted && process.stdout.isTTY)
    throw new UsageError('cannot write an RDB file to the terminal; name a file, or use a pipe');
  const about = { verb: 'converting', path: from, isPrinting: isPrinted };
  const converted = await runTool(about, (watched) =>
    convertRdb(sourceOf(from), isPrinted ? process.stdout : to, { ...chosenBy(options), ...watched }),
  ).catch((error) => {
    if (isPrinted && isClosedPipe(error)) return undefined;
    throw error;
  });
  if (converted === undefined) return EXIT.fine;
  const { keys, keysLeftOut, unsupported, bytes } = converted;
  const summary = `${counted(keys, 'key')} written, ${keysLeftOut} left out, ${counted(bytes, 'byte')} of version ${options.rdbVersion}`;
  const told =
    options.json === true
      ? JSON.stringify(converted, null, 2)
      : [summary, ...unsupportedLines(unsupported)].join('\n');
  if (isPrinted) process.stderr.write(`${told}\n`);
  else printLine(told);
  return EXIT.fine;
}

function chosenBy(options: ConvertCommandOptions) {
  const { rdbVersion, match, type, db, prefix, stripTtl, dropFunctions, skipUnsupported } = options;
  return {
    version: rdbVersion,
    stripTtl: stripTtl === true,
    dropFunctions: dropFunctions === true,
    skipUnsupported,
    ...(match !== undefined && { match }),
    ...(type !== undefined && { types: type }),
    ...(db !== undefined && { db }),
    ...(prefix !== undefined && { prefix }),
  } satisfies ConvertOptions;
}
