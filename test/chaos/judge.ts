/** Submits a history to both checkers: our own in `history.ts`, and porcupine-rs, which is built on demand. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { buildWithCargo } from '../support/cargo.ts';
import { type History, isOk, isServed, type KeyHistory } from './history.ts';

/** The history of a key normally takes milliseconds. */
const KEY_LIMIT_MS = 30_000;

/** `undecided` is no pass: nothing wrong was found, but too little was tested, or porcupine-rs ran out of time. */
export type Verdict = 'passed' | 'failed' | 'undecided';

/** What the checkers found. */
export interface Judgement {
  readonly verdict: Verdict;
  /** The number of keys. Each key is checked separately. */
  readonly keys: number;
  /** From our own checker, in words. */
  readonly violations: readonly string[];
  /** The keys that porcupine-rs has rejected. */
  readonly illegal: readonly string[];
  /** The keys for which porcupine-rs ran out of time. */
  readonly undecided: readonly string[];
}

let program: string | undefined;

/** Builds the program in `porcupine/` unless it is up to date, and returns its path. */
export function buildPorcupine(): string {
  program ??= buildWithCargo('porcupine');
  return program;
}

/**
 * Returns the input of the program for one key. Calls that were refused are omitted, because they claim to have no
 * effect. The final value is a read that begins after all other calls have ended.
 */
function lineOf({ calls, final }: KeyHistory, zeroMs: number): string {
  const nanoseconds = (ms: number) => Math.round((ms - zeroMs) * 1e6);
  const effective = calls.filter(
    (call) => isOk(call) || (call.kind === 'write' && call.outcome === 'unknown'),
  );
  const operations = effective.map((call) => {
    const { kind, id } = call;
    // A damaged value can end within an id. The program accepts only whole numbers, so it gets one that no key reaches.
    const length = Number.isInteger(call.length) ? call.length : 2 ** 31;
    const began = nanoseconds(call.beganMs);
    if (!isOk(call)) return { began, action: { write: { id } } };
    const action = kind === 'write' ? { write: { id, length } } : { read: { length, last: id ? [id] : [] } };
    return { began, ended: nanoseconds(call.endedMs), action };
  });
  const end = nanoseconds(calls.reduce((latest, call) => Math.max(latest, call.endedMs), zeroMs)) + 1;
  const last = final && { began: end, ended: end, action: { read: { length: final.length, last: final } } };
  return `${JSON.stringify(last ? [...operations, last] : operations)}\n`;
}

/** Returns the result of porcupine-rs for each key. */
async function porcupine(history: History, limitMs: number): Promise<string[]> {
  // Ctrl-C reaches the whole process group, and must not end the check. The program ends with its input.
  const child = spawn(buildPorcupine(), [`${limitMs}`], {
    detached: true,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  function* lines() {
    for (const key of history.keys.values()) yield lineOf(key, history.zeroMs);
  }
  const [output, [status]] = await Promise.all([
    text(child.stdout),
    once(child, 'exit'),
    pipeline(lines, child.stdin),
  ]);
  if (status !== 0) throw new Error(`the checker in test/chaos/porcupine has ended with status ${status}`);
  return output.split('\n');
}

/** Returns the worst of `verdicts`. Without any, nothing is decided. */
export function worstOf(verdicts: readonly Verdict[]): Verdict {
  if (verdicts.includes('failed')) return 'failed';
  return verdicts.length === 0 || verdicts.includes('undecided') ? 'undecided' : 'passed';
}

/** A history passes only if both checkers accept each of its keys. */
export async function judge(history: History, keyLimitMs = KEY_LIMIT_MS): Promise<Judgement> {
  const keys = [...history.keys.keys()];
  const results = await porcupine(history, keyLimitMs);
  const illegal = keys.filter((_, at) => results[at] === 'illegal');
  const undecided = keys.filter((_, at) => results[at] !== 'illegal' && results[at] !== 'linearizable');
  const violations = [...history.keys.values()].flatMap((key) => key.violations(history.zeroMs));
  const acknowledged = new Set(history.calls.filter(isServed).map(({ kind }) => kind));
  const isDecided = undecided.length === 0 && acknowledged.has('write') && acknowledged.has('read');
  const isWrong = violations.length > 0 || illegal.length > 0;
  const verdict = isWrong ? 'failed' : isDecided ? 'passed' : 'undecided';
  return { verdict, keys: keys.length, violations, illegal, undecided };
}
