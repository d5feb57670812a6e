/** Fills a store with a fixture, and times its cases. */
import { casesOf, type Fixture } from './cases.ts';
import type { Argv, Target } from './targets.ts';

const SMALL_SETS = 200;
/** Quick cases are repeated until a round takes about this long, because Redis counts whole microseconds. */
const ROUND_MS = 2;
const REPEATS_MAX = 50;

const numbered = (prefix: string, count: number, step = 1): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${(i + 1) * step}`);

/** Replaces all keys by those of `fixture`. Resolves to the encoding of `k`. */
export async function fill(target: Target, fixture: Fixture, size: number): Promise<string> {
  const script = `local call = redis.call
    for i = 1, ${SMALL_SETS} do call('sadd', 'small' .. i, -i) end
    for _, key in ipairs({ 'k', 'twin' }) do
      for i = 1, ${size} do local e = ARGV[1] .. i ${fixture.add} end
    end`;
  await target.call(['flushall', 'sync']);
  await target.call(fixture.create?.(size) ?? ['eval', script, '0', fixture.prefix ?? 'm']);
  return String(await target.call(['object', 'encoding', 'k']));
}

/** Returns a function that replaces the placeholders in a request. */
function expander({ prefix = 'm' }: Fixture, size: number, dump: Buffer): (request: string) => Argv {
  const half = Math.floor(size / 2);
  const lists: Record<string, Argv> = {
    $many: numbered(prefix, half, 2),
    $small: numbered('small', SMALL_SETS),
    $dump: [dump],
  };
  const words: Record<string, string> = { '!': '', $n: `${size}`, $half: `${half}`, $mid: prefix + half };
  const expand = (word: string) => lists[word] ?? word.replace(/!|\$\w+/, (name) => words[name] ?? name);
  return (request) => request.split(' ').flatMap(expand);
}

/** Returns the microseconds per call in the fastest round, which other processes have disturbed least. */
async function fastest(target: Target, requests: Argv[], name: string, rounds: number): Promise<number> {
  let [best, count] = [Number.POSITIVE_INFINITY, 1];
  for (let round = 0; round < rounds; round++) {
    const startMs = performance.now();
    best = Math.min(best, (await target.time(requests, name, count)) / count);
    count = Math.min(Math.ceil((count * ROUND_MS) / (performance.now() - startMs)), REPEATS_MAX);
  }
  return best;
}

/** Resolves to the microseconds of each case, after {@link fill}. */
export async function measure(
  target: Target,
  fixture: Fixture,
  size: number,
  rounds: number,
): Promise<number[]> {
  const expand = expander(fixture, size, (await target.call(['dump', 'k'])) as Buffer);
  const invariant = () => target.call(expand(fixture.invariant));
  const before = await invariant();
  const micros: number[] = [];
  for (const text of casesOf(fixture)) {
    const parts = text.split('; ');
    const requests = parts.map(expand);
    const timed = requests.at(parts.findIndex((part) => part.startsWith('!')));
    micros.push(await fastest(target, requests, String(timed?.[0]), rounds));
    if ((await invariant()) !== before) throw new Error(`"${text}" has changed the size of the data`);
  }
  return micros;
}
