/** An archive in an S3 bucket, on Amazon or on a compatible server. */
import { createHash, getFips } from 'node:crypto';
import http from 'node:http';
import https from 'node:https';
import type { Readable } from 'node:stream';
import type * as Sdk from '@aws-sdk/client-s3';
import { tagged } from '../../../base/error-tags.ts';
import { HoldfastError, REDACTED } from '../../../base/errors.ts';
import { messageOf } from '../../../base/kinds.ts';
import { shortageOf } from '../../../base/shortage.ts';
import { deferred, within } from '../../../base/wait.ts';
import type { BucketLocation } from '../../../options/archive-location.ts';
import type { StorageOptions } from '../../../options/backup.ts';
import { type Call, Calls } from './calls.ts';
import { Listing } from './listing.ts';
import {
  CHECK_ENDPOINT,
  flattenFields,
  isMissingBucket,
  isMissingObject,
  reasonOf,
  regionOf,
  rejectsCredentials,
  remedyOf,
  statusOf,
} from './s3-errors.ts';
import { checkSdk } from './sdk.ts';
import { METADATA_BYTES_MAX, type ObjectStorage, type StoredObject } from './storage.ts';

/** S3 redirects from this region to that of the bucket. R2, MinIO and SeaweedFS accept it. */
const DEFAULT_REGION = 'us-east-1';
/** The second attempt covers a keep-alive connection that the server has just closed. Callers retry on outages. */
const SDK_ATTEMPTS = 2;
/** How many times a put is attempted while other requests write or delete the same object. */
const PUT_ATTEMPTS = 4;
const DELETES_AT_ONCE = 8;
/** R2 accepts one write per second to an object, and answers a further one with status 429. */
const SAME_OBJECT_PAUSE_MS = 1_100;
/** The SDK's settings for the agents that it creates itself. */
const AGENT_OPTIONS = { keepAlive: true, maxSockets: 50 } as const;
/** Each listing page counts as at least this many entries, so that endless empty pages also hit the limit. */
const PAGE_ENTRIES_MIN = 250;
/** The size limit of a listing or an error. A page has 1,000 keys of at most 1,024 bytes, which XML can make six times as long. */
const XML_BYTES_MAX = 8 * 1024 * 1024;

/**
 * Loads the SDK, which is an optional package. It makes no request.
 *
 * @throws HoldfastError `NEEDS_PACKAGE` if the SDK is missing or too old; `ARCHIVE` if it cannot be loaded, or `IO` if
 *   that is due to a resource shortage.
 */
export async function openBucket(
  location: BucketLocation,
  options: StorageOptions,
  timeoutMs: number,
  listedMax: number,
): Promise<ObjectStorage> {
  checkSdk(options.archive);
  const sdk = await import('@aws-sdk/client-s3').catch((cause: unknown) => {
    // Catch-all: a broken package can throw anything.
    const text = `the archive ${options.archive} cannot load the package @aws-sdk/client-s3 (${messageOf(cause)})`;
    if (shortageOf(cause) !== undefined) throw new HoldfastError('IO', text, { cause });
    throw new HoldfastError('ARCHIVE', `${text}: npm install @aws-sdk/client-s3`, { cause });
  });
  // A shortage of descriptors can hide the version from the first check. By now, an old SDK has loaded its package.json.
  checkSdk(options.archive);
  const region = options.region ?? (options.endpoint === undefined ? undefined : await localRegion(sdk));
  return new S3Storage(sdk, location, { ...options, region }, timeoutMs, listedMax);
}

class S3Storage implements ObjectStorage {
  readonly #sdk: typeof Sdk;
  readonly #location: BucketLocation;
  readonly #calls: Calls;
  readonly #listedMax: number;
  readonly #client: Sdk.S3Client;
  /** The region that the server or the option has named. Without one, the configuration of the SDK applies. */
  #region: string | undefined;
  #hadCredentials = false;
  /** Set after a rejection. Credentials from a file have no expiry time, so the SDK would never reload them. */
  #mustReloadCredentials = false;

  constructor(
    sdk: typeof Sdk,
    location: BucketLocation,
    options: StorageOptions,
    timeoutMs: number,
    listedMax: number,
  ) {
    const { archive, endpoint, region } = options;
    this.#sdk = sdk;
    this.#location = location;
    this.#listedMax = listedMax;
    this.#region = region;
    this.#calls = new Calls(endpoint === undefined ? archive : `${archive} at ${endpoint}`, timeoutMs);
    let configured: Promise<string> | undefined;
    this.#client = createClient(sdk, {
      ...(endpoint !== undefined && { endpoint, forcePathStyle: true }),
      region: async () => {
        if (this.#region !== undefined) return this.#region;
        configured ??= configuredRegion(sdk);
        return configured;
      },
      // The client passes this on to its credential providers, which otherwise read each file once per thread.
      ...{ ignoreCache: true },
      maxAttempts: SDK_ATTEMPTS,
      streamCollector: readXml,
      // Many other servers refuse the CRC headers that the SDK sends by default. `put` sends an MD5 digest instead.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      // `Calls` times out our own requests sooner. These timeouts are for credential fetches: all later requests wait
      // for the same fetch, so a hung fetch would block the archive forever.
      requestHandler: { connectionTimeout: 2 * timeoutMs, socketTimeout: 2 * timeoutMs, ...proxyAgents() },
    });
  }

  async put(name: string, bytes: Uint8Array): Promise<boolean> {
    this.#calls.checkName(name);
    for (let attempt = 1; attempt <= PUT_ATTEMPTS; attempt++) {
      if (await this.#create(name, bytes)) return true;
      // The object can still be missing: it was deleted since, or the competing put failed or is still in flight.
      const existing = await this.#read(name, bytes.length);
      if (existing !== undefined) return existing !== 'tooLarge' && existing.equals(bytes);
    }
    throw this.#calls.error('IO', `write ${name}`, 'other requests are changing this object');
  }

  async get(name: string, bytesMax = METADATA_BYTES_MAX): Promise<Buffer | undefined> {
    this.#calls.checkName(name);
    const content = await this.#read(name, bytesMax);
    if (content === 'tooLarge') throw this.#calls.tooLarge(name, bytesMax);
    return content;
  }

  async list(folder: string, after = ''): Promise<StoredObject[]> {
    const { prefix } = this.#location;
    const listing = new Listing(this.#calls, folder, after, this.#listedMax);
    let token: string | undefined;
    do {
      const page = await this.#listPage(folder, after, token);
      listing.count(Math.max(page.Contents?.length ?? 0, PAGE_ENTRIES_MIN));
      // The listing also drops the empty objects with a final slash, which consoles create for folders.
      for (const { Key = '', Size = 0, LastModified } of page.Contents ?? [])
        if (Key.startsWith(prefix)) listing.add(Key.slice(prefix.length), Size, LastModified?.getTime() ?? 0);
      token = page.IsTruncated ? page.NextContinuationToken : undefined;
    } while (token !== undefined);
    return listing.sorted();
  }

  /** Deletes objects one by one. `DeleteObjects` needs fewer requests, but servers disagree on its checksum. */
  async delete(names: readonly string[]): Promise<void> {
    for (const name of names) this.#calls.checkName(name);
    const deleteOne = (name: string) =>
      this.#request(`delete ${name}`, ({ signal }) => {
        const command = new this.#sdk.DeleteObjectCommand(this.#address(name));
        // Catch-all: `ignoreMissing` rethrows all other errors.
        return paced(signal, () => this.#client.send(command, { abortSignal: signal })).catch(ignoreMissing);
      });
    for (let start = 0; start < names.length; start += DELETES_AT_ONCE)
      await Promise.all(names.slice(start, start + DELETES_AT_ONCE).map(deleteOne));
  }

  close(): void {
    this.#calls.close();
    this.#client.destroy();
  }

  #read(name: string, bytesMax: number): Promise<Buffer | 'tooLarge' | undefined> {
    return this.#request(`read ${name}`, async (call) => {
      const command = new this.#sdk.GetObjectCommand(this.#address(name));
      // Catch-all: `ignoreMissing` rethrows all other errors.
      const reply = await this.#client.send(command, { abortSignal: call.signal }).catch(ignoreMissing);
      if (reply?.Body === undefined) return undefined;
      const body = reply.Body as Readable;
      const { ContentLength: announced = 0 } = reply;
      if (announced > bytesMax) {
        body.destroy();
        return 'tooLarge';
      }
      call.allowTimeFor(announced);
      // A chunked reply announces no length.
      return readBody(body, bytesMax, () => call.allowTimeFor(announced));
    });
  }

  /** Resolves to false if the object exists (status 412), or another request is writing it (409). */
  #create(name: string, bytes: Uint8Array): Promise<boolean> {
    return this.#request(`write ${name}`, async (call) => {
      call.allowTimeFor(bytes.length);
      const command = new this.#sdk.PutObjectCommand({
        ...this.#address(name),
        Body: bytes,
        IfNoneMatch: '*',
        // A bucket with Object Lock refuses a put without a digest. In FIPS mode, Node.js has no MD5.
        ...(getFips() ? { ChecksumAlgorithm: 'SHA256' } : { ContentMD5: md5(bytes) }),
      });
      try {
        await paced(call.signal, () => this.#client.send(command, { abortSignal: call.signal }));
        return true;
      } catch (error) {
        if (statusOf(error) === 412 || statusOf(error) === 409) return false;
        throw error;
      }
    });
  }

  async #listPage(folder: string, after: string, token?: string): Promise<Sdk.ListObjectsV2CommandOutput> {
    const { bucket, prefix } = this.#location;
    const start = safeStart(folder, after);
    const command = new this.#sdk.ListObjectsV2Command({
      Bucket: bucket,
      Prefix: prefix + folder,
      ...(token === undefined
        ? start > folder && { StartAfter: prefix + start }
        : { ContinuationToken: token }),
    });
    const action = `list ${folder}`;
    const page = await this.#request(action, ({ signal }) =>
      this.#client.send(command, { abortSignal: signal }),
    );
    // The SDK accepts any 200 reply as a listing, so a plain web server would look like an empty archive.
    if (page.IsTruncated === undefined || (page.IsTruncated && !page.NextContinuationToken))
      throw this.#calls.error('ARCHIVE', action, `the reply is not an S3 object list. ${CHECK_ENDPOINT}`);
    return page;
  }

  #address(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#location.bucket, Key: this.#location.prefix + name };
  }

  /** Runs one request within the time limit, and translates its errors. */
  #request<T>(action: string, send: (call: Call) => Promise<T>): Promise<T> {
    return this.#calls.run(action, async (call) => {
      let secrets: (string | undefined)[] = [];
      const forceRefresh = this.#mustReloadCredentials;
      this.#mustReloadCredentials = false;
      try {
        const { accessKeyId, secretAccessKey, sessionToken } = await this.#client.config.credentials({
          forceRefresh,
        });
        secrets = [sessionToken, secretAccessKey, accessKeyId];
        this.#hadCredentials = true;
        return await this.#inRegionOfBucket(() => send(call));
      } catch (error) {
        // Catch-all: the SDK throws errors without a code, even a `TypeError` for a malformed reply.
        flattenFields(error);
        this.#mustReloadCredentials ||= rejectsCredentials(error);
        // The error of the SDK is not kept as the cause, because its properties can contain the signed request.
        const reason = reasonOf(error, (text) => redact(text, secrets));
        const remedy = remedyOf(error, this.#hadCredentials);
        if (remedy === undefined) throw this.#calls.error('IO', action, reason);
        const tag = isMissingBucket(error) ? 'noArchive' : undefined;
        throw tagged(tag, this.#calls.error('ARCHIVE', action, `${reason}. ${remedy}`));
      }
    });
  }

  /**
   * Follows a region redirect and remembers the region. The SDK's `followRegionRedirects` does not remember it, and
   * would send every object twice.
   */
  async #inRegionOfBucket<T>(send: () => Promise<T>): Promise<T> {
    const tried = this.#region;
    try {
      return await send();
    } catch (error) {
      const region = regionOf(error);
      if (region === undefined || region === tried) throw error;
      this.#region = region;
      return send();
    }
  }
}

/** Sends a write, and once more after a pause if the server limits the rate of writes to its object. */
async function paced<T>(signal: AbortSignal, send: () => Promise<T>): Promise<T> {
  try {
    return await send();
  } catch (error) {
    if (statusOf(error) !== 429) throw error;
    await within(deferred().promise, SAME_OBJECT_PAUSE_MS, { signal });
    return send();
  }
}

/**
 * With `NODE_USE_ENV_PROXY` or `--use-env-proxy`, Node.js gives its global agents the proxy, but the SDK has its own agents.
 * It must get instances: given only their options, it sends each large upload through a new agent without them.
 */
function proxyAgents(): { httpAgent?: http.Agent; httpsAgent?: https.Agent } {
  const proxyEnv = https.globalAgent.options?.proxyEnv;
  if (proxyEnv === undefined) return {};
  const options = { ...AGENT_OPTIONS, proxyEnv };
  return { httpAgent: new http.Agent(options), httpsAgent: new https.Agent(options) };
}

/** Reads the body of a reply. Above `bytesMax`, leaving the loop closes the connection. */
async function readBody(
  body: Readable,
  bytesMax: number,
  onProgress?: () => void,
): Promise<Buffer | 'tooLarge'> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    bytes += chunk.length;
    if (bytes > bytesMax) return 'tooLarge';
    chunks.push(chunk);
    onProgress?.();
  }
  return Buffer.concat(chunks);
}

/** Collects each reply that the SDK parses, up to a size limit. The SDK's default collector has no limit. */
async function readXml(body: Readable): Promise<Uint8Array> {
  const content = await readBody(body, XML_BYTES_MAX);
  if (content === 'tooLarge') throw new HoldfastError('IO', `the reply has more than ${XML_BYTES_MAX} bytes`);
  return new Uint8Array(content);
}

function createClient(sdk: typeof Sdk, config: Sdk.S3ClientConfig): Sdk.S3Client {
  try {
    return new sdk.S3Client(config);
  } catch (cause) {
    // Catch-all: only the SDK runs here.
    throw new HoldfastError('IO', `cannot create a client for S3: ${messageOf(cause)}`, { cause });
  }
}

/** Returns the region from the environment or profile, or the default. Only a client exposes the SDK's lookup. */
async function configuredRegion(sdk: typeof Sdk): Promise<string> {
  const client = createClient(sdk, {});
  try {
    return await client.config.region();
  } catch {
    // Catch-all: the SDK throws a plain `Error` if no region is configured.
    return DEFAULT_REGION;
  } finally {
    client.destroy();
  }
}

/**
 * Like {@link configuredRegion}, but without the SDK's last resort, the EC2 metadata service, which knows nothing about
 * another server. Only this variable turns that off. It also hides an instance's credentials, so no client may exist yet.
 */
async function localRegion(sdk: typeof Sdk): Promise<string> {
  const { env } = process;
  const before = env.AWS_EC2_METADATA_DISABLED;
  env.AWS_EC2_METADATA_DISABLED = 'true';
  try {
    return await configuredRegion(sdk);
  } finally {
    if (before === undefined) delete env.AWS_EC2_METADATA_DISABLED;
    else env.AWS_EC2_METADATA_DISABLED = before;
  }
}

/**
 * Returns a `StartAfter` value shortly before `after`. SeaweedFS compares subfolder names without their slash, so a
 * listing after `b-1` would omit `b/1`. The result therefore sorts before any such folder's name, and `list` filters
 * out the extra objects.
 */
function safeStart(folder: string, after: string): string {
  if (!after.startsWith(folder)) return after;
  return folder + after.slice(folder.length).replace(/[^/](?:[ -.].*|\/?)$/su, '');
}

function ignoreMissing(error: unknown): undefined {
  if (!isMissingObject(error)) throw error;
}

function md5(bytes: Uint8Array): string {
  return createHash('md5').update(bytes).digest('base64');
}

function redact(text: string, secrets: readonly (string | undefined)[]): string {
  return secrets.reduce<string>((rest, secret) => (secret ? rest.replaceAll(secret, REDACTED) : rest), text);
}
