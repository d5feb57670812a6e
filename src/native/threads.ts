/** Starts the worker threads of holdfast. `tools/lint/threads.grit` keeps other code from starting any. */
import { getDefaultResultOrder } from 'node:dns';
import { getDefaultAutoSelectFamily, getDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { nodeFlags, sharedNodeFlags } from '../base/node-flags.ts';

/**
 * The application's flags that also apply to our threads. Flags for the whole process, such as `--tls-cipher-list` and
 * `--use-openssl-ca`, apply anyway, and a thread would refuse to start with them.
 */
const INHERITED = [
  // A request from one of our threads must behave as it would on the application's thread.
  /^--(no-)?(tls-m(in|ax)-|tls-keylog|trace-tls|use-system-ca|use-env-proxy|max-http-header-size|insecure-http-parser)/,
  /^--(enable-source-maps|no-warnings|preserve-symlinks)/,
  // Without the hooks of Yarn Plug'n'Play, a thread could not load its own code.
  /^(-r|--require|--import|--(experimental-)?loader)[=\s].*\.pnp\.(cjs|loader\.mjs)"?$/,
];

/** Returns flags for this thread's socket defaults, which the application can also have changed with a function. */
function socketFlags(): string[] {
  return [
    `--dns-result-order=${getDefaultResultOrder()}`,
    `--${getDefaultAutoSelectFamily() ? '' : 'no-'}network-family-autoselection`,
    `--network-family-autoselection-attempt-timeout=${getDefaultAutoSelectFamilyAttemptTimeout()}`,
  ];
}

/**
 * Returns the options that keep the preloaded modules and most flags of the application out of a thread or a pool.
 * Otherwise a monitoring agent would start once more in each thread, and fail because its port is in use.
 */
export function withoutPreloads(): { execArgv: string[]; env: Record<string, string> } {
  const flags = nodeFlags().filter((flag) => INHERITED.some((pattern) => pattern.test(flag)));
  return {
    execArgv: [],
    env: { ...process.env, ...sharedNodeFlags(), NODE_OPTIONS: [...flags, ...socketFlags()].join(' ') },
  };
}

/** Starts a thread that runs the module at `url`, and no code of the application. */
export function startThread(url: URL, options: Omit<WorkerOptions, 'env' | 'execArgv'>): Worker {
  return new Worker(url, { ...options, ...withoutPreloads() });
}
