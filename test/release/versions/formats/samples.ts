/** The part `samples` of a recording. */
import { lightClient } from './light-client.ts';
import { auxFields, comparison, eventItems, hintRecords } from './machine.ts';
import { rescue } from './rescue.ts';
import type { Parts } from './sample.ts';
import { claim, processFiles } from './sharing.ts';

const SAMPLES = { auxFields, claim, comparison, eventItems, hintRecords, lightClient, processFiles, rescue };
type Kind = keyof typeof SAMPLES;

export type RecordedSample = readonly [kind: Kind, meaning: object, parts: Parts];

export const readSample = async (kind: Kind, parts: Parts): Promise<object> => SAMPLES[kind].read(parts);

export async function recordSamples(): Promise<RecordedSample[]> {
  const samples: RecordedSample[] = [];
  for (const kind of Object.keys(SAMPLES) as Kind[]) {
    const parts = await SAMPLES[kind].write();
    samples.push([kind, await readSample(kind, parts), parts]);
  }
  return samples;
}
