/** The questions about the console and `holdfast dev`. */
import { spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Redis } from 'ioredis';
import type { Client } from '../../../test/console/support.ts';
import { kill } from '../../../test/support/program.ts';
import { Script } from '../../../test/support/script.ts';
import { expectEqual } from '../../applications/application.ts';
import { compiled } from '../../harness/compile.ts';
import { holdfastVersion } from '../../harness/machine.ts';
import type { Context, Question } from '../../harness/question.ts';
import type { System } from '../../harness/result.ts';
import { bars, cost } from '../cluster/figures.ts';
import { counted, fits } from '../process/measuring.ts';
import type { ApplicationFunctions } from './application.ts';
import { LARGE_KEYS, type Sizes } from './data.ts';

const CLI = fileURLToPath(new URL('../../../dist/cli/main.js', import.meta.url));
const LARGE = { keys: 1_000_000, valueBytes: 100e6 };
const PLANS = {
  tiny: { keys: 2_000, valueBytes: 1e6, samples: 1 },
  quick: { ...LARGE, samples: 1 },
  default: { ...LARGE, samples: 3 },
  full: { ...LARGE, samples: 10 },
};
const IDLE_MS = 500;

const APPLICATION: System = {
  name: 'holdfast, with a console',
  version: holdfastVersion(),
  setup: 'open() without peers or a log, and serveConsole()',
  acknowledged: "in one process's memory",
};
const DEV: System = {
  name: 'holdfast dev',
  version: holdfastVersion(),
  setup: 'started with node, without npx',
  acknowledged: 'in a log, synced within a second',
};

/** Returns the console actions to measure, keyed by label. Each action throws if its result is wrong. */
function actionsOf(page: Client, { keys, valueBytes }: Sizes): Record<string, () => Promise<void>> {
  const openFolder = async (prefix: string, expected: number) => {
    const folder = await page.folder({ prefix });
    expectEqual(`the number of keys under "${prefix}"`, folder.count, expected);
  };
  const openValue = async (type: keyof typeof LARGE_KEYS) => {
    const request = { db: 0, key: LARGE_KEYS[type] };
    const [details, first] = await Promise.all([page.call('key', request), page.call('value', request)]);
    expectEqual('the type of the value', details.type, type);
    expectEqual('whether the value has another page', first.next !== undefined, true);
  };
  const inFolder = keys / 2;
  return {
    [`tree of ${counted(keys)} keys`]: () => openFolder('', keys + Object.keys(LARGE_KEYS).length),
    [`folder of ${counted(inFolder)} keys`]: () => openFolder('session:', inFolder),
    [`folder of ${counted(inFolder)} folders`]: () => openFolder('user:', inFolder),
    [`string of ${valueBytes / 1e6} MB`]: () => openValue('string'),
    [`hash of ${valueBytes / 1e6} MB`]: () => openValue('hash'),
  };
}

async function measureKeys(context: Context, application: Script<ApplicationFunctions>): Promise<void> {
  const plan = PLANS[context.size];
  const addTime = bars(context, {
    id: 'time',
    title: 'Time to first page',
    quantity: cost('time', 'ms'),
  });
  const addDelay = bars(context, {
    id: 'delay',
    title: 'Longest event-loop stall in the application',
    note: 'Stalls are detected with a 1 ms timer, which sets the floor for these values.',
    quantity: cost('longest stall', 'ms'),
  });
  // Import lazily: every question's process loads this file, but only this question needs the package.
  const { Client } = await import('../../../test/console/support.ts');
  context.progress('filling the store');
  const page = new Client(await application.call('open', plan));
  // Each open page receives the state of the store. This stream fails when the application is stopped.
  page.cluster(() => false).catch(() => {});
  const actions = actionsOf(page, plan);
  for (let sample = 0; sample < plan.samples; sample++) {
    await application.call('watch');
    await sleep(IDLE_MS);
    addDelay(APPLICATION, 'an idle page', await application.call('longestDelay'));
    for (const [name, action] of Object.entries(actions)) {
      context.progress(name, sample / plan.samples);
      await application.call('watch');
      const startMs = performance.now();
      await action();
      addTime(APPLICATION, name, performance.now() - startMs);
      addDelay(APPLICATION, name, await application.call('longestDelay'));
    }
  }
}

const keys: Question = {
  id: 'console-keys',
  title: 'Can I browse a large store without slowing down my application?',
  method:
    'The application stores many small strings, one large string and one large hash. Another process sends the same ' +
    'requests as the console UI and verifies the replies. Browser time is not included. The first sample is cold.',
  seconds: { default: 15, full: 30 },
  async run(context) {
    if (!fits(context, PLANS[context.size].keys)) return;
    const program = await compiled(new URL('./application.ts', import.meta.url), context.scratch);
    const application = new Script<ApplicationFunctions>(program, { nodeOptions: ['--expose-gc'] });
    await context.attempt(APPLICATION.name, () => measureKeys(context, application));
    await application.stop();
  },
};

/**
 * Times `holdfast dev` until it acknowledges a write and serves its page. `start` counts launches in `dir`.
 */
async function measureDev(dir: string, start: number): Promise<number> {
  const startMs = performance.now();
  const flags = ['dev', '--resp-port', '0', '--console', '0', '--dir', dir];
  const dev = spawn(process.execPath, [CLI, ...flags], { stdio: ['ignore', 'pipe', 'inherit'] });
  try {
    const urls: string[] = [];
    for await (const line of createInterface({ input: dev.stdout })) {
      if (urls.push(...(/\w+:\/\/\S+/.exec(line) ?? [])) === 2) break;
    }
    const [redisUrl, pageUrl] = urls;
    if (redisUrl === undefined || pageUrl === undefined)
      throw new Error('holdfast dev exited before printing its addresses');
    const redis = new Redis(redisUrl);
    const [starts, page] = await Promise.all([redis.incr('starts'), fetch(pageUrl)]).finally(() =>
      redis.disconnect(),
    );
    expectEqual('the number of starts', starts, start);
    expectEqual('the HTTP status of the page', page.status, 200);
    return performance.now() - startMs;
  } finally {
    await kill(dev);
  }
}

const dev: Question = {
  id: 'console-dev',
  title: 'How long does holdfast dev take to start?',
  method:
    'Startup is timed from process launch until a Redis client has written a key and the console page has loaded. The ' +
    'process is then killed with SIGKILL and restarted on the same data.',
  seconds: { default: 4, full: 12 },
  async run(context) {
    const add = bars(context, {
      id: 'time',
      title: 'Startup time for holdfast dev',
      quantity: cost('time', 'ms'),
    });
    await context.attempt(DEV.name, async () => {
      for (let sample = 0; sample < PLANS[context.size].samples; sample++) {
        const dir = mkdtempSync(join(context.scratch, 'dev-'));
        add(DEV, 'first start', await measureDev(dir, 1));
        add(DEV, 'after a kill', await measureDev(dir, 2));
      }
    });
  },
};

/** In the order of the report. */
export const consoleQuestions: readonly Question[] = [keys, dev];
