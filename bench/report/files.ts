/** The files of a report: `result.json`, `index.html`, `overview.svg`, and `QUESTION-FIGURE.svg` for each plot. */
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Result } from '../harness/result.ts';

const RESULT = 'result.json';

/** Writes only the JSON, from which all other files can be drawn. */
export function writeResult(directory: string, result: Result): void {
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, RESULT), `${JSON.stringify(result)}\n`);
}

/** Loads the plotting library on demand, because its hundreds of modules would delay `--help` and `--list`. */
async function loadDrawing() {
  return {
    ...(await import('./document.ts')),
    ...(await import('./figures.ts')),
    ...(await import('./overview.ts')),
    ...(await import('./plot.ts')),
  };
}

/** Writes the result with its page and plots. `before` is an earlier result, which the page compares with. */
export async function writeReport(directory: string, result: Result, before?: Result): Promise<void> {
  writeResult(directory, result);
  const { documentOf, drawFigure, comparedIn, drawOverview, OVERVIEW_TITLE, grid, heading, svgFile } =
    await loadDrawing();
  writeFileSync(join(directory, 'index.html'), documentOf(result, before));
  const compared = comparedIn(result);
  if (compared.length > 0)
    writeFileSync(join(directory, 'overview.svg'), svgFile(drawOverview(compared), OVERVIEW_TITLE));
  for (const { id, title, figures } of result.answers) {
    for (const figure of figures) {
      if (figure.kind === 'table') continue;
      // The ids may come from an untrusted file, so prevent path traversal.
      const name = `${id}-${figure.id}`.replace(/[^\w-]/g, '-');
      writeFileSync(
        join(directory, `${name}.svg`),
        svgFile(grid([heading(figure.title), drawFigure(figure)]), title),
      );
    }
  }
}

/**
 * Reads a result from its file or from the directory of its report.
 *
 * @throws RangeError if there is no result at `path`.
 */
export function readResult(path: string): Result {
  try {
    const result = JSON.parse(readFileSync(statSync(path).isDirectory() ? join(path, RESULT) : path, 'utf8'));
    if (result?.format !== 1 || !Array.isArray(result.answers)) throw new Error('unrecognized format');
    return result;
  } catch (error) {
    throw new RangeError(`${path} is not a valid benchmark result: ${(error as Error).message}`);
  }
}
