/** Starts the worker threads of holdfast. `test/repo/tidy.test.ts` keeps other code from starting any. */
import { Worker, type WorkerOptions } from 'node:worker_threads';

/** One flag in `NODE_OPTIONS`, with its value. Double quotes protect spaces. */
const FLAG = /(?:"(?:\\.|[^"\\])*"|\S|\s+(?=[^\s-]))+/g;
/**
 * The flags in `NODE_OPTIONS` that also apply to our threads: those for connections, for diagnostics, and for finding
 * modules. The last are the hooks of Yarn Plug'n'Play, without which a thread could not load its own code.
 */
const INHERITED =
  /^--(tls-m(in|ax)-|dns-result-order|(no-)?network-family-|enable-source-maps|no-warnings|preserve-symlinks)|\.pnp\.(cjs|loader\.mjs)"?$/;

/**
 * Returns the options that keep the flags and preloaded modules of the application out of a thread, a pool or a child process.
 * Otherwise a monitoring agent would start once more in each of them, and fail because its port is in use.
 */
export function withoutPreloads(): { execArgv: string[]; env: Record<string, string> } {
  const flags = process.env.NODE_OPTIONS?.match(FLAG)?.filter((flag) => INHERITED.test(flag)) ?? [];
  return { execArgv: [], env: { ...process.env, NODE_OPTIONS: flags.join(' ') } };
}

/** Starts a thread that runs the module at `url`, and no code of the application. */
export function startThread(url: URL, options: Omit<WorkerOptions, 'env' | 'execArgv'>): Worker {
  return new Worker(url, { ...options, ...withoutPreloads() });
}
