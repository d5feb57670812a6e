/** The commands that the user has run, and their replies. They stay while another screen is open. */
import type { Failure, Reply } from '../../protocol.js';
import { Watched } from '../parts/watched.js';
import { failureOf, OFFLINE, stream } from '../shell/api.js';
import { connection } from '../shell/connection.js';
import { saved } from '../shell/saved.js';

const ENTRIES_MAX = 100;
/** The newest replies that are kept of `SUBSCRIBE` or `MONITOR`. */
const REPLIES_MAX = 200;
const HISTORY_MAX = 200;
/** Commands that can contain a password. Browsers write the storage of a tab to the disk. */
const WITH_SECRET = /^\W*(auth|hello|migrate|acl\W+setuser|config\W+set)\b/i;

/** A command and its outcome. */
export interface Entry {
  readonly id: number;
  readonly prompt: string;
  readonly line: string;
  readonly replies: readonly Reply[];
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

/** Returns a name for the connection of this page on the server. `randomUUID` would need HTTPS. */
const newName = () => crypto.getRandomValues(new Uint32Array(4)).join('-');
let name = newName();
const storedHistory = saved('sessionStorage', 'history');
let lastId = 0;

/** The earlier lines, with the oldest first. */
export const history = (): string[] => storedHistory.read()?.split('\n') ?? [];

/** Returns the prompt of `redis-cli`, without the address. */
export function promptOf({ db, isInTransaction }: TerminalState): string {
  return `${db === 0 ? '' : `[${db}]`}${isInTransaction ? '(TX)' : ''}>`;
}

function update(change: Partial<TerminalState>): void {
  terminal.value = { ...terminal.value, ...change };
}

// A server that has restarted knows nothing of a `MULTI`. It would run the next command at once, while the prompt
// promises to queue it. So the page leaves the transaction when it loses the server.
connection.listen(({ failure }) => {
  const { entries, isInTransaction } = terminal.value;
  if (failure === undefined || !isInTransaction) return;
  name = newName();
  const lost = { code: failure.code, message: 'The connection was lost, and with it the transaction.' };
  update({
    isInTransaction: false,
    entries: entries.map((one) => (one === entries.at(-1) ? { ...one, failure: lost } : one)),
  });
});

export const clear = (): void =>
  update({ entries: terminal.value.running ? terminal.value.entries.slice(-1) : [] });

/** Runs a command, and adds it to the entries. The caller must wait until no other one is running. */
export async function run(line: string): Promise<void> {
  if (!WITH_SECRET.test(line))
    storedHistory.write(
      [...history().filter((earlier) => earlier !== line), line].slice(-HISTORY_MAX).join('\n'),
    );
  const running = new AbortController();
  let entry: Entry = { id: ++lastId, prompt: promptOf(terminal.value), line, replies: [] };
  const show = (change: Partial<Entry>) => {
    entry = { ...entry, ...change };
    update({
      entries: [...terminal.value.entries.filter(({ id }) => id !== entry.id), entry].slice(-ENTRIES_MAX),
    });
  };
  update({ running });
  show({});
  try {
    const request = { terminal: name, db: terminal.value.db, line };
    for await (const { reply, durationMs, db, isInTransaction, isStreaming } of stream(
      'command',
      request,
      running.signal,
    )) {
      update({ db, isInTransaction, ...(!isStreaming && { running: undefined }) });
      show({ replies: [...entry.replies, reply].slice(-REPLIES_MAX), ...(!isStreaming && { durationMs }) });
    }
    if (entry.durationMs === undefined) show({ failure: OFFLINE });
  } catch (error) {
    if (entry.durationMs === undefined)
      show(running.signal.aborted ? { isStopped: true } : { failure: failureOf(error) });
  } finally {
    if (terminal.value.running === running) update({ running: undefined });
  }
}
