/** Compares a replay with its recording, and explains the differences. */
import type { RecordedSection, Release } from './recording.ts';
import { type Argv, replay, requestsOf } from './replay.ts';

const SHOWN_MAX = 15;
const WORD_LENGTH_MAX = 300;

export interface Difference {
  readonly section: RecordedSection;
  /** The position of the case in its section. */
  readonly at: number;
  readonly found: string | undefined;
}

export async function differencesOf(section: RecordedSection, clusterVersion: number): Promise<Difference[]> {
  const found = await replay(section, clusterVersion);
  return section.outcomes.flatMap((outcome, at) =>
    outcome === found[at] ? [] : { section, at, found: found[at] },
  );
}

function printed(argv: Argv): string {
  const quote = (word: string) => (/^[!-~]+$/.test(word) ? word : JSON.stringify(word));
  return argv.map((word) => quote(word.slice(0, WORD_LENGTH_MAX))).join(' ');
}

function describe({ section, at, found }: Difference): string {
  const requests = requestsOf(section, section.cases[at] ?? []);
  return [
    `${section.name}:`,
    ...requests.map((commands) => `  request:    ${commands.map(printed).join('; ')}`),
    `  released:   ${JSON.stringify(section.outcomes[at])}`,
    `  this build: ${JSON.stringify(found)}`,
  ].join('\n');
}

/** Shows only the first difference of each section, because a changed write can also affect the later cases. */
export function reportOf(differences: readonly Difference[], { clusterVersion, release }: Release): string {
  const firsts = differences.filter(({ section }, at) => section !== differences[at - 1]?.section);
  return [
    `This build replays a log of ${release} differently, in ${differences.length} cases of ${firsts.length} sections. ` +
      `Such a change needs a new cluster version, and entries of version ${clusterVersion} must keep their old behaviour: ` +
      'see "Change a command" in CONTRIBUTING.md.',
    'FCALL runs the request from a script (cases/probes.lua). "$" starts a string, and "#" a hash of the keys after a write.',
    'A case that starts or stops returning SCRIPT_LIMIT means that a limit or a cost has changed (cases/limits.ts).',
    ...firsts.slice(0, SHOWN_MAX).map(describe),
  ].join('\n\n');
}
