/** `holdfast status --watch`. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { createLogUpdate } from 'log-update';
import { type Answer, type ClusterPicture, pictureOf } from '../monitoring/status-picture.js';
import { Interrupted, onInterrupt } from './common/interrupt.js';
import { exitWhenStdoutCloses } from './common/output.js';

/** Dependencies of {@link watchStatus}. */
interface WatchDeps {
  /** Asks the peers. `earlier`: the last replies, with the addresses of the peers. */
  ask(earlier: readonly Answer[]): Promise<Answer[]>;
  /** Formats the status as text. If it is missing, each update is one line of JSON, so that other programs can read it. */
  render: ((picture: ClusterPicture) => string) | undefined;
  everyMs: number;
}

/**
 * Returns a function like `pictureOf` that remembers who was at each address, because only replies contain names.
 *
 * The user can give `localhost:7600` for a peer that announces `10.0.0.1:7600`. When that peer is down, the command tries both
 * addresses. Only the announced one keeps its row, so that one stopped peer does not look like two.
 */
function rememberingPeers(): (answers: readonly Answer[]) => ClusterPicture {
  const names = new Map<string, string>();
  const announced = new Map<string, string | undefined>();
  return (answers) => {
    for (const { address, status } of answers) {
      if (status === undefined) continue;
      for (const peer of status.peers) names.set(peer.address, peer.name);
      names.set(address, status.name);
      announced.set(address, status.address === address ? undefined : status.address);
    }
    const isRepeated = ({ address, status }: Answer) =>
      status === undefined && answers.some((other) => other.address === announced.get(address));
    const picture = pictureOf(answers.filter((answer) => !isRepeated(answer)));
    for (const peer of picture.peers) peer.name ??= names.get(peer.address);
    return picture;
  };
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
  const pictureWithNames = rememberingPeers();
  let shown = '';
  for (;;) {
    const answers = await ask(earlier);
    if (answers.some(({ status }) => status !== undefined)) earlier = answers;
    const picture = pictureWithNames(answers);
    // The age of the archive differs in each reply, so a log would otherwise receive every repetition.
    const state = JSON.stringify(picture, (name, value) => (name === 'ageMs' ? value !== undefined : value));
    const time = new Date().toISOString();
    const text = render === undefined ? JSON.stringify({ time, ...picture }) : `${time}\n${render(picture)}`;
    if (redraw !== undefined) redraw(text);
    else if (state !== shown && !stdout.write(`${text}\n`)) await once(stdout, 'drain');
    shown = state;
    await sleep(everyMs);
  }
}
