/** The screen "Command line". */
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Reply, Session } from '../../protocol.ts';
import { Button, Scroll, State } from '../parts/controls.tsx';
import { Dialog } from '../parts/dialog.tsx';
import { latency } from '../parts/format.ts';
import { Reason, useLoad } from '../parts/load.tsx';
import { Text } from '../parts/text.tsx';
import { call } from '../state/api.ts';
import { useWatched } from '../state/watched.ts';
import { Prompt } from './prompt.tsx';
import { ReplyView } from './reply.tsx';
import { clear, type Entry, run, stopStreaming, terminal } from './terminal.ts';

const EXAMPLES = ['PING', 'DBSIZE', 'SCAN 0', 'INFO keyspace'];
/** The commands for which `redis-cli` prints a string without quotes. */
const REPORTS = /^(info|lolwut|client\s+(list|info)|cluster\s+(nodes|info)|(memory|latency)\s+doctor)\b/i;
/** The arrow keys and Enter repeat a command quickly, so these ask first. */
const DESTRUCTIVE = /^\W*(flushall|flushdb|shutdown)\b/i;

function ReplyLine({ reply, isReport }: { reply: Reply; isReport: boolean }) {
  return useMemo(
    () => (
      <div class="reply">
        <ReplyView reply={reply} isReport={isReport} />
      </div>
    ),
    [reply],
  );
}

function EntryView({ entry }: { entry: Entry }) {
  const { prompt, line, replies, skipped, durationMs, failure, isStopped } = entry;
  // Each new reply renders the whole log. The earlier entries can have thousands of elements, and have not changed.
  return useMemo(
    () => (
      <div class="entry">
        <div class="asked">
          <span class="muted">{prompt}</span>
          <b class="grow">
            <Text value={line} isBlock />
          </b>
          {durationMs !== undefined && <span class="muted number">{latency(durationMs)}</span>}
        </div>
        {replies.map((reply, i) => (
          <ReplyLine key={skipped + i} reply={reply} isReport={REPORTS.test(line)} />
        ))}
        {failure && (
          <div class="reply toned" data-tone="bad">
            <Reason failure={failure} />
          </div>
        )}
        {isStopped && <div class="reply muted">(stopped)</div>}
      </div>
    ),
    [entry],
  );
}

function Log({ entries }: { entries: readonly Entry[] }) {
  const log = useRef<HTMLDivElement>(null);
  // The area is laid out from its end, so it follows new replies unless the user has scrolled up. A new command
  // returns to the end.
  useLayoutEffect(() => log.current?.parentElement?.scrollTo(0, 0), [entries.at(-1)?.id]);
  return (
    <Scroll label="Replies" look="log">
      <div ref={log} class="mono" role="log">
        {entries.map((entry) => (
          <EntryView key={entry.id} entry={entry} />
        ))}
      </div>
    </Scroll>
  );
}

function Welcome({ session: { isWritable, user } }: { session: Session }) {
  const examples = (
    <div class="row wrap examples">
      {EXAMPLES.map((line) => (
        <Button key={line} onClick={() => run(line)}>
          <code>{line}</code>
        </Button>
      ))}
    </div>
  );
  return (
    <State icon="terminal" title="Run a command" action={examples}>
      Commands run as the user <Text value={user} isQuoted />, with quotes as in <code>redis-cli</code>.
      {!isWritable && ' This console is read-only, so it refuses commands that change something.'}
    </State>
  );
}

export function CommandScreen({ session }: { session: Session }) {
  const { entries } = useWatched(terminal);
  const help = useLoad((signal) => call('commands', {}, signal), []);
  const [doubtful, setDoubtful] = useState<string>();
  useEffect(() => stopStreaming, []);
  const onRun = (line: string) => {
    if (/^clear$/i.test(line)) clear();
    else if (session.isWritable && DESTRUCTIVE.test(line)) setDoubtful(line);
    else void run(line);
  };
  return (
    <div class="terminal stack">
      {entries.length === 0 ? <Welcome session={session} /> : <Log entries={entries} />}
      <Prompt commands={help.value?.commands ?? []} isWritable={session.isWritable} onRun={onRun} />
      {doubtful !== undefined && (
        <Dialog
          title="Run this command?"
          action={{ label: 'Run', isDangerous: true, run: async () => () => run(doubtful) }}
          onClose={() => setDoubtful(undefined)}
        >
          <p class="subject mono">
            <Text value={doubtful} />
          </p>
          <p>It affects all clients of the store, and cannot be undone.</p>
        </Dialog>
      )}
    </div>
  );
}
