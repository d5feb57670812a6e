/**
 * Lists the requests in the log of a stopped peer. An entry that crashes the process emits no event, so this is how an
 * operator finds the index to pass to `holdfast recover --before`.
 */

import { HoldfastError } from '../../base/errors.ts';
import { readBootstrap, shardDirectory } from '../../disk/identity.ts';
import { LogFile } from '../../disk/log-file.ts';
import type { StoredEntries } from '../../disk/stored-entries.ts';
import type { Entry } from '../../raft/types.ts';
import { timeOf } from '../entry-payload.ts';
import { EntryRequests, nameOf } from './logged-requests.ts';

/** Limits on the example commands shown per entry: how many, and how many characters of each. */
const EXAMPLES_MAX = 3;
const EXAMPLE_CHARACTERS_MAX = 100;

/** A log entry that contains client requests. */
export interface ListedEntry {
  readonly shard: number;
  readonly index: number;
  /** When the leader appended the entry, by its wall clock. */
  readonly writtenAt: Date;
  /** Number of requests. A transaction is one request. */
  readonly requests: number;
  /**
   * Truncated sample requests, one for each of the entry's least frequent commands. Bytes other than printable ASCII
   * appear as `.`.
   */
  readonly examples: readonly string[];
}

/**
 * Returns the last `count` entries with requests of each shard in `dir`. Changes no file.
 *
 * @throws HoldfastError `NOT_FOUND` if `dir` contains no store; `IO` or `CORRUPT` if its files cannot be read.
 */
export function lastEntries(dir: string, count: number): ListedEntry[] {
  const bootstrap = readBootstrap(dir);
  if (bootstrap === undefined)
    throw new HoldfastError('NOT_FOUND', `${dir} contains no store: check the path`);
  return Array.from({ length: bootstrap.shards }).flatMap((_, shard) => {
    const location = { dir: shardDirectory(dir, shard), shard, clusterId: bootstrap.logId };
    const { entries } = LogFile.read(location, undefined);
    return listEntries(shard, entries, entries.backFrom(entries.lastIndex), count).reverse();
  });
}

/** Describes the first `count` of the `selected` entries of `log` that execute client requests. */
export function listEntries(
  shard: number,
  log: StoredEntries,
  selected: Iterable<Entry>,
  count: number,
): ListedEntry[] {
  const listed: ListedEntry[] = [];
  for (const { index, kind, data } of selected) {
    if (listed.length === count) break;
    if (kind === 'configuration') continue;
    const requests = new EntryRequests(data);
    for (const earlier of requests.isIncomplete ? log.backFrom(index - 1) : []) {
      if (earlier.kind !== 'configuration') requests.addEarlier(earlier.data);
      if (!requests.isIncomplete) break;
    }
    const entry = listEntry({ shard, index, payload: data }, requests);
    if (entry !== undefined) listed.push(entry);
  }
  return listed;
}

/**
 * Describes an entry. Returns undefined if it executes no matching client request.
 *
 * @param command - If set, only requests that contain this command match, including transactions.
 */
export function listEntry(
  { shard, index, payload }: { readonly shard: number; readonly index: number; readonly payload: Uint8Array },
  requests: EntryRequests,
  command?: string,
): ListedEntry | undefined {
  const all = requests.commands();
  const wanted = command?.toUpperCase();
  const hasCommand = (commands: readonly Buffer[][]) => commands.some((argv) => nameOf(argv) === wanted);
  const matches = wanted === undefined ? all : all.filter(hasCommand);
  if (matches.length === 0) return undefined;
  const writtenAt = new Date(timeOf(payload)?.wallMs ?? 0);
  return { shard, index, writtenAt, requests: all.length, examples: examplesOf(matches) };
}

/**
 * Returns one example for each of the rarest commands. An entry can contain thousands of ordinary writes and
 * one script, and the script is what the operator looks for.
 */
function examplesOf(requests: readonly Buffer[][][]): string[] {
  const byName = new Map<string, { readonly argv: readonly Buffer[]; count: number }>();
  for (const request of requests) {
    const argv = request.flat();
    const name = nameOf(argv);
    byName.getOrInsert(name, { argv, count: 0 }).count++;
  }
  const rarest = [...byName.values()].sort((a, b) => a.count - b.count).slice(0, EXAMPLES_MAX);
  return rarest.map(({ argv }) => textOf(argv));
}

function textOf(argv: readonly Buffer[]): string {
  const words = argv
    .slice(0, EXAMPLE_CHARACTERS_MAX)
    .map((arg) => arg.toString('latin1', 0, EXAMPLE_CHARACTERS_MAX));
  const text = words.join(' ').slice(0, EXAMPLE_CHARACTERS_MAX);
  return text.replaceAll(/\s+/g, ' ').replaceAll(/[^ -~]/g, '.');
}
