/** Parses `backup.archive`. The options table imports this file, so it must load neither the addon nor the SDK. */
import { resolve } from 'node:path';
import { unescape as unescapeUrl } from 'node:querystring';
import { fileURLToPath } from 'node:url';
import { withoutCredentials } from '../base/errors.ts';

/** A scheme has at least two letters, so that a Windows drive letter counts as a path. */
const SCHEME = /^([a-z][a-z\d+.-]+):/i;
/** `URL` is not used, because it would percent-encode the prefix. The tools of AWS take a prefix literally. */
const S3 = /^s3:\/\/([\w.-]+)(?:\/([^?#]*))?$/i;

/** The parts of an `s3://` location. */
export interface BucketLocation {
  readonly bucket: string;
  /** Empty, or ends with `/`. */
  readonly prefix: string;
}

/**
 * Returns `s3://bucket/prefix` without a trailing slash, or the absolute path of a directory.
 *
 * @throws TypeError for anything else. A mistyped URL such as `s3:/bucket` is never taken for a relative path.
 */
export function parseLocation(archive: string | URL): string {
  const text = typeof archive === 'string' ? archive : archive.href;
  const scheme = SCHEME.exec(text.trim())?.[1]?.toLowerCase();
  if (scheme === undefined && text.trim() !== '' && !text.includes('\0')) return resolve(text);
  if (scheme === 'file' && URL.parse(text)?.host === '') return resolve(fileURLToPath(text));
  // A `URL` has percent-encoded its path, but must name the same archive as the string that it was made from.
  const location = bucketOf(typeof archive === 'string' ? archive : unescapeUrl(text));
  if (location !== undefined) return `s3://${location.bucket}/${location.prefix}`.slice(0, -1);
  const shown = JSON.stringify(withoutCredentials(text).replace(/\?.*/s, '?...'));
  throw new TypeError(
    `the location of an archive must be s3://bucket/prefix or a directory, not ${shown}. ` +
      'For a server other than Amazon S3, set endpoint. Credentials belong in the environment',
  );
}

/** Parses an `s3://` location. Returns undefined if `archive` is not a valid one. */
export function bucketOf(archive: string): BucketLocation | undefined {
  const [, bucket, path = ''] = S3.exec(archive) ?? [];
  const trimmed = path.replace(/\/+$/, '');
  const parts = trimmed === '' ? [] : trimmed.split('/');
  // Some servers and proxies normalize these segments, so listed names would differ from the stored names.
  if (bucket === undefined || parts.some((part) => ['', '.', '..'].includes(part))) return undefined;
  return { bucket, prefix: parts.map((part) => `${part}/`).join('') };
}
