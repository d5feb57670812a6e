/** The slow log, the live commands, the channels and their messages. */
import { Fragment } from 'preact';
import { useState } from 'preact/hooks';
import type { Bytes, LiveCommand, LiveMessage } from '../../protocol.ts';
import { literalPattern, octetsOf } from '../parts/bytes.ts';
import { Badge, Button, Card, Dot, List, State } from '../parts/controls.tsx';
import { clock, counted, latency, whole } from '../parts/format.ts';
import { FailureNotice, Loaded, useLoad } from '../parts/load.tsx';
import { Text } from '../parts/text.tsx';
import { call, stream } from '../state/api.ts';
import { type Feed, useFeed } from './feed.ts';

const POLL_MS = 2_000;

/** An argument has quotes only if its end would be unclear without them. */
function Command({ argv, omitted }: LiveCommand) {
  return (
    <code class="grow command">
      {argv.map((word, i) => (
        <Fragment key={i}>
          <Text value={word} isQuoted={typeof word.data === 'string' && /^$|^"| /.test(word.data)} />{' '}
        </Fragment>
      ))}
      {omitted && <span class="muted">and {whole(omitted)} more</span>}
    </code>
  );
}

export function SlowLog() {
  const load = useLoad((signal) => call('slowlog', {}, signal), [], POLL_MS);
  return (
    <Card title="Slow log">
      <Loaded load={load} what="the slow log">
        {({ entries }) =>
          entries.length === 0 ? (
            <State icon="clock" title="No slow commands">
              Commands from Redis clients appear here if they take longer than the setting{' '}
              <code>slowlog-log-slower-than</code>.
            </State>
          ) : (
            <List label="Slow commands">
              {entries.map((entry) => (
                <li key={entry.id}>
                  <time>{clock(entry.atMs)}</time>
                  <Command {...entry} />
                  <span class="number">{latency(entry.durationMs)}</span>
                </li>
              ))}
            </List>
          )
        }
      </Loaded>
    </Card>
  );
}

function FeedStatus({ feed: { isRunning, hasBegun, dropped } }: { feed: Feed<unknown> }) {
  return (
    <>
      {dropped > 0 && <span class="muted">{whole(dropped)} not shown</span>}
      {isRunning && hasBegun && (
        <Badge tone="good">
          <Dot tone="good" />
          Live
        </Badge>
      )}
    </>
  );
}

export function LiveCommands() {
  const feed = useFeed<LiveCommand>();
  const start = () => feed.start((signal) => stream('monitor', {}, signal));
  const controls = (
    <>
      <FeedStatus feed={feed} />
      <Button icon={feed.isRunning ? 'pause' : 'play'} onClick={feed.isRunning ? feed.stop : start}>
        {feed.isRunning ? 'Stop' : 'Watch'}
      </Button>
    </>
  );
  return (
    <Card title="Live commands" aside={controls}>
      <FailureNotice failure={feed.failure} />
      {feed.items.length === 0 ? (
        <State icon="terminal" title={feed.isRunning ? 'Waiting for commands' : 'Not watching'}>
          Shows the commands of this process and its clients as they run, like <code>MONITOR</code>. It slows
          a busy store.
        </State>
      ) : (
        <List label="Commands">
          {feed.items.map((command) => (
            <li key={command.id}>
              <time>{clock(command.atMs)}</time>
              <Command {...command} />
              <span class="muted nowrap wide-only">
                {command.db ? `db ${command.db} · ` : ''}
                {command.client && <Text value={command.client} />}
              </span>
            </li>
          ))}
        </List>
      )}
    </Card>
  );
}

/** Returns a pattern that matches `channel`. The field cannot hold other bytes than text, so `?` stands for them. */
function patternFor(channel: Bytes): string {
  if (typeof channel === 'string') return literalPattern(channel).replaceAll(/[\r\n]/g, '?');
  const characters = Array.from(octetsOf(channel.hex), (byte) => String.fromCharCode(byte));
  return literalPattern(characters.join('')).replaceAll(/[^ -~]/g, '?');
}

function Channels({ onPick }: { onPick(pattern: string): void }) {
  const load = useLoad((signal) => call('channels', {}, signal), [], POLL_MS);
  const omitted = load.value?.omitted ?? 0;
  return (
    <Card title="Channels" aside={omitted > 0 && <span class="muted">{whole(omitted)} not shown</span>}>
      <Loaded load={load} what="the channels">
        {({ channels }) =>
          channels.length === 0 ? (
            <State icon="message" title="No channels">
              A channel appears here while it has a subscriber in this process.
            </State>
          ) : (
            <List label="Channels with subscribers">
              {channels.map(({ channel, subscribers }) => (
                <li key={JSON.stringify(channel)}>
                  <button type="button" class="cell mono clip" onClick={() => onPick(patternFor(channel))}>
                    <Text value={channel} />
                  </button>
                  <span class="muted number">{counted(subscribers, 'subscriber')}</span>
                </li>
              ))}
            </List>
          )
        }
      </Loaded>
    </Card>
  );
}

function Messages({ feed }: { feed: Feed<LiveMessage> }) {
  if (feed.items.length === 0) {
    return (
      <State icon="message" title={feed.isRunning ? 'Waiting for messages' : 'Not listening'}>
        Listen to a channel, or to a pattern such as <code>orders:*</code>.
      </State>
    );
  }
  return (
    <List label="Received messages">
      {feed.items.map(({ id, atMs, channel, message }) => (
        <li key={id}>
          <time>{clock(atMs)}</time>
          <code class="clip channel">
            <Text value={channel} />
          </code>
          <code class="grow">
            <Text value={message} />
          </code>
        </li>
      ))}
    </List>
  );
}

export function PubSub() {
  const feed = useFeed<LiveMessage>();
  const [text, setText] = useState('*');
  const listen = (pattern: string) => {
    setText(pattern);
    feed.start((signal) => stream('messages', { pattern }, signal));
  };
  const submit = (event: Event) => {
    event.preventDefault();
    if (feed.isRunning) feed.stop();
    else listen(text);
  };
  const controls = (
    <form class="row" onSubmit={submit}>
      <FeedStatus feed={feed} />
      <input
        class="input mono pattern"
        aria-label="Channel pattern"
        autocapitalize="off"
        required
        readOnly={feed.isRunning}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <Button icon={feed.isRunning ? 'pause' : 'play'}>{feed.isRunning ? 'Stop' : 'Listen'}</Button>
    </form>
  );
  return (
    <div class="columns">
      <Channels onPick={listen} />
      <Card title="Messages" aside={controls}>
        <FailureNotice failure={feed.failure} />
        <Messages feed={feed} />
      </Card>
    </div>
  );
}
