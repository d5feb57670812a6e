import { rm } from 'node:fs/promises';
import { backoffMs, type PauseRange } from '../../base/backoff.ts';
import { logBug } from '../../base/bugs.ts';
import { HoldfastError, ioError, protocolError } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import { shortageOf } from '../../base/shortage.ts';
import { clearInterval, clearTimeout, setInterval, setTimeout, sleep } from '../../base/timers.ts';
import type { StreamPosition, UpstreamStatus } from '../../engine/upstream-status.ts';
import { temporaryRdbPath } from '../../platform/temporary-files.ts';
import { type RedisAddress, redisLabel } from '../../resp/client/redis-address.ts';
import { RedisConnection } from '../../resp/client/redis-connection.ts';
import { introduce, receiveFile } from '../../resp/client/replica.ts';
import { isTemporaryForReplica } from '../../resp/client/temporary-errors.ts';
import { type CopyOptions, loadCopy } from './full-copy.ts';
import { checkHasAllKeys, checkIsPrimary, infoOf, type ServerInfo } from './server-info.ts';
import { BATCH_BYTES, type RoutedRequest, type ShardWriter } from './shards.ts';
import { StreamDecoder } from './stream.ts';

const CONNECT_MS = 5_000;
/** Time without data after which a connection is closed, as the default `repl-timeout` of Redis. */
const SILENCE_MS = 60_000;
/** Interval of acknowledgements on an idle connection, and of reading the server's offset. */
const HEARTBEAT_MS = 1_000;
const RECONNECT_PAUSES: PauseRange = { minMs: 50, maxMs: 2_000 };
const CATCH_UP_POLL_MS = 2;

const HINTS: Readonly<Record<string, string>> = {
  NOT_EMPTY:
    'if you are sure that the server has the right data, set the replace option, which discards the data of the store',
  OOM: 'raise maxMemory, and follow again',
  DIVERGED: 'follow again with the replace option, which copies all data again',
  NOT_SUPPORTED: 'stop using it on the server, and follow again with the replace option',
  CROSSSLOT: 'use hash tags or one shard, and follow again with the replace option',
};

/** The part of the status that only the process with the link knows. */
export type LinkStatus = Pick<UpstreamStatus, 'state' | 'lagBytes' | 'progress' | 'moduleData' | 'error'>;

/** Options of an {@link UpstreamLink}. */
export interface LinkOptions {
  readonly address: RedisAddress;
  readonly replace: boolean;
  readonly tmpDir: string;
  readonly signal: AbortSignal;
  /** Called when the state changes, and once a second. Must not throw. */
  readonly onProgress: () => void;
}

/** Follows one server. Its connections are opened again until an error needs an operator. */
export class UpstreamLink {
  readonly #options: LinkOptions;
  readonly #writer: ShardWriter;
  #status: LinkStatus = { state: 'connecting' };
  /** The replication id, since the server has accepted `PSYNC` for the first time. */
  #acceptedId: string | undefined;
  /** The decoder of the last connection that has reached the stream. */
  #decoder: StreamDecoder | undefined;
  /** The server's last reply to `INFO`, unless a later request has failed. */
  #server: ServerInfo | undefined;
  #moduleData = 0;

  constructor(writer: ShardWriter, options: LinkOptions) {
    this.#options = options;
    this.#writer = writer;
  }

  get status(): LinkStatus {
    if (this.#status.state !== 'streaming' || this.#server?.isCutOff !== false) return this.#status;
    return {
      ...this.#status,
      lagBytes: Math.max(0, this.#server.offset - (this.#writer.committed?.offset ?? 0)),
    };
  }

  /** Follows until the signal aborts or an error occurs. Rejects with the reason. */
  async run(): Promise<never> {
    const { replace, signal } = this.#options;
    try {
      await this.#writer.open(replace);
      for (let pauses = 0; ; pauses++) {
        const error = await this.#session();
        signal.throwIfAborted();
        if (this.#acceptedId === undefined) throw error;
        if (this.#status.state === 'streaming') pauses = 0;
        this.#report({ state: 'connecting', error: { code: error.code, message: error.message } });
        await sleep(backoffMs(pauses, RECONNECT_PAUSES), { signal });
      }
    } catch (thrown) {
      signal.throwIfAborted();
      // `follow()` may have resolved long ago, and `followFailed` has no stack.
      logBug(thrown);
      throw this.#explained(thrown);
    }
  }

  /**
   * Resolves when the store has committed all writes of the server. Messages and expiries can keep the stream busy.
   * So it is enough that the store has committed a section, `from` one offset `to` another, with nothing else.
   */
  async catchUp(signal: AbortSignal): Promise<void> {
    const source = await this.#connect(signal);
    try {
      await checkHasAllKeys(source, await infoOf(source));
      let from = -1;
      let to = -1;
      for (; ; await sleep(CATCH_UP_POLL_MS, { signal })) {
        const server = await infoOf(source);
        checkIsPrimary(server);
        const own = this.#status.state === 'streaming' ? this.#writer.committed : undefined;
        if (own?.replicationId !== server.replicationId || own.offset < to) continue;
        if (own.offset === server.offset || (this.#decoder?.writeOffset ?? Infinity) <= from) return;
        from = Math.min(own.offset, server.offset);
        to = server.offset;
      }
    } finally {
      source.close();
    }
  }

  /** Uses one connection for the stream, until it fails. Returns an error that may pass, and throws any other. */
  async #session(): Promise<HoldfastError> {
    const ending = new AbortController();
    const signal = AbortSignal.any([ending.signal, this.#options.signal]);
    let source: RedisConnection | undefined;
    let heartbeat: NodeJS.Timeout | undefined;
    try {
      source = await this.#connect(signal);
      // A missing permission for `INFO` must not appear only at the cutover.
      this.#server = await infoOf(source);
      await checkHasAllKeys(source, this.#server);
      void this.#measureLag(signal);
      heartbeat = setInterval(this.#heartbeat.bind(this, source), HEARTBEAT_MS);
      return await this.#stream(source, await this.#synchronize(source));
    } catch (error) {
      if (isTemporary(error, source)) return error;
      throw error;
    } finally {
      clearInterval(heartbeat);
      ending.abort();
    }
  }

  #connect(signal: AbortSignal): Promise<RedisConnection> {
    return RedisConnection.connect(this.#options.address, {
      timeoutMs: CONNECT_MS,
      silenceMs: SILENCE_MS,
      signal,
    });
  }

  /** Reads the offset of the server through another connection. Its errors do not affect the stream. */
  async #measureLag(signal: AbortSignal): Promise<void> {
    for (let source: RedisConnection | undefined; !signal.aborted;) {
      try {
        await sleep(HEARTBEAT_MS, { signal });
        source ??= await this.#connect(signal);
        this.#server = await infoOf(source);
      } catch (error) {
        // The application can abort with any reason.
        if (!signal.aborted) logBug(error);
        source?.close();
        source = undefined;
        this.#server = undefined;
      }
    }
  }

  #heartbeat(source: RedisConnection): void {
    this.#options.onProgress();
    // The offset 0 keeps the connection open, and satisfies no `WAIT`.
    if (this.#status.state === 'loading') source.send(['REPLCONF', 'ACK', '0']);
    if (this.#status.state === 'streaming') this.#acknowledge(source);
  }

  /**
   * Acknowledges one byte less than the store has committed. `FAILOVER` promotes the first replica that has acknowledged
   * the server's exact offset, whatever its port, and the server would then refuse writes while it dials this store in vain
   * (`updateFailoverStatus` in Redis's `replication.c`). `WAIT` still counts the store, because it appends a `REPLCONF GETACK`
   * to the stream. Only `SHUTDOWN` needs the exact offset, or it would wait for `shutdown-timeout`.
   */
  #acknowledge(source: RedisConnection): void {
    const offset = (this.#writer.committed?.offset ?? 0) - (this.#server?.isShuttingDown ? 0 : 1);
    source.send(['REPLCONF', 'ACK', String(Math.max(0, offset))]);
  }

  /** Continues at the committed position, or copies all data. Returns the start of the stream. */
  async #synchronize(source: RedisConnection): Promise<StreamPosition> {
    const replace = this.#options.replace && this.#decoder === undefined;
    const { positions, committed } = this.#writer;
    const own = replace ? undefined : committed;
    await introduce(source);
    const reply = await source.status('PSYNC', own?.replicationId ?? '?', own ? own.offset + 1 : -1);
    const [kind, replicationId = own?.replicationId ?? '', offset = ''] = reply.split(' ');
    const isSameHistory = positions.every(
      (each) => each === undefined || each.replicationId === replicationId,
    );
    if (kind === 'CONTINUE' && own !== undefined) {
      if (!isSameHistory && positions.some((each) => each?.offset !== own.offset))
        throw new HoldfastError('DIVERGED', 'a shard has commands that the new primary may not have');
      this.#acceptedId = replicationId;
      await this.#writer.commit([], { ...own, replicationId }, true);
      return { ...own, replicationId };
    }
    if (kind !== 'FULLRESYNC' || !/^\d{1,16}$/.test(offset))
      throw protocolError(`unexpected reply to PSYNC: ${JSON.stringify(reply)}`);
    // A server that has restarted without its data must not empty the only other copy.
    this.#acceptedId ??= replicationId;
    if (replace ? replicationId !== this.#acceptedId : !isSameHistory)
      throw new HoldfastError('NOT_EMPTY', 'the server has a new replication id, as after a restart');
    return this.#copy(source, { replicationId, offset: Number(offset) }, replace);
  }

  async #copy(
    source: RedisConnection,
    start: Omit<StreamPosition, 'database'>,
    replace: boolean,
  ): Promise<StreamPosition> {
    const { tmpDir, signal } = this.#options;
    const onProgress = (bytes: number, totalBytes: number | undefined): void => {
      this.#status = { ...this.#status, progress: { bytes, totalBytes } };
    };
    // An empty store has nothing to lose. It must not accept writes, or pass for a finished move.
    if (!replace && this.#writer.positions.every((each) => each === undefined))
      await this.#writer.begin({ ...start, database: 0 }, false);
    const path = temporaryRdbPath(tmpDir);
    try {
      this.#report({ state: 'receiving' });
      await receiveFile(source, path, onProgress);
      this.#report({ state: 'loading' });
      const onLoaded: CopyOptions['onProgress'] = (bytes, totalBytes, { moduleData }) => {
        this.#moduleData = moduleData;
        onProgress(bytes, totalBytes);
      };
      return await loadCopy(path, start, this.#writer, { replace, onProgress: onLoaded, signal });
    } finally {
      await rm(path, { force: true });
    }
  }

  /** Reads the next bytes only after a commit, so a slow store leaves the stream in the buffers of the server. */
  async #stream(source: RedisConnection, start: StreamPosition): Promise<never> {
    const decoder = new StreamDecoder(start, this.#writer.shards);
    this.#decoder = decoder;
    this.#report({ state: 'streaming' });
    for (;;) {
      this.#acknowledge(source);
      // The timeout of the socket never ends, because acknowledgements restart it.
      const silence = setTimeout(() => source.close(), SILENCE_MS);
      const piece = await source.some(BATCH_BYTES).finally(() => clearTimeout(silence));
      const before = decoder.position;
      const requests: RoutedRequest[] = [];
      try {
        decoder.push(piece, requests);
      } finally {
        if (decoder.position !== before) await this.#writer.commit(requests, decoder.position, true);
      }
    }
  }

  #report(status: LinkStatus): void {
    this.#status = this.#moduleData === 0 ? status : { ...status, moduleData: this.#moduleData };
    this.#options.onProgress();
  }

  #explained(cause: unknown): HoldfastError {
    const label = redisLabel(this.#options.address);
    const { code } = ioError(cause, label);
    const reason = messageOf(cause).replace(`${label}: `, '').replace(`${code} `, '').replace(/\.$/, '');
    const hint = code in HINTS ? `; ${HINTS[code]}` : '';
    return new HoldfastError(code, `cannot follow ${label}: ${reason}${hint}`, { cause });
  }
}

/**
 * `IO` with a working connection comes from the temporary file. A new attempt would only burden the server, also if
 * the file does not fit on the disk. But a lack of descriptors or kernel memory ends without an operator.
 */
function isTemporary(error: unknown, source: RedisConnection | undefined): error is HoldfastError {
  if (!(error instanceof HoldfastError)) return false;
  const shortage = shortageOf(error);
  if (shortage !== undefined) return shortage !== 'space';
  return error.code === 'IO' ? (source?.hasFailed ?? true) : isTemporaryForReplica(error.code);
}
