/** Finds the start and the end of the test files in each test runner. */
import { AsyncResource } from 'node:async_hooks';
import { realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { testGlobal } from '../../base/test-global.ts';
import { clearInterval, clearTimeout, nextTick, setInterval, setTimeout } from '../../base/timers.ts';
import { wakeUpSocket } from '../../native/wake-up-socket.ts';
import { network } from '../network/redirect.ts';
import { storeRoutes } from '../server/test-redis.ts';
import { beginTestFile, endTestFile, presentStates, type States, wrongRunner } from './current.ts';

/** Jest ends a worker by force if it does not exit within 500 ms. */
const TEARDOWN_POLL_MS = 50;
/** The time that hooks of the user have after the last test, before waiting clients no longer keep the process alive. */
const EXIT_DELAY_MS = 250;

/** The part of the object `jest` that is needed here. Versions before 29.5 lack the method. */
interface Jest {
  isEnvironmentTornDown?(): boolean;
}

/** Prepares a test file of Jest. */
export function setUpJest(jest: Jest | undefined): void {
  if (jest === undefined) throw wrongRunner('jest');
  followJest(jest);
  beginTestFile();
}

/** The test files of Jest that have not ended yet, by their global objects. */
const jestFiles = new Map<object, Jest>();
let teardownPoll: NodeJS.Timeout | undefined;

/**
 * Closes the stores of the running test file after its end. They do not close in `afterAll`, because Jest runs these hooks
 * in the order of their definition. A hook of the test file that closes its client would come too late.
 */
export function followJest(jest: Jest | undefined): void {
  if (jest?.isEnvironmentTornDown === undefined) return;
  preventExit();
  jestFiles.set(testGlobal(), jest);
  teardownPoll ??= setInterval(endFinishedFiles, TEARDOWN_POLL_MS).unref();
  // The next file may connect before the next poll.
  network().beforeRouting = endFinishedFiles;
}

function endFinishedFiles(): void {
  for (const [global, jest] of jestFiles) {
    if (!jest.isEnvironmentTornDown?.()) continue;
    jestFiles.delete(global);
    endTestFile(global);
  }
  if (jestFiles.size > 0 || teardownPoll === undefined) return;
  clearInterval(teardownPoll);
  teardownPoll = undefined;
  allowExitNow();
}

let exitTimer: NodeJS.Timeout | undefined;

/**
 * Lets the process end although a client is still subscribed or blocked. Closing the store would not be safe:
 * further hooks can follow, and even further tests after an `await` at the top level of a file.
 */
function allowExit(): void {
  clearTimeout(exitTimer);
  exitTimer = setTimeout(allowExitNow, EXIT_DELAY_MS).unref();
}

function allowExitNow(): void {
  for (const route of storeRoutes()) route.endFaults();
  wakeUpSocket.setKeepsAlive(false);
}

function preventExit(): void {
  clearTimeout(exitTimer);
  wakeUpSocket.setKeepsAlive(true);
}

/** The part of the class `Runner` of Mocha that is needed here. */
interface MochaRunner {
  on(event: string, listener: (subject: { readonly file?: string; readonly root?: boolean }) => void): void;
  run(...args: unknown[]): unknown;
}

/** Returns the prototype of the class `Runner` if Mocha is the program of this process. */
function mochaRunner(): MochaRunner | undefined {
  const [, program = ''] = process.argv;
  if (!/[\\/]_?mocha(\.js)?$|[\\/]mocha[\\/]lib[\\/]/.test(program)) return undefined;
  return createRequire(realpathSync(program))('mocha').Runner.prototype;
}

/**
 * Mocha runs all files in one process, and only a module of `--require` can have hooks. These would also come after the
 * `before` hooks of a file, and so remove the keys that they have written. The events of the runner come before them.
 */
function followMocha(prototype: MochaRunner): void {
  const { run } = prototype;
  let afterGlobalSetUp: States | undefined;
  prototype.run = function (...args) {
    // With `--watch` and in a worker of `--parallel`, one process has several runs. Each repeats the root hooks.
    if (afterGlobalSetUp === undefined) afterGlobalSetUp = presentStates();
    else beginTestFile(afterGlobalSetUp);
    let current: string | undefined;
    let afterRootHooks: States | undefined;
    const enter: Parameters<MochaRunner['on']>[1] = ({ file, root }) => {
      if (!file || root || file === current) return;
      current = file;
      // Root hooks run once for all files, so each file must begin with the keys that they have written.
      if (afterRootHooks === undefined) afterRootHooks = presentStates();
      else beginTestFile(afterRootHooks);
    };
    preventExit();
    this.on('suite', enter);
    this.on('test', enter);
    this.on('end', allowExit);
    return run.apply(this, args);
  };
}

/**
 * `node:test` runs each file in a process of its own, so only the end matters. Adding a hook starts a test report, which
 * must not happen in other processes that inherit `--import`. So this function waits for a connection in a process that
 * has loaded `node:test`.
 */
function followNodeTest(): void {
  // A hook belongs to the test in which it is added, so the bound function leaves that test.
  const addHooks = AsyncResource.bind(() => {
    const { moduleLoadList = [] } = process as { moduleLoadList?: string[] };
    if (network().onDial === undefined || !moduleLoadList.includes('NativeModule test')) return;
    network().onDial = undefined;
    const { after, afterEach, beforeEach } = process.getBuiltinModule('node:test');
    let hasEnded = false;
    after(() => {
      hasEnded = true;
      allowExit();
    });
    // `after` runs only once, even if the file adds further tests later.
    beforeEach(preventExit);
    afterEach(() => hasEnded && allowExit());
  });
  // In CommonJS, the application can connect before the test file requires `node:test`.
  network().onDial = () => nextTick(addHooks);
}

/** Prepares a process of Mocha, of `node:test` or of any other program. */
export function setUpProcess(): void {
  if (testGlobal() !== globalThis) throw wrongRunner('register');
  beginTestFile();
  const mocha = mochaRunner();
  if (mocha === undefined) followNodeTest();
  else followMocha(mocha);
}
