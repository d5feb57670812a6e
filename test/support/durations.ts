/** The extensions of vitest that use and write `test/durations.json`. */
import { writeFileSync } from 'node:fs';
import { relative } from 'node:path';
import { BaseSequencer, type Reporter, type TestModule, type TestSpecification } from 'vitest/node';
import { budgetProblems, DURATIONS, DURATIONS_FILE, ROOT, testFiles, tierOf } from './tiers.js';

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

/** Records the durations of the files that passed, drops obsolete records, and fails the run if a budget is exceeded. */
export class DurationRecorder implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const measured = { ...DURATIONS };
    for (const module of modules.filter((module) => module.state() === 'passed')) {
      const { collectDuration, duration } = module.diagnostic();
      measured[relative(ROOT, module.moduleId)] = Math.ceil((collectDuration + duration) / 1000);
    }
    const files = testFiles().filter((path) => tierOf(path) !== 'long');
    const json = JSON.stringify(measured, files.sort(), 2);
    writeFileSync(DURATIONS_FILE, `${json}\n`);

    for (const problem of budgetProblems(files, JSON.parse(json))) {
      console.error(problem);
      process.exitCode = 1;
    }
  }
}
