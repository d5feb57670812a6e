/**
 * Two processes prove to each other that they know the same secret, without sending it. This module does no
 * I/O.
 *
 *     dialer:   hello { role, nonce, hello }
 *     acceptor: hello { role, nonce, hello }
 *     dialer:   auth  HMAC-SHA256(secret, 'dialer', both hello frames)
 *     acceptor: auth  HMAC-SHA256(secret, 'acceptor', both hello frames)
 *
 * The proofs cover both nonces, both identities and the role of the connection. So a proof cannot be
 * replayed, reflected or used for another role. Without a secret the key is empty, and the handshake only
 * exchanges identities.
 */

import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { boolean, count, listOf, number, objectOf, oneOf, optional, recordOf, shapeOf, string } from '../base/json-shape.js';
import { HoldfastError, protocolError } from '../errors.js';
import type { VersionRange } from '../log/entry-version.js';
import type { FirstShardRecovery } from '../raft/configuration.js';
import { ADDRESS, FIRST_SHARD_RECOVERY } from './codec/configuration-shapes.js';
import { encodeFrame, type Frame, FrameKind, noShard } from './codec/frame.js';
import { decodeBye, decodeJson, encodeJson } from './codec/json-body.js';

/** The identity and configuration of a process (rules I1 to I3). */
export interface Hello {
  /** 32 hexadecimal digits. All are zero before the cluster is founded. */
  readonly clusterId: string;
  /** See `FoundingRecord.historyId`. */
  readonly historyId?: string | undefined;
  readonly name: string;
  /** Where others can reach this process. Empty if it accepts no connections. */
  readonly address: string;
  /** 32 hexadecimal digits, created with the data directory. The member id is derived from them. */
  readonly incarnation: string;
  /** 32 hexadecimal digits, created at each start of a process. */
  readonly runId: string;
  /** The cluster versions of its release (rule V6). */
  readonly versions: VersionRange;
  /** The highest cluster version that it knows to be committed, or 0. */
  readonly clusterVersion: number;
  readonly shards: number;
  /** The option `copies`. Missing if each member holds all shards. */
  readonly copies?: number | undefined;
  readonly zone?: string | undefined;
  readonly role: PeerRole;
  /** Set if the process has `dir`. */
  readonly isDurable?: boolean | undefined;
  /** Set if the process has `dir` and `fsync: 'always'`. Only such a process counts for `WAITAOF`. */
  readonly syncsFirst?: boolean | undefined;
  /** Set if the process waits for the lock of a directory: the id of the process with the lock, and its own pid (rule W8). */
  readonly waiting?: { readonly holder: number; readonly pid: number } | undefined;
  /** Whether this process may have lost the data of a cluster. It never founds a new one. */
  readonly lostData: boolean;
  /** A digest of the option `peers`: the names and addresses, or the DNS name. All functions have the same digest. */
  readonly peersDigest: string;
  /** With discovery, the option `voters`. */
  readonly voters?: number | undefined;
  /** How long the process has been listening on its address, in milliseconds (rule I5). Default: 0. */
  readonly listeningMs?: number | undefined;
  /** Missing without `dir`. */
  readonly served?: Served | undefined;
  /** Limits for the encodings of collections, by name. */
  readonly limits: Readonly<Record<string, number>>;
  /** Missing if the process belongs to no cluster. */
  readonly cluster?: ClusterFacts | undefined;
}

/** How long a data directory has been in use, over all runs. It decides between copies of the directory (rule I6). */
export interface Served {
  readonly forMs: number;
  /** The Unix time in milliseconds at the start of this run, minus the duration of all earlier runs. */
  readonly sinceMs: number;
}

/** What a process knows of its cluster. Two clusters that meet use it to decide which one continues (rule C16). */
export interface ClusterFacts {
  /** Unix time in milliseconds of the founding. */
  readonly foundedAtMs: number;
  /** The ids of the last clusters that recoveries have replaced on the way to this one, the newest first. */
  readonly ancestors?: readonly string[];
  /** H13: set if the processes of ancestors can join this cluster with their data. */
  readonly recovery?: FirstShardRecovery;
  /** Whether the process is connected to a working majority. */
  readonly isServing: boolean;
  /** Whether the process has a vote, as far as it knows. */
  readonly isVoter: boolean;
  /** A digest of the name and the address of each member that has voted. The hello precedes the proof, so it lists no addresses. */
  readonly members: readonly string[];
  /** The ids of the other clusters with a process that the option `peers` has returned for longer than `listLagMs`. */
  readonly rivals?: readonly string[];
}

/** `member`: may have a vote. `replica`: never has a vote. */
export type PeerRole = (typeof PEER_ROLES)[number];

/**
 * `control`: heartbeats, votes, reads and status. `bulk`: appends, requests and snapshots. `client`: only
 * status requests.
 */
export type ConnectionRole = (typeof ROLES)[number];

/** The cluster id before the cluster is founded, and the ids of a client. */
export const zeroId = '0'.repeat(32);

/** Returns the identity of a client that is not a peer. */
export function clientHello(name: string): Hello {
  return {
    clusterId: zeroId,
    name,
    address: '',
    incarnation: zeroId,
    runId: randomBytes(16).toString('hex'),
    versions: { oldest: 0, newest: 0 },
    clusterVersion: 0,
    shards: 0,
    role: 'replica',
    lostData: false,
    peersDigest: '',
    limits: {},
  };
}

/** Options of one side of a handshake. */
export interface HandshakeOptions {
  readonly secret: string | undefined;
  /** Whether the other side may have no secret, because its certificate is sufficient. */
  readonly isSecretOptional?: boolean | undefined;
  readonly hello: Hello;
  /** The role of the connection, if this side dials. The acceptor receives it. */
  readonly dial: ConnectionRole | undefined;
}

/** The result of a received frame. */
export interface HandshakeStep {
  /** The frame to send next. */
  readonly reply: Buffer | undefined;
  /** Set when the other side has proved its identity. */
  readonly verified: { readonly role: ConnectionRole; readonly hello: Hello } | undefined;
}

interface HelloBody {
  readonly role: ConnectionRole;
  readonly secret: boolean;
  readonly isSecretOptional?: boolean | undefined;
  readonly hello: Hello;
}

const ROLES = ['control', 'bulk', 'client'] as const;
const PEER_ROLES = ['member', 'replica'] as const;
const NONCE_BYTES = 32;

/** One side of a handshake. */
export class Handshake {
  #secret: string;
  readonly #isSecretOptional: boolean;
  readonly #dialer: boolean;
  readonly #hello: Hello;
  readonly #nonce = randomBytes(NONCE_BYTES).toString('hex');
  #role: ConnectionRole | undefined;
  #ownHello: Buffer | undefined;
  #otherHello: Buffer | undefined;
  #other: HelloBody | undefined;

  constructor({ secret, isSecretOptional = false, hello, dial }: HandshakeOptions) {
    this.#isSecretOptional = isSecretOptional;
    this.#secret = secret ?? '';
    this.#hello = hello;
    this.#dialer = dial !== undefined;
    this.#role = dial;
  }

  /** The identity sent by the other side. It is not proved before {@link HandshakeStep.verified} is set. */
  get claimed(): Hello | undefined {
    return this.#other?.hello;
  }

  /** Returns the first frame of the dialer. */
  start(): Buffer {
    return this.#encodeHello(this.#role ?? 'client');
  }

  /**
   * Handles the next frame of the other side.
   *
   * @throws HoldfastError `PROTOCOL` for an unexpected frame, `FOREIGN` if the secrets differ, or the code
   * with which the other side refuses this process.
   */
  receive(frame: Frame): HandshakeStep {
    if (frame.kind === FrameKind.bye) throw refusalOf(frame);
    if (this.#other === undefined) return this.#receiveHello(frame);
    if (frame.kind !== FrameKind.auth)
      throw protocolError(`expected an auth frame, received a frame of kind ${frame.kind}`);
    this.#verify(frame.body);
    const reply = this.#dialer ? undefined : this.#proof();
    return { reply, verified: { role: this.#other.role, hello: this.#other.hello } };
  }

  #receiveHello(frame: Frame): HandshakeStep {
    if (frame.kind !== FrameKind.hello)
      throw protocolError(`expected a hello frame, received a frame of kind ${frame.kind}`);
    const other = decodeJson(frame.body, HELLO_BODY, 'hello');
    if (this.#dialer && other.role !== this.#role)
      throw protocolError(`a hello for the wrong role ${other.role}`);
    this.#other = other;
    this.#otherHello = frame.body;
    if (!other.secret && this.#isSecretOptional) this.#secret = '';
    if (this.#secret === '' ? other.secret && !other.isSecretOptional : !other.secret) {
      const names = [this.#hello.name, other.hello.name];
      const [has, lacks] = other.secret ? names.reverse() : names;
      throw new HoldfastError('FOREIGN', `${has} has a secret, ${lacks} has none`);
    }
    return { reply: this.#dialer ? this.#proof() : this.#encodeHello(other.role), verified: undefined };
  }

  #encodeHello(role: ConnectionRole): Buffer {
    const secret = { secret: this.#secret !== '', ...(this.#isSecretOptional && { isSecretOptional: true }) };
    const greeting = { role, ...secret, nonce: this.#nonce, hello: this.#hello };
    this.#ownHello = Buffer.from(JSON.stringify(greeting));
    return encodeFrame(FrameKind.hello, noShard, this.#ownHello);
  }

  #proof(): Buffer {
    return encodeFrame(FrameKind.auth, noShard, this.#mac(this.#dialer ? 'dialer' : 'acceptor'));
  }

  #verify(proof: Buffer): void {
    const expected = this.#mac(this.#dialer ? 'acceptor' : 'dialer');
    if (proof.length === expected.length && timingSafeEqual(proof, expected)) return;
    throw new HoldfastError('FOREIGN', 'the secret differs');
  }

  #mac(prover: 'dialer' | 'acceptor'): Buffer {
    const hmac = createHmac('sha256', this.#secret).update(prover);
    const hellos = this.#dialer ? [this.#ownHello, this.#otherHello] : [this.#otherHello, this.#ownHello];
    for (const hello of hellos) {
      const bytes = hello ?? Buffer.alloc(0);
      hmac.update(`:${bytes.length}:`).update(bytes);
    }
    return hmac.digest();
  }
}

/** Encodes a `bye` that refuses the receiver, with the code and message of `error`. */
export function encodeRefusal(error: HoldfastError): Buffer {
  return encodeJson(FrameKind.bye, { code: error.code, message: error.message });
}

function refusalOf(frame: Frame): HoldfastError {
  const { code, message } = decodeBye(frame.body);
  return new HoldfastError(code, `refuses this peer: ${message}`);
}

const ID = shapeOf<string>((value) => typeof value === 'string' && /^[0-9a-f]{32}$/.test(value));
const SHORT_STRING = shapeOf<string>((value) => typeof value === 'string' && value.length <= 255);

const CLUSTER_FACTS = objectOf<ClusterFacts>({
  foundedAtMs: count,
  ancestors: optional(listOf(string)),
  recovery: optional(FIRST_SHARD_RECOVERY),
  isServing: boolean,
  isVoter: boolean,
  members: listOf(string),
  rivals: optional(listOf(string)),
});

/** A field that is added here must be optional, because earlier releases do not send it. */
const HELLO = objectOf<Hello>({
  clusterId: ID,
  historyId: optional(ID),
  name: SHORT_STRING,
  address: ADDRESS,
  incarnation: ID,
  runId: ID,
  versions: objectOf({ oldest: count, newest: count }),
  clusterVersion: count,
  shards: count,
  copies: optional(count),
  zone: optional(SHORT_STRING),
  role: oneOf(...PEER_ROLES),
  isDurable: optional(boolean),
  syncsFirst: optional(boolean),
  waiting: optional(objectOf({ holder: count, pid: count })),
  lostData: boolean,
  peersDigest: SHORT_STRING,
  voters: optional(count),
  listeningMs: optional(count),
  served: optional(objectOf({ forMs: count, sinceMs: count })),
  limits: recordOf(number),
  cluster: optional(CLUSTER_FACTS),
});

const HELLO_BODY = objectOf<HelloBody>({
  role: oneOf(...ROLES),
  secret: boolean,
  isSecretOptional: optional(boolean),
  hello: HELLO,
});
