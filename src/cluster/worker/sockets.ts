import type { Socket } from 'node:net';
import { HoldfastError, protocolError } from '../../base/errors.ts';
import { objectOf, optional } from '../../base/json-shape.ts';
import { limits } from '../../base/limits.ts';
import type { MemberRequest } from '../../engine/member-requests.ts';
import type { NativePageRequest } from '../../native/addon.ts';
import { splitAddress } from '../../net/address.ts';
import { type Frame, FrameKind } from '../../net/codec/frame.ts';
import { checkJson } from '../../net/codec/json-body.ts';
import { decodeHeartbeatReplies, decodeHeartbeats, decodeMessage } from '../../net/codec/message-codec.ts';
import type { LinkTarget } from '../../net/link-targets.ts';
import type { TlsMaterial } from '../../net/tls.ts';
import type { MemberId, Message } from '../../raft/types.ts';
import { workText } from '../../status/progress.ts';
import { decodeBootstrap } from '../members/bootstrap.ts';
import { CLONED } from '../members/cloned-directory.ts';
import type { WorkerSetup } from '../protocol.ts';
import { MEMBER_REQUEST } from '../reports/member-shapes.ts';
import { decodeRollCall } from '../roll-call/messages.ts';
import type { DirectorySocket } from '../sharing/directory-socket.ts';
import { storeStatusOf } from '../store-status.ts';
import { connectedPeerOf } from '../transport.ts';
import type { PeerNetwork } from './peer-network.ts';
import type { PeerLinks } from './platform.ts';
import type { Run } from './run.ts';

export const STATUS_REQUEST = objectOf<{ members?: MemberRequest }>({ members: optional(MEMBER_REQUEST) });

/** The shard worker's connections to its peers. Dispatches each frame and connection event to the right component. */
export class Sockets {
  /** Undefined while this process has no peers to dial and accepts no connections. */
  link: PeerLinks | undefined;
  tls: TlsMaterial | undefined;
  listensSinceMs = Number.POSITIVE_INFINITY;
  readonly #network: PeerNetwork;
  readonly #run: Run;
  readonly #directory: DirectorySocket | undefined;

  constructor(network: PeerNetwork) {
    const { setup, platform } = network.run;
    this.#network = network;
    this.#run = network.run;
    this.tls = setup.tls;
    const isAlone =
      !setup.settings.isDiscovered &&
      setup.settings.listen === undefined &&
      this.#targets().every(({ address }) => address === '');
    this.#directory = platform.directorySocket(setup);
    this.link = isAlone && !this.#directory?.dials ? undefined : this.#newLink();
  }

  async start(): Promise<void> {
    await this.link?.start();
    this.listensSinceMs = this.#run.platform.clock.now();
  }

  async close(): Promise<void> {
    const closed = this.link?.close();
    this.#directory?.close();
    await closed;
  }

  /**
   * Accepts connections from other processes that share the data directory (rule W2). A store without peers creates its
   * link only for them.
   */
  maintainDirectory(): void {
    this.#directory?.maintain({
      accept: (socket) => this.#admitLocal(socket),
      onListen: (failure) => this.#run.emit({ event: 'socket', failure }),
      offerPages: () => this.#run.shards.offerPages(),
      acceptLane: (socketOf) => this.#run.shards.acceptLane(socketOf),
    });
  }

  #admitLocal(socket: Socket): void {
    if (this.link === undefined) {
      this.link = this.#newLink();
      this.link.start().catch((error) => this.#run.fail(error));
    }
    this.link.admitLocal(socket);
  }

  /** See {@link DirectorySocket.requestPages}. */
  requestPages(): NativePageRequest | undefined {
    return this.#directory?.requestPages?.();
  }

  /** See {@link DirectorySocket.standbys}. */
  get standbys(): DirectorySocket['standbys'] {
    return this.#directory?.standbys;
  }

  /** Set while this process waits for its directory's lock: the process that has the lock. */
  get active(): MemberId | undefined {
    return this.#directory?.active;
  }

  /**
   * Returns the addresses to dial, including those learned from other peers (rule C18). The learned addresses must stay
   * out of `known.targets`, which also tells a joining process whether this cluster expects it (rule I5).
   */
  #targets(): LinkTarget[] {
    const { known, listed, mesh } = this.#network;
    const { isDiscovered, listen } = this.#run.setup.settings;
    const members = [...(known.members ?? []), ...(known.expected?.members ?? [])];
    const sharedPort = isDiscovered && listen !== undefined ? splitAddress(listen).port : undefined;
    return [...known.targets(listed.needsList), ...mesh.learnedTargets(members, sharedPort)];
  }

  dial(): void {
    this.link?.setPeers(this.#targets());
  }

  setTls(tls: TlsMaterial): void {
    this.tls = tls;
    this.link?.setTls(tls);
  }

  /** Closes the connections to a process, with this reason. */
  disconnect(id: MemberId, error: HoldfastError): void {
    this.link?.disconnect(id, error);
  }

  #newLink(): PeerLinks {
    const { setup, platform, membership } = this.#run;
    return platform.link({
      peers: this.#targets(),
      route: (targets) => this.#directory?.route(targets) ?? targets,
      localSecret: () => this.#directory?.secret,
      listen: setup.settings.listen,
      isDiscovered: setup.settings.isDiscovered,
      refusesForwarding: refusesForwarding(setup),
      tls: this.tls,
      secret: setup.secret,
      limits: {
        linkStallMs: Math.max(limits.linkStallMs, 3 * setup.settings.timers.heartbeatMs),
      },
      random: Math.random,
      debug: platform.debug,
      hello: () => {
        const { active } = this;
        const waiting = active === undefined ? undefined : { active, pid: setup.pid };
        const listeningMs = Math.max(0, Math.floor(platform.clock.now() - this.listensSinceMs));
        return { ...membership.hello(), listeningMs, waiting };
      },
      checkPeer: (hello) => membership.checkPeer(hello),
      onBytes: (from, bytes, start, end) =>
        membership.sharesCluster(from) ? this.#run.shards.logDriver.receive(from, bytes, start, end) : start,
      onFrame: (from, frame) => this.#receive(from, frame),
      onUp: (id, hello) =>
        this.#network.up(connectedPeerOf(hello, platform.clock.now(), this.link?.hostOf(id))),
      onDown: (peer, reason) => {
        platform.debug?.(
          `has lost its connection to ${this.#network.connected.get(peer)?.name}: ${reason?.message ?? 'the other side has closed it, or has reconnected'}`,
        );
        this.#network.down(peer);
        if (reason?.code === CLONED && !membership.hasYielded)
          this.#run.fail(new HoldfastError('FOREIGN', reason.message));
      },
      onRefused: (name, error) => {
        this.#network.listed.refused(name, error.message);
        this.#run.reportRefusal(name, error);
      },
      status: (request) => this.#reply(request, setup),
    });
  }

  /** Replies to the command-line tool. */
  #reply(request: unknown, { settings }: WorkerSetup): unknown {
    const { roster, listed } = this.#network;
    const { members } = checkJson(request ?? {}, STATUS_REQUEST, 'status request');
    if (members !== undefined) return this.#network.request(members);
    const peers = roster.list();
    const opened = this.#run.openedStatus(peers);
    const status = storeStatusOf({ ...settings, name: settings.self.name }, peers, opened);
    if (opened) return status;
    const [work] = this.#network.work;
    return { ...status, waitsFor: work ? workText(work) : listed.wait?.reason };
  }

  #receive(from: MemberId, frame: Frame): void {
    const { reports, listed, subscribers, countChecks, tickets } = this.#network;
    if (frame.kind === FrameKind.report) {
      reports.received(from, frame.body);
      listed.join();
    } else if (frame.kind === FrameKind.subscribers) subscribers.received(from, frame.body);
    else if (frame.kind === FrameKind.countCheck) countChecks.received(from, frame.body);
    else if (frame.kind === FrameKind.tickets) tickets?.received(from, frame.body);
    else if (frame.kind === FrameKind.bootstrap) {
      // Decode outside `guard`, so that a malformed frame closes its connection instead of faulting the store.
      const bootstrap = decodeBootstrap(frame.body);
      this.#run.membership.received(from, bootstrap);
      listed.join();
    } else if (frame.kind === FrameKind.rollCall) {
      const message = decodeRollCall(frame.body);
      this.#run.guard(() => listed.rollCall.receive(from, message));
    } else if (this.#run.membership.sharesCluster(from)) this.#receiveWithinCluster(from, frame);
  }

  #receiveWithinCluster(from: MemberId, frame: Frame): void {
    switch (frame.kind) {
      case FrameKind.heartbeats:
        for (const { shard, message } of decodeHeartbeats(frame.body))
          this.#run.shards.message(shard, sentBy(from, message));
        break;
      case FrameKind.heartbeatReplies:
        for (const { shard, message } of decodeHeartbeatReplies(frame.body))
          this.#run.shards.message(shard, sentBy(from, message));
        break;
      case FrameKind.memberRequest:
        this.#network.service.requested(from, frame.body);
        break;
      case FrameKind.memberReply:
        this.#network.service.replied(frame.body);
        break;
      case FrameKind.siblings:
        this.#network.siblings.received(from, frame.body);
        break;
      case FrameKind.accessHints:
        this.#network.hints.received(from, frame.shard, frame.body);
        break;
      case FrameKind.message:
        this.#run.shards.message(frame.shard, sentBy(from, decodeMessage(frame.body)));
        break;
      default:
        this.#run.shards.frame(from, frame.kind, frame.shard, frame.body);
    }
  }
}

/**
 * Whether to reject relayed connections (rule I10). A named process is configured with its address, but a discovered
 * process learns its address from the peer list, and a relay could make it adopt the wrong one.
 */
export function refusesForwarding({ settings, secret, tls }: WorkerSetup): boolean {
  return settings.isDiscovered && (secret ?? tls) !== undefined;
}

/** Returns `message` if its sender is `from`, the connected peer (rule I3). Throws `PROTOCOL` otherwise. */
function sentBy<T extends Message>(from: MemberId, message: T): T {
  if (message.from === from) return message;
  throw protocolError(`member ${from} sent a message of member ${message.from}`);
}
