/** `npm start -- --console`: the demo runs until Ctrl-C, and the user injects the faults. */
import { Interrupted } from '../failure.ts';
import { printLine } from '../output.ts';
import { number } from '../result.ts';
import { reasonOf } from '../signals.ts';
import { openInBrowser } from './browser.ts';
import { LiveDemo, type LiveOptions } from './demo.ts';
import { servePage } from './server.ts';

/** Runs the demo with its console on `port` until `signal` aborts. Resolves to the exit code. */
export async function liveCommand(
  options: LiveOptions,
  port: number,
  opensBrowser: boolean,
  signal: AbortSignal,
): Promise<number> {
  await using demo = new LiveDemo(options, printLine, signal);
  await using page = await servePage(demo, port);
  printLine(`starting three peers, data in ${demo.dir}`);
  await demo.start();
  printLine(
    `The demo is running (Ctrl-C to stop). Open this page to kill, pause and restart peers:\n\n  ${page.url}\n`,
  );
  if (opensBrowser) await openInBrowser(page.url);
  const reason = await reasonOf(demo.signal);
  if (!(reason instanceof Interrupted)) throw reason;
  const { acknowledged } = demo.state();
  const { checked, lost, duplicated, stray, torn } = demo.findings();
  const found = `${number(checked)} checked, ${number(lost)} lost, ${number(duplicated)} duplicated`;
  const others = `${number(stray)} stray, ${number(torn)} torn`;
  printLine(`\n${number(acknowledged)} writes acknowledged, ${found}, ${others}`);
  if (options.keep) printLine(`data kept in ${demo.dir}`);
  return lost + duplicated + stray + torn === 0 ? 0 : 1;
}
