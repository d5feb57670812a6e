/** The cases for the recording of the next cluster version. Released recordings do not depend on this folder. */
import type { Names } from '../names.ts';
import type { Section } from '../replay.ts';
import { commandSections, scriptCommands, serverCommandSection, snapshotSection } from './commands.ts';
import { limitSections } from './limits.ts';
import { luaSections } from './lua.ts';
import { OTHER_REQUESTS } from './other-requests.ts';
import { SCENARIOS } from './scenarios.ts';

export async function sectionsFor(names: Names, version: number): Promise<Section[]> {
  const commands = scriptCommands(names.commands);
  return [
    ...commandSections(commands),
    serverCommandSection(names.commands),
    await snapshotSection(commands, version),
    ...luaSections(names.lua),
    ...SCENARIOS,
    ...OTHER_REQUESTS,
    ...(await limitSections(commands, version)),
  ];
}
