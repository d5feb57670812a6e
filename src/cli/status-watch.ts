import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { createLogUpdate } from 'log-update';
import { printableJson } from '../base/printable.ts';
import { exitCodeAfter, onInterrupt } from './common/interrupt.ts';
import { exitWhenStdoutCloses } from './common/output.ts';
import { type Reply, render, reportOf } from './status.ts';

/** Asks the peers. `earlier`: the last replies, with the addresses of the peers. */
type Ask = (earlier: readonly Reply[]) => Promise<Reply[]>;

/**
 * `holdfast status --watch`: shows the status until a signal ends the process. Terminals show it in place, other outputs
 * receive each change. With `isJson`, each update is one line of JSON, so that other programs can read it.
 */
export async function watchStatus(ask: Ask, everyMs: number, isJson = false): Promise<never> {
  const { stdout } = process;
  // The terminal of a container can have no size, and would show no line.
  const redraw =
    stdout.isTTY && stdout.rows > 0 && !isJson ? createLogUpdate(stdout, { showCursor: true }) : undefined;
  onInterrupt((signal) => process.exit(exitCodeAfter(signal)));
  exitWhenStdoutCloses();
  let earlier: Reply[] = [];
  // The user can give `localhost:7600` for a peer that announces `10.0.0.1:7600`. When that peer is down, the command tries
  // both addresses. Only the announced one keeps its row, so that one stopped peer does not look like two.
  const announced = new Map<string, string>();
  let shown = '';
  for (;;) {
    const replies = await ask(earlier);
    if (replies.some(({ status }) => status !== undefined)) earlier = replies;
    for (const { address, status } of replies)
      if (status !== undefined && status.address !== address) announced.set(address, status.address);
    const isRepeated = ({ address, status }: Reply) =>
      status === undefined && replies.some((other) => other.address === announced.get(address));
    const report = reportOf(
      replies.filter((reply) => !isRepeated(reply)),
      earlier,
    );
    const time = new Date().toISOString();
    const tables = render(report);
    const text = isJson ? printableJson({ time, ...report }) : `${time}\n${tables}`;
    // The backup lag differs in each reply, so a log would otherwise receive every repetition.
    const state = tables.replaceAll(/; lag \S+ s$/gm, '');
    if (redraw !== undefined) redraw(text);
    else if (state !== shown && !stdout.write(`${text}\n`)) await once(stdout, 'drain');
    shown = state;
    await sleep(everyMs);
  }
}
