/** The `backup` option. */
import type { Duration } from '../base/option-checks.ts';

/**
 * Configures continuous backup of the cluster's snapshots and log. A cluster that starts without data restores itself
 * from this archive. See docs/operations/recovery.md.
 */
export interface BackupOptions {
  /**
   * The archive's location: `s3://bucket/prefix`, or an existing directory that all peers share. S3 requires the
   * `@aws-sdk/client-s3` package, and uses its default credential chain.
   */
  archive: string | URL;
  /** The URL of an S3 server other than Amazon's, such as R2 or SeaweedFS. Default: none. */
  endpoint?: string | undefined;
  /** The bucket's region. Default: the SDK's configuration, such as `AWS_REGION`. */
  region?: string | undefined;
  /** The time between log uploads. Losing all machines loses up to two intervals of writes (RPO). Default: 10 s. */
  intervalMs?: Duration;
  /** How far back point-in-time restore is possible. Default: what the store remembers, at first 7 days. */
  retentionMs?: Duration;
  /** Refuses to start a process without data if the archive is empty, which guards against a mistyped prefix. Default: false. */
  mustExist?: boolean;
  /**
   * Restores from the archive, but never writes to it and does not wait for its owner to stop. Useful for staging
   * systems. Default: false.
   */
  readOnly?: boolean;
}

/** The options that select a storage. They contain no credentials, which the SDK finds by itself. */
export interface StorageOptions {
  /** `s3://bucket/prefix`, or the absolute path of a directory. */
  readonly archive: string;
  /** The URL of a server other than Amazon's, such as R2 or SeaweedFS. */
  readonly endpoint?: string | undefined;
  readonly region?: string | undefined;
}

/** The `backup` option after validation, with defaults applied. */
export interface CheckedBackupOptions extends StorageOptions {
  readonly intervalMs: number;
  readonly retentionMs: number;
  readonly mustExist: boolean;
  readonly readOnly: boolean;
}

/** Returns the `holdfast backups` arguments that select this archive, for commands that an operator can paste. */
export function archiveArguments({ archive, endpoint, region }: StorageOptions): string {
  return [archive, endpoint && `--endpoint ${endpoint}`, region && `--region ${region}`]
    .filter(Boolean)
    .join(' ');
}
