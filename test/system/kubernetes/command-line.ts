/** The arguments of `npm run test:kubernetes`. */
import { parseArgs } from 'node:util';
import { SUITES, type Suite } from './suites.ts';

const USAGE = `usage: npm run test:kubernetes -- [--max-pause SECONDS] [SUITE | CASE | SUITE:CASE]...

Several suites run at a time, and each one begins with its first start. Without a name, everything runs.
--max-pause is how long a rollout, scaling or a drain may pause writes (default: 1). Raise it on a busy machine.

admission: only applies the manifests under Pod Security "restricted", and starts no pod
${SUITES.map(({ name, cases }) => `${name}: firstStart ${Object.keys(cases).join(' ')}`).join('\n')}`;

/** What the user has asked for. */
export interface Selection {
  readonly hasAdmission: boolean;
  /** Each with only its selected cases. */
  readonly suites: readonly Suite[];
  readonly maxPauseSeconds: number;
}

function refuse(problem: string): never {
  console.error(`${problem}\n\n${USAGE}`);
  process.exit(2);
}

/** Prints the usage and exits if an argument is invalid. */
export function parseCommandLine(): Selection {
  const options = { 'max-pause': { type: 'string', default: '1' }, help: { type: 'boolean' } } as const;
  const { values, positionals: words } = parseArgs({ options, allowPositionals: true, strict: false });
  if (values.help) {
    console.log(USAGE);
    process.exit(0);
  }
  for (const flag of Object.keys(values)) if (!(flag in options)) refuse(`Unknown flag: ${flag}`);
  for (const word of words)
    if (word !== 'admission' && suitesFor([word]).length === 0) refuse(`Unknown suite or case: ${word}`);
  const maxPauseSeconds = values['max-pause'] === true ? Number.NaN : Number(values['max-pause']);
  if (!(maxPauseSeconds > 0)) refuse('--max-pause needs a positive number of seconds');
  if (words.length === 0) return { hasAdmission: true, suites: SUITES, maxPauseSeconds };
  return { hasAdmission: words.includes('admission'), suites: suitesFor(words), maxPauseSeconds };
}

function suitesFor(words: readonly string[]): Suite[] {
  return SUITES.flatMap((suite) => {
    const isSelected = (name: string) =>
      [suite.name, name, `${suite.name}:${name}`].some((word) => words.includes(word));
    const cases = Object.entries(suite.cases).filter(([name]) => isSelected(name));
    return cases.length > 0 || isSelected('firstStart') ? { ...suite, cases: Object.fromEntries(cases) } : [];
  });
}
