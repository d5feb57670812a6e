/** Applies cases as log entries with fixed clocks and seeds, and describes the replies as text. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { decodeOutcome, RequestWriter } from '../../../../dist/cluster/entry-payload.js';
import { native } from '../../../../dist/native/addon.js';
import { splitArray } from '../../../../dist/resp/codec/reply.js';
import { encodeBatch, encodeControl, encodePayload } from '../../../support/payloads.ts';
import { loadSnapshot, saveSnapshot } from './snapshot.ts';

/** The words of a command. Each character is one byte. */
export type Argv = readonly string[];
/** One command, or the commands of a transaction. */
export type Request = readonly Argv[];

/** In a template, this word stands for the words of the case. */
export const CASE = '...';

/** Stands for `text` followed by spaces, with `bytes` bytes in all, which would be too long for a recording. */
export const padded = (text: string, bytes: number): string => `${text}<padded to ${bytes}>`;

/** The cases that run on one new state machine, in order. */
export interface Section {
  readonly name: string;
  /** The commands of the first entry. */
  readonly setup: readonly Argv[];
  /** The result of `snapshotAfter(setup)`. If present, it is loaded instead of running `setup`. */
  readonly snapshot?: string;
  /** The requests that each case turns into. */
  readonly template: readonly Request[];
  readonly cases: readonly Argv[];
  /** The clocks advance only between entries. Default: one entry has all cases. */
  readonly casesPerEntry?: number;
  /** Whether the leader had reached its memory limit when it wrote the cases. */
  readonly isFull?: boolean;
  /** The leader's own requests at the start of each entry with cases. */
  readonly controls?: readonly Argv[];
  /** The state machine is shard 0 of this many. Default: 1. */
  readonly shards?: number;
  /** Whether the cluster uses partial replication, which has errors of its own. */
  readonly isPartial?: boolean;
}

// The released recordings depend on these values.
const HASH_SECRET = 'a'.repeat(32);
const START_MS = 1_700_000_000_000;
const ENTRY_MS = 1_007;
/** The clocks differ, so that a command that reads the wrong one has another reply. */
const WALL_LEAD_MS = 60_250;
const SESSION = 1;
const OUTCOME_LENGTH_MAX = 200;
const KEPT_LENGTH = 48;

const WAIT_MS = 60_000;

function bytesOf(argv: Argv): (string | Buffer)[] {
  return argv.map((word) => {
    const padding = /<padded to (\d+)>$/.exec(word);
    if (padding) return Buffer.from(word.slice(0, padding.index).padEnd(Number(padding[1])), 'latin1');
    return /[\x80-\xff]/.test(word) ? Buffer.from(word, 'latin1') : word;
  });
}

function encodeRequests(requests: readonly Request[]): Uint8Array {
  const writer = new RequestWriter();
  for (const commands of requests) {
    if (commands.length > 1) writer.writeTransaction(commands.map(bytesOf));
    else writer.write(bytesOf(commands.flat()));
  }
  return writer.take();
}

function* repliesIn(outcomes: Buffer): Generator<Buffer> {
  for (let at = 0; at < outcomes.length;) {
    const { kind, replyAt, replyEnd } = decodeOutcome(outcomes, at);
    assert.equal(kind, 'reply');
    yield outcomes.subarray(replyAt, replyEnd);
    at = replyEnd;
  }
}

/** A state machine with one session, whose entries all have the same cluster version. */
class Log implements Disposable {
  readonly #machine = native.machineCreate();
  readonly #version: number;
  #index = 0;
  #seq = 1;

  constructor(version: number, { shards = 1, isPartial = false }: Pick<Section, 'shards' | 'isPartial'>) {
    this.#version = version;
    native.machineHashBy(this.#machine, HASH_SECRET);
    native.machineSetShard(this.#machine, 0, shards);
    if (isPartial) native.machineDivideLimit(this.#machine, 1);
  }

  /** Opens the session and runs `setup`, as the first entry. */
  start(setup: readonly Argv[]): void {
    const opening = ['HOLDFAST.SESSION', 'OPEN', String(SESSION), '0'];
    const replies = this.apply(
      setup.map((argv) => [argv]),
      [opening],
    );
    const failure = replies.map(String).find((reply) => reply.startsWith('-'));
    assert(failure === undefined, `the setup fails in cluster version ${this.#version}: ${failure}`);
  }

  /** Continues from a snapshot that was taken after `start(setup)`. */
  async resume(setup: readonly Argv[], snapshot: string): Promise<void> {
    await loadSnapshot(this.#machine, ++this.#index, snapshot);
    this.#seq += setup.length;
  }

  save(): Promise<string> {
    return saveSnapshot(this.#machine, this.#index);
  }

  /** Applies one entry, and returns the reply of each request. */
  apply(requests: readonly Request[], controls: readonly Argv[], isFull = false): Buffer[] {
    const index = ++this.#index;
    const groupMs = START_MS + index * ENTRY_MS;
    const wallMs = groupMs + WALL_LEAD_MS;
    const time = { groupMs, wallMs, trustedMs: wallMs, addedMs: 0, outagePending: false };
    const header = {
      session: SESSION,
      firstSeq: this.#seq,
      lowestUnacked: this.#seq,
      count: requests.length,
    };
    const batches = [
      ...controls.map((argv) => encodeControl(...argv)),
      encodeBatch(header, [encodeRequests(requests)]),
    ];
    this.#seq += requests.length;
    const payload = encodePayload(this.#version, time, [index, 2], batches, isFull);
    const outcomes = native.machineApply(this.#machine, index, payload, SESSION, WAIT_MS);
    assert(outcomes !== false, `entry ${index} hangs`);
    return outcomes ? [...repliesIn(outcomes)] : [];
  }

  [Symbol.dispose](): void {
    native.machineClose(this.#machine);
  }
}

/**
 * Of an error that goes to a client, only the first word counts (rule V2), because nothing can store the rest. The
 * probes return the errors that a script sees as strings, which count in full.
 */
function textOf(reply: Buffer): string {
  const text = reply.toString('latin1', 0, reply.length - 2);
  if (/^\*\d/.test(text)) return `[${splitArray(reply).map(textOf).join(' ')}]`;
  return text.startsWith('-') ? text.replace(/ .*/s, '') : text.replace(/^\$\d+\r\n/, '$');
}

/** Replaces the end of a long text by a hash of the whole. */
function abbreviate(text: string): string {
  if (text.length <= OUTCOME_LENGTH_MAX) return text;
  return `${text.slice(0, KEPT_LENGTH)}... (hash ${hash('sha256', text).slice(0, 8)})`;
}

/** Returns the requests of a case. */
export function requestsOf({ template }: Section, words: Argv): Request[] {
  return template.map((commands) =>
    commands.map((argv) => (argv.includes(CASE) ? argv.toSpliced(argv.indexOf(CASE), 1, ...words) : argv)),
  );
}

/** Returns a snapshot of the state that `setup` builds, in base64. */
export async function snapshotAfter(setup: readonly Argv[], version: number): Promise<string> {
  using log = new Log(version, {});
  log.start(setup);
  return await log.save();
}

/** Runs a section under a cluster version. Returns the outcome of each case: the replies to its requests. */
export async function replay(section: Section, version: number): Promise<string[]> {
  const { setup, snapshot, template, cases, casesPerEntry = cases.length, controls = [] } = section;
  using log = new Log(version, section);
  if (snapshot === undefined) log.start(setup);
  else await log.resume(setup, snapshot);
  const outcomes: string[] = [];
  for (let first = 0; first < cases.length; first += casesPerEntry) {
    const requests = cases.slice(first, first + casesPerEntry).flatMap((words) => requestsOf(section, words));
    const replies = log.apply(requests, controls, section.isFull).map(textOf);
    for (let at = 0; at < replies.length; at += template.length)
      outcomes.push(abbreviate(replies.slice(at, at + template.length).join(' ')));
  }
  return outcomes;
}
