/** `holdfast status --watch`. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { createLogUpdate } from 'log-update';
import { type Answer, type ClusterPicture, pictureOf } from '../monitoring/status-picture.js';
import { Interrupted, onInterrupt } from './interrupt.js';
import { exitWhenStdoutCloses } from './output.js';

/** Dependencies of {@link watchStatus}. */
interface WatchDeps {
  /** Asks the peers. `earlier`: the last replies, with the addresses of the peers. */
  ask(earlier: readonly Answer[]): Promise<Answer[]>;
  /** Formats the status as text. If it is missing, each update is one line of JSON, so that other programs can read it. */
  render: ((picture: ClusterPicture) => string) | undefined;
  everyMs: number;
}

/** Shows the status until a signal ends the process. Terminals show it in place, other outputs receive each change. */
export async function watchStatus({ ask, render, everyMs }: WatchDeps): Promise<never> {
  const { stdout } = process;
  // The terminal of a container can have no size, and would show no line.
  const redraw =
    stdout.isTTY && stdout.rows > 0 && render !== undefined
      ? createLogUpdate(stdout, { showCursor: true })
      : undefined;
  onInterrupt((signal) => process.exit(new Interrupted(signal).exitCode));
  exitWhenStdoutCloses();
  let earlier: Answer[] = [];
  // Only replies contain names. So they are kept by address, for the time in which all peers are down.
  let names = new Map<string, string | undefined>();
  let shown = '';
  for (;;) {
    const answers = await ask(earlier);
    if (answers.some(({ status }) => status !== undefined)) earlier = answers;
    const picture = pictureOf(answers);
    for (const peer of picture.peers) peer.name ??= names.get(peer.address);
    names = new Map(picture.peers.map(({ address, name }) => [address, name]));
    const state = JSON.stringify(picture);
    const time = new Date().toISOString();
    const text = render === undefined ? JSON.stringify({ time, ...picture }) : `${time}\n${render(picture)}`;
    if (redraw !== undefined) redraw(text);
    else if (state !== shown && !stdout.write(`${text}\n`)) await once(stdout, 'drain');
    shown = state;
    await sleep(everyMs);
  }
}
