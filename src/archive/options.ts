/** The option `backup`, and what a store reports about it. */
import type { Duration } from '../option-checks.js';
import type { StorageOptions } from './storage/storage.js';

/**
 * Where and how the cluster sends its snapshots and its log all the time. A cluster that starts without data restores
 * itself from there. See docs/operations/recovery.md.
 */
export interface BackupOptions {
  /**
   * The archive: `s3://bucket/prefix`, or an existing directory that all peers share. S3 needs the package
   * `@aws-sdk/client-s3`, which finds the credentials as it does for any other program.
   */
  to: string | URL;
  /** The URL of an S3 server other than Amazon's, such as R2 or SeaweedFS. Default: none. */
  endpoint?: string | undefined;
  /** The region of the bucket. Default: that of the SDK, as in `AWS_REGION`. */
  region?: string | undefined;
  /** The time between two uploads of the log. If all machines are lost, so are the writes of up to two intervals. Default: 10 s. */
  intervalMs?: Duration;
  /** How far back each moment can be restored. Default: 7 days. */
  retentionMs?: Duration;
  /** Refuses to start from an empty archive, which is what a mistyped prefix looks like. Default: false. */
  mustExist?: boolean;
  /** Starts from the archive, but never writes to it and does not wait for its owner, as a staging system needs it. Default: false. */
  readOnly?: boolean;
}

/** The option `backup` with its defaults. */
export interface CheckedBackupOptions extends StorageOptions {
  readonly intervalMs: number;
  readonly retentionMs: number;
  readonly mustExist: boolean;
  readonly readOnly: boolean;
}

/** Returns the arguments with which `holdfast backups` finds an archive, for a command that an operator can paste. */
export function archiveArguments({ to, endpoint, region }: StorageOptions): string {
  return [to, endpoint && `--endpoint ${endpoint}`, region && `--region ${region}`].filter(Boolean).join(' ');
}
