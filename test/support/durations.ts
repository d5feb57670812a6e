/** The recorded duration of each test file, from which `vitest.config.ts` derives the tiers and the order of a run. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { BaseSequencer, type Reporter, type TestModule, type TestSpecification } from 'vitest/node';

const ROOT = resolve(import.meta.dirname, '../..');
const RECORD = join(ROOT, 'test/durations.json');

/** Seconds, by the path of the file from the root of the repository. */
const DURATIONS: Readonly<Record<string, number>> = JSON.parse(readFileSync(RECORD, 'utf8'));

/** Returns the test files that took longer than `seconds`. A new file is not among them until it is recorded. */
export function filesSlowerThan(seconds: number): string[] {
  return Object.entries(DURATIONS).flatMap(([path, duration]) => (duration > seconds ? [path] : []));
}

/**
 * Starts long files first, so that no worker is idle while another one finishes the last file. vitest does the same
 * with its cache, but a fresh clone has none. A file without a record may be long, so it comes before all others.
 */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const secondsOf = ({ moduleId }: TestSpecification): number =>
      DURATIONS[relative(ROOT, moduleId)] ?? Number.MAX_SAFE_INTEGER;
    return files.toSorted((a, b) => secondsOf(b) - secondsOf(a));
  }
}

/** Records the durations of the files that have passed in this run, and forgets files that no longer exist. */
export class DurationRecorder implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const durations = { ...DURATIONS };
    for (const module of modules.filter((module) => module.state() === 'passed')) {
      const { collectDuration, duration } = module.diagnostic();
      durations[relative(ROOT, module.moduleId)] = Math.ceil((collectDuration + duration) / 1000);
    }
    const paths = Object.keys(durations).filter((path) => existsSync(join(ROOT, path)));
    writeFileSync(RECORD, `${JSON.stringify(durations, paths.sort(), 2)}\n`);
  }
}
