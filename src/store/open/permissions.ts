import { join } from 'node:path';
import { checkPathPermission, checkPermission, checkSyncPermission } from '../../base/permissions.ts';
import { bucketOf } from '../../options/archive-location.ts';
import type { CheckedOptions } from '../../options/open.ts';

/** Throws if the store's threads would do what the permission model of Node.js denies to the application. */
export function checkPermissions({ replicated, dir, resp, backup }: CheckedOptions): void {
  if (!replicated && resp === undefined) return;
  if (dir !== undefined) checkSyncPermission();
  checkPermission('worker', 'the threads of a store with peers, backup or resp');
  checkPermission('net', 'the sockets of a store with peers, backup or resp');
  if (resp?.path !== undefined) checkPathPermission('write', resp.path);
  if (backup === undefined || bucketOf(backup.archive) !== undefined) return;
  const objects = join(backup.archive, '*');
  checkPathPermission('read', objects);
  if (!backup.readOnly) checkPathPermission('write', objects);
}
