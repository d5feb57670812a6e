/** The requests that pass a case to a function of `probes.lua`. */
import { CASE, type Request } from '../replay.ts';

export const probe = (name: string): Request => [['FCALL', name, '0', CASE]];

/** What the process of a caller has observed, as kind, name and value. See `native/src/command/script/observed.rs`. */
const OBSERVED = [
  ['\0', 'a', '2'],
  ['\x01', 'a*', '1'],
  ['\x02', 'a', '3'],
  ['F', '', '0'],
  ['U', 'string', '9'],
  ['S', 'Memory', 'used_memory:1\r\n'],
].flat();

/** Encodes the words as a RESP array. */
export const respOf = (words: readonly string[]): string =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;

/** The probe `read`, with the subscribers, the idle time and the section of `INFO` in `OBSERVED`. */
export const OBSERVING_READ: Request = [
  ['HOLDFAST.AS', '+* ~* &*', '', respOf(OBSERVED), 'fcall', 'read', '0', CASE],
];
