/**
 * Compares another build of this package with this one, call by call: `npm run bench -- --builds CHECKOUT`.
 *
 * Both builds run in one process and alternate every few milliseconds, so other load on the machine affects
 * both. The result is the median ratio of neighbouring turns. It shows differences of 2 %, even when absolute
 * times vary by a factor of two.
 */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Keyspace } from 'holdfast';
import { median } from '../harness/statistics.ts';
import type { Calls } from './calls.ts';

const TURNS = 400;
const UNTIMED_TURNS = 60;
const TURN_MS = 2;
const NS_PER_MS = 1e6;

/** Returns the main module of a checkout or an unpacked tarball. Throws a `RangeError` if it has not been built. */
export function entryOf(checkout: string): URL {
  const entry = join(resolve(checkout), 'dist/index.js');
  if (!existsSync(entry)) throw new RangeError(`${entry} does not exist: run "npm ci" in ${checkout}`);
  return pathToFileURL(entry);
}

/**
 * Each build has its own copy of the calls. With a shared copy, V8 would optimize for both builds, and both
 * would be slower.
 */
async function callsOf(checkout: string, copy: string): Promise<Calls> {
  const build: { Keyspace: new () => Keyspace } = await import(entryOf(checkout).href);
  const calls: typeof import('./calls.ts') = await import(`./calls.ts?copy=${copy}`);
  return calls.callsOn(new build.Keyspace());
}

/** Returns the mean nanoseconds per call. */
function time(call: (i: number) => unknown, from: number, count: number): number {
  const start = performance.now();
  for (let i = from; i < from + count; i++) call(i);
  return ((performance.now() - start) * NS_PER_MS) / count;
}

function compare(other: (i: number) => unknown, own: (i: number) => unknown) {
  const count = Math.ceil((TURN_MS * NS_PER_MS) / time(other, 0, 1_000));
  const [others, owns, ratios]: [number[], number[], number[]] = [[], [], []];
  for (let turn = 0; turn < TURNS; turn++) {
    const first = turn % 2 === 0 ? time(other, turn * count, count) : undefined;
    const ownNs = time(own, turn * count, count);
    const otherNs = first ?? time(other, turn * count, count);
    if (turn < UNTIMED_TURNS) continue;
    others.push(otherNs);
    owns.push(ownNs);
    ratios.push(ownNs / otherNs);
  }
  return { other: median(others), own: median(owns), ratio: median(ratios) };
}

/**
 * Prints each call's duration in both builds. `names` filters the calls by prefix.
 *
 * @throws RangeError if `checkout` has no build, or if no call is selected.
 */
export async function compareBuilds(
  checkout: string,
  names: readonly string[],
  print: (line: string) => void,
): Promise<void> {
  // Subclassing String slows down string methods in V8. Redis clients do it, so reproduce that here.
  void class extends String {};
  const others = await callsOf(checkout, 'other');
  const owns = await callsOf(fileURLToPath(new URL('../../', import.meta.url)), 'own');
  const selected = Object.entries(owns).filter(
    ([name]) => names.length === 0 || names.some((start) => name.startsWith(start)),
  );
  if (selected.length === 0)
    throw new RangeError(`unknown call; choose from ${Object.keys(owns).join('; ')}`);
  const line = (name: string, ...cells: string[]) =>
    print(name.padEnd(22) + cells.map((cell) => cell.padStart(11)).join(''));
  line('call', 'other, ns', 'own, ns', 'ratio');
  for (const [name, own] of selected) {
    const found = compare(others[name] ?? own, own);
    line(name, found.other.toFixed(0), found.own.toFixed(0), found.ratio.toFixed(3));
  }
}
