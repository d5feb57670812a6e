/** The cases for the recording of the next cluster version. Released recordings do not depend on this folder. */
import type { Names } from '../names.ts';
import type { Section } from '../replay.ts';
import { commandSections } from './commands.ts';
import { luaSections } from './lua.ts';
import { OTHER_REQUESTS } from './other-requests.ts';
import { SCENARIOS } from './scenarios.ts';

export function sectionsFor({ commands, lua }: Names): Section[] {
  return [...commandSections(commands), ...luaSections(lua), ...SCENARIOS, ...OTHER_REQUESTS];
}
