/**
 * The permission model of Node.js (`--permission`). It covers neither native code nor our threads, which need `fsync`. So
 * the caller's thread checks here what it is about to ask of them.
 */
import { resolve } from 'node:path';
import { HoldfastError } from './errors.ts';
import { nodeFlags } from './node-flags.ts';

/** With this flag, Node.js reports what it would deny, but allows it. */
function isAudit(): boolean {
  return nodeFlags().includes('--permission-audit');
}

function isDenied(scope: string, path?: string): boolean {
  return process.permission?.has(scope, path) === false && !isAudit();
}

/** Throws `NOT_SUPPORTED` if the application may not use sockets or threads. `feature` is what needs them. */
export function checkPermission(scope: 'net' | 'worker', feature: string): void {
  if (!isDenied(scope)) return;
  const text = `the permission model of Node.js denies ${feature}; start Node.js with --allow-${scope}`;
  throw new HoldfastError('NOT_SUPPORTED', text);
}

/** Throws `NOT_SUPPORTED` under the permission model, because no flag allows the `fsync` that `dir` needs. */
export function checkSyncPermission(): void {
  if (process.permission === undefined || isAudit()) return;
  const text =
    'the permission model of Node.js disables fsync, which dir needs; start Node.js without --permission';
  throw new HoldfastError('NOT_SUPPORTED', text);
}

/** Throws `IO` if the application may not read or write `path`. */
export function checkPathPermission(access: 'read' | 'write', path: string): void {
  if (!isDenied(`fs.${access}`, resolve(path))) return;
  const text = `the permission model of Node.js denies access; add the path to --allow-fs-${access}`;
  throw new HoldfastError('IO', `cannot ${access} ${path}: ${text}`);
}
