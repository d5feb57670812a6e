/** `holdfast exec`: runs a command with a store in memory, which it finds through the variables for Redis. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { attempt, rethrowBug } from '../base/bugs.ts';
import { codeOf, messageOf } from '../base/kinds.ts';
import { formatAddress } from '../net/address.ts';
import { type Flag, optionsOf } from '../options/flags.ts';
import type { RespAddress } from '../options/resp.ts';
import { canSendSignals, END_SIGNALS, SHELL_EXAMPLE, spawnCommand } from '../platform/processes.ts';
import { open } from '../store/open/open.ts';
import { asUsage, describeFailure, EXIT } from './common/failure.ts';
import { exitCodeAfter } from './common/interrupt.ts';
import { warn } from './common/output.ts';
import { GroupSignals } from './group-signals.ts';

/** Each of these would otherwise end this process, and leave the command without its store. nodemon sends SIGUSR2. */
const PASSED_SIGNALS = [...END_SIGNALS, 'SIGQUIT', 'SIGUSR2'] as const;

/**
 * Runs `command`, which is a program and its arguments, and closes the store when it has ended. `values` are the flags
 * that set options of `open()`. Resolves to the exit code of the command.
 */
export async function execCommand(
  command: readonly string[],
  values: ReadonlyMap<Flag, unknown>,
): Promise<number> {
  const options = optionsOf(values);
  const on = { fault: (error: Error) => void process.stderr.write(`${describeFailure(error, false)}\n`) };
  await using store = await asUsage(() => open({ ...options, resp: { port: 0, ...options.resp }, on }));
  await using group = new GroupSignals();
  // The store stays open after a signal, because the command may need it for its own shutdown. `onInterrupt` would drop a
  // SIGTERM that closely follows a SIGINT, and the command may ignore the first.
  const passOn = async (signal: NodeJS.Signals): Promise<void> => {
    if (!canSendSignals) return;
    if (leadsGroup(child) || !(await group.hasReceived(signal))) child.kill(signal);
  };
  for (const signal of PASSED_SIGNALS) process.on(signal, passOn);
  const [program = '', ...args] = command;
  // The command stays in this process group, so that it can use the terminal, and Ctrl-Z stops both processes.
  const child = spawnCommand(program, args, {
    env: environmentOf(store.respAddress as RespAddress),
    stdio: 'inherit',
  });
  try {
    return await exitCodeOfChild(child, program);
  } finally {
    for (const signal of PASSED_SIGNALS) process.off(signal, passOn);
  }
}

/** Inherited credentials belong to another server. The store has no password, and would refuse them. */
function environmentOf(address: RespAddress): NodeJS.ProcessEnv {
  return {
    ...process.env,
    REDIS_URL: `redis://${formatAddress(address)}`,
    REDIS_HOST: address.host,
    REDIS_PORT: String(address.port),
    // A set-up file of `holdfast/testing` would hide this store from its process, so it refuses to run.
    HOLDFAST_EXEC: '1',
    REDIS_USERNAME: undefined,
    REDIS_PASSWORD: undefined,
  };
}

/** Whether `child` has made a process group of its own, as `timeout` does. Signals for this group then miss it. */
function leadsGroup({ pid }: ChildProcess): boolean {
  return pid !== undefined && attempt(() => process.kill(-pid, 0)) === true;
}

/** Waits for the end of `child`, and returns the exit code that a shell would report. */
async function exitCodeOfChild(child: ChildProcess, program: string): Promise<number> {
  try {
    const [exitCode, signal] = await once(child, 'exit');
    return exitCode ?? exitCodeAfter(signal);
  } catch (error) {
    rethrowBug(error);
    const isMissing = codeOf(error) === 'ENOENT';
    const advice = /[\s=]/.test(program)
      ? `; no shell interprets it, so write: holdfast exec -- ${SHELL_EXAMPLE}`
      : '';
    warn(`IO: ${program} cannot be started: ${isMissing ? `no such command${advice}` : messageOf(error)}`);
    return isMissing ? EXIT.noCommand : EXIT.notExecutable;
  }
}
