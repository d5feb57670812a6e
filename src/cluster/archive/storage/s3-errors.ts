/** Classifies SDK errors as transient or permanent, and provides the remedy for permanent ones. */

import { codeOf, isError, messageOf } from '../../../base/kinds.ts';
import { STRONG_KEY, weakKeyProblem } from '../../../net/key-strength.ts';

/** The properties that the SDK adds to an error if the server has replied. `name` is then the error code of S3. */
interface ServerError extends Error {
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly $response?: { readonly statusCode?: number; readonly headers?: Record<string, string> };
  /** The region of the bucket, if the request was signed for another one. */
  readonly Region?: string;
}

/** Error messages are truncated, because a proxy can reply with a whole web page. */
const REASON_LENGTH_MAX = 400;

const CREDENTIALS =
  'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give this process an AWS role or profile';
const ACCESS =
  'Check that the bucket exists, and allow the credentials s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject';
const REGION = 'Set the region option to the region of the bucket';
/** The remedy if the reply does not look like an S3 response. */
export const CHECK_ENDPOINT =
  'Check the bucket, the region, and that endpoint is the address of an S3 server';

/** Remedies by S3 error code. */
const REMEDIES: ReadonlyMap<string, string> = new Map([
  ['InvalidAccessKeyId', 'Correct the access key (AWS_ACCESS_KEY_ID), or the endpoint'],
  ['SignatureDoesNotMatch', 'Correct the secret key (AWS_SECRET_ACCESS_KEY)'],
  ['InvalidToken', 'Correct or remove the session token (AWS_SESSION_TOKEN)'],
  ['NoSuchBucket', 'Create the bucket, or correct its name'],
  ['PermanentRedirect', REGION],
  ['AuthorizationHeaderMalformed', REGION],
  ['IllegalLocationConstraintException', REGION],
  [
    'InvalidObjectState',
    'Restore the object, and keep lifecycle rules from moving the archive to cold storage',
  ],
  ['NotImplemented', 'Use a server that supports conditional writes (If-None-Match)'],
]);

/**
 * Error codes that are transient despite a 4xx status. Expired tokens are reloaded, and the SDK corrects clock skew from the
 * reply. Servers use different codes for a full bucket, but all contain "Quota".
 */
const PASSING =
  /^(ExpiredToken|TokenRefreshRequired|RequestTime|RequestExpired|SlowDown|Throttl|BadDigest|IncompleteBody)|Quota/;
/** Request timeout, conflict with a concurrent request, and too many requests. */
const PASSING_STATUSES = [408, 409, 429];

/** The SDK copies the XML elements of a reply into its error. Replaces nested ones, which would break the functions below. */
export function flattenFields(error: unknown): void {
  if (!isError(error)) return;
  for (const field of ['name', 'message', 'code'])
    if (field in error && typeof Reflect.get(error, field) !== 'string')
      Reflect.set(error, field, 'malformed');
}

/** Returns the HTTP status, or undefined if no server has replied. */
export function statusOf(error: unknown): number | undefined {
  if (!isError(error)) return undefined;
  const { $metadata, $response } = error as ServerError;
  return $metadata?.httpStatusCode ?? $response?.statusCode;
}

/** Whether the object is missing. Status 404 is not enough: a missing bucket or a misrouted proxy returns it too. */
export function isMissingObject(error: unknown): boolean {
  return isError(error) && error.name === 'NoSuchKey';
}

export function isMissingBucket(error: unknown): boolean {
  return isError(error) && error.name === 'NoSuchBucket';
}

/** Whether the server may accept the request with newer credentials. */
export function rejectsCredentials(error: unknown): boolean {
  return [401, 403].includes(statusOf(error) ?? 0) || (isError(error) && error.name.includes('Token'));
}

/** Returns the region of the bucket, if the server has named it while it refused a request. */
export function regionOf(error: unknown): string | undefined {
  if (![301, 307, 400].includes(statusOf(error) ?? 0)) return undefined;
  const { $response, Region } = error as ServerError;
  return $response?.headers?.['x-amz-bucket-region'] ?? Region;
}

/** Returns one line that describes the error. `redact` removes the credentials, which some servers quote. */
export function reasonOf(error: unknown, redact: (text: string) => string): string {
  // If each address of a host refuses the connection, Node.js reports an `AggregateError` without a message.
  const [line = ''] = redact(messageOf(error) || (codeOf(error) ?? '')).split('\n');
  const text = line.slice(0, REASON_LENGTH_MAX).replace(/\.$/, '');
  const status = statusOf(error);
  return status === undefined || !isError(error) ? text : `${error.name} (HTTP ${status}): ${text}`;
}

/**
 * Returns what an operator has to do, or undefined if the error is transient.
 *
 * @param hadCredentials - Whether the SDK has found credentials before. It throws the same error for an outage of the
 *   credential source, such as the EC2 metadata service, as for having no credentials at all.
 */
export function remedyOf(error: unknown, hadCredentials: boolean): string | undefined {
  if (!isError(error)) return undefined;
  if (error.name === 'CredentialsProviderError') return hadCredentials ? undefined : CREDENTIALS;
  const status = statusOf(error);
  if (status === undefined) return remedyWithoutReply(error);
  const remedy = REMEDIES.get(error.name);
  if (remedy !== undefined) return remedy;
  // An error with a 2xx status means that the connection broke while the body was being read.
  if (status < 300 || status >= 500 || PASSING_STATUSES.includes(status) || PASSING.test(error.name))
    return undefined;
  return status === 401 || status === 403 ? ACCESS : CHECK_ENDPOINT;
}

function remedyWithoutReply(error: Error): string | undefined {
  const code = codeOf(error) ?? '';
  if (weakKeyProblem(error) !== undefined)
    return `Give the server's certificate and its authorities ${STRONG_KEY}`;
  if (/CERT|UNABLE_TO_VERIFY/.test(code))
    return "Correct the server's certificate, or name its CA file in NODE_EXTRA_CA_CERTS";
  if (code === 'ERR_INVALID_CHAR')
    return 'Remove the line break or other control character from the credentials';
  if (/wrong version number|packet length too long/.test(error.message))
    return 'The server does not use TLS, so its endpoint starts with http://';
  return /^Region not accepted/.test(error.message) ? REGION : undefined;
}
