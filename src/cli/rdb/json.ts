import { rdbJson } from '../../rdb/tools/json.ts';
import { printAll } from '../common/output.ts';
import { runTool, sourceOf } from './run.ts';

/** `holdfast rdb json`: prints the keys and values of a file. */
export async function jsonCommand(
  path: string,
  { canonical = false }: { canonical?: boolean },
): Promise<void> {
  await runTool({ verb: 'reading', path, isPrinting: true }, (options) =>
    printAll(rdbJson(sourceOf(path), { canonical, ...options }), options.signal),
  );
}
