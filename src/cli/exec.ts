/** `holdfast exec`: runs a command with a store in memory, which it finds through the variables for Redis. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { codeOf, messageOf } from '../kinds.js';
import { formatAddress } from '../net/address.js';
import { type Flag, optionsOf } from '../options/flags.js';
import type { RespAddress } from '../resp/server/endpoint.js';
import { open } from '../store.js';
import { asUsage, describeFailure, EXIT } from './failure.js';
import { GroupSignals } from './group-signals.js';
import { type EndSignal, exitCodeAfter, Interrupted, onInterrupt } from './interrupt.js';
import { warn } from './output.js';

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
  const opening = new AbortController();
  let onSignal = (signal: EndSignal): void => opening.abort(new Interrupted(signal));
  const listening = onInterrupt((signal) => onSignal(signal));
  try {
    await using store = await asUsage(() => open({ ...options, resp: { port: 0, ...options.resp }, on }));
    opening.signal.throwIfAborted();
    await using group = new GroupSignals();
    const [program = '', ...args] = command;
    const env = { ...process.env, ...variablesOf(store.respAddress as RespAddress) };
    // The command stays in this process group, so that it can use the terminal, and Ctrl-Z stops both processes.
    const child = spawn(program, args, { env, stdio: 'inherit' });
    // The store stays open after a signal, because the command may need it for its own shutdown.
    onSignal = async (signal) => {
      if (!(await group.hasReceived(signal))) child.kill(signal);
    };
    return await exitCodeOfChild(child, program);
  } finally {
    listening.stop();
  }
}

function variablesOf(address: RespAddress): Record<string, string> {
  return {
    REDIS_URL: `redis://${formatAddress(address)}`,
    REDIS_HOST: address.host,
    REDIS_PORT: String(address.port),
  };
}

/** Waits for the end of `child`, and returns the exit code that a shell would report. */
async function exitCodeOfChild(child: ChildProcess, program: string): Promise<number> {
  try {
    const [exitCode, signal] = await once(child, 'exit');
    return exitCode ?? exitCodeAfter(signal);
  } catch (error) {
    const isMissing = codeOf(error) === 'ENOENT';
    warn(`IO: ${program} cannot be started: ${isMissing ? 'no such command' : messageOf(error)}`);
    return isMissing ? EXIT.noCommand : EXIT.notExecutable;
  }
}
