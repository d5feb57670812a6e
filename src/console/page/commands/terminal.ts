/** The commands that the user has run, and their replies. They stay while another screen is open. */
import type { CommandLine, Failure, Reply } from '../../protocol.ts';
import { failureOf, OFFLINE, stream } from '../state/api.ts';
import { saved } from '../state/saved.ts';
import { Watched } from '../state/watched.ts';

const ENTRIES_MAX = 100;
/** The newest replies that are kept of `SUBSCRIBE` or `MONITOR`. */
const REPLIES_MAX = 200;
const HISTORY_MAX = 200;
/** `MONITOR` can deliver thousands of replies a second. Drawing each of them would starve the keyboard. */
const DRAW_EVERY_MS = 100;

/** A command and its outcome. */
export interface Entry {
  readonly id: number;
  readonly prompt: string;
  readonly line: string;
  readonly replies: readonly Reply[];
  /** The number of earlier replies that are no longer kept. */
  readonly skipped: number;
  readonly durationMs?: number;
  readonly failure?: Failure;
  readonly isStopped?: boolean;
}

interface TerminalState {
  readonly entries: readonly Entry[];
  readonly db: number;
  readonly isInTransaction: boolean;
  /** Set while a command runs. Aborting it ends the command. */
  readonly running?: AbortController | undefined;
}

export const terminal = new Watched<TerminalState>({ entries: [], db: 0, isInTransaction: false });

/** Names the connection of this page on the server. `randomUUID` would need HTTPS. */
const name = crypto.getRandomValues(new Uint32Array(4)).join('-');
const storedHistory = saved('sessionStorage', 'history');
const storedLines = (): string[] => storedHistory.read()?.split('\n') ?? [];
let typedLines = storedLines();
let lastId = 0;

/** The earlier lines, with the oldest first. */
export const history = (): readonly string[] => typedLines;

const withLine = (lines: readonly string[], line: string): string[] =>
  [...lines.filter((earlier) => earlier !== line), line].slice(-HISTORY_MAX);

/** Returns the prompt of `redis-cli`, without the address. */
export function promptOf({ db, isInTransaction }: TerminalState): string {
  return `${db === 0 ? '' : `[${db}]`}${isInTransaction ? '(TX)' : ''}>`;
}

function update(change: Partial<TerminalState>): void {
  terminal.value = { ...terminal.value, ...change };
}

export const clear = (): void =>
  update({ entries: terminal.value.running ? terminal.value.entries.slice(-1) : [] });

/** Ends `MONITOR` or `SUBSCRIBE`, which would burden the store unseen. A command that waits for its reply continues. */
export function stopStreaming(): void {
  const { running, entries } = terminal.value;
  if (entries.at(-1)?.replies.length) running?.abort();
}

function show(entry: Entry): void {
  update({
    entries: [...terminal.value.entries.filter(({ id }) => id !== entry.id), entry].slice(-ENTRIES_MAX),
  });
}

function withReply(entry: Entry, { reply, durationMs, isStreaming }: CommandLine): Entry {
  const replies = [...entry.replies, reply].slice(-REPLIES_MAX);
  const skipped = entry.skipped + Number(entry.replies.length === REPLIES_MAX);
  return { ...entry, replies, skipped, ...(!isStreaming && { durationMs }) };
}

/** Runs a command, and adds it to the entries. The caller must wait until no other one is running. */
export async function run(line: string): Promise<void> {
  const { db, isInTransaction } = terminal.value;
  const running = new AbortController();
  let entry: Entry = { id: ++lastId, prompt: promptOf(terminal.value), line, replies: [], skipped: 0 };
  typedLines = withLine(typedLines, line);
  update({ running });
  show(entry);
  const drawing = setInterval(() => terminal.value.entries.includes(entry) || show(entry), DRAW_EVERY_MS);
  try {
    for await (const next of stream(
      'command',
      { terminal: name, db, isInTransaction, line },
      running.signal,
    )) {
      if (entry.replies.length === 0) {
        update({ db: next.db, isInTransaction: next.isInTransaction });
        // Browsers write the storage of a tab to the disk.
        if (!next.hasPassword) storedHistory.write(withLine(storedLines(), line).join('\n'));
      }
      entry = withReply(entry, next);
    }
    if (entry.durationMs === undefined) entry = { ...entry, failure: OFFLINE };
  } catch (error) {
    entry = { ...entry, ...(running.signal.aborted ? { isStopped: true } : { failure: failureOf(error) }) };
  }
  clearInterval(drawing);
  show(entry);
  update({ running: undefined });
}
