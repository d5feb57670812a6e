/** What the production peer gets in place of its operating system. */
import { EventEmitter } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import type { MessagePort, Worker } from 'node:worker_threads';
import type { PeerPlatform } from '../../src/cluster/app/platform.ts';
import { prefixed } from '../../src/cluster/debug.ts';
import { DiscoveredList } from '../../src/cluster/discovery/discovered-list.ts';
import { FixedList } from '../../src/cluster/discovery/peer-list.ts';
import type { PartialModePlatform } from '../../src/cluster/partial/worker/partial-machine.ts';
import type { WorkerSetup } from '../../src/cluster/protocol.ts';
import { Presence } from '../../src/cluster/sharing/presence.ts';
import { PeerWorker } from '../../src/cluster/worker/peer-worker.ts';
import type { WorkerPlatform } from '../../src/cluster/worker/platform.ts';
import { native } from '../../src/native/addon.ts';
import type { Debug } from '../../src/raft/types.ts';
import { VirtualDiskThread } from './disk-thread.ts';
import { type Routes, VirtualLink } from './link.ts';
import { VirtualLock } from './lock.ts';
import { VirtualMailbox } from './mailbox.ts';
import type { Process } from './process.ts';
import { VirtualSnapshotFiles } from './snapshot-files.ts';
import type { VirtualStateMachine } from './state-machine.ts';

/** The threads, connections, files and directory lock of one process. */
export class VirtualPlatform {
  /** The shard worker, once it has started. */
  thread: PeerWorker | undefined;
  /** The connections of the current run. */
  link: VirtualLink | undefined;
  disk: VirtualDiskThread | undefined;
  readonly #process: Process;
  readonly #files: VirtualSnapshotFiles;
  readonly #presence: Presence;

  constructor(process: Process) {
    const { disk } = process.peer.host;
    this.#process = process;
    this.#files = new VirtualSnapshotFiles(process, disk);
    this.#presence = new Presence(disk.dir, process.pid);
  }

  get #debug(): Debug | undefined {
    const { world, peer } = this.#process;
    return prefixed(world.debug, String(peer.id));
  }

  /** Returns the platform of the application's thread. */
  ofApplication(): PeerPlatform {
    const process = this.#process;
    return {
      pid: process.pid,
      debug: this.#debug,
      clock: process.clock,
      createKeyspaces: () => process.machines.map(({ id }) => id),
      mailbox: (...parts) => new VirtualMailbox(process, ...parts),
      startThread: (_, { workerData }) => this.#startWorker(workerData),
      lock: () => new VirtualLock(process.peer.host.disk, process),
      presence: () => this.#presence,
      // Real modification times would not follow from the seed.
      modificationTimes: async () => [process.world.sharing ? process.now : 0],
      removeLeftRdbFiles: async () => {},
    };
  }

  /** Both threads run on the event loop of the simulated process. Each message between them is a callback of its own. */
  #startWorker(setup: WorkerSetup): Worker {
    const process = this.#process;
    const deliver = (to: EventEmitter, event: string, message?: unknown) =>
      void process.after(0, 'io', () => to.emit(event, message));
    const worker: EventEmitter = Object.assign(new EventEmitter(), {
      postMessage: (message: unknown) => deliver(port, 'message', message),
      // A virtual thread cannot be interrupted, so it continues until it has stopped by itself.
      terminate() {},
    });
    const port: EventEmitter = Object.assign(new EventEmitter(), {
      postMessage: (message: unknown) => deliver(worker, 'message', message),
      close: () => deliver(worker, 'exit'),
    });
    worker.on('message', (message) => process.overhear(message));
    if (!process.hasEnded)
      this.thread = new PeerWorker(setup, port as unknown as MessagePort, (run) => this.#ofRun(run));
    return worker as Worker;
  }

  #ofRun(setup: WorkerSetup): WorkerPlatform & PartialModePlatform {
    const process = this.#process;
    process.beginRun(setup);
    const { world, peer, clock } = process;
    const { host } = peer;
    return {
      ...this.#connections(setup),
      clock,
      debug: prefixed(this.#debug, `[${setup.settings.self.name}]`),
      io: this.#files,
      openArchive: () => {
        if (world.archive === undefined) throw new Error('this schedule has no archive');
        return world.archive.open(peer, process);
      },
      directoryIdOf: () => `${host.id}/${host.clocks.bootId}`,
      archiveKeptBytesMax: world.swarm.archive?.keptBytesMax,
      wakeUps: (process.events ?? process.blocking)?.wakeUps,
      readsWaitForSyncs: peer.id % 3 !== 0,
      versions: peer.versions,
      raft: { rules: world.rules, limits: world.swarm.limits },
      lendsLogs: process.borrowers?.lends ?? false,
      logs: (machine) => {
        const logs = native.steppedLogsOpen(machine);
        process.borrowers?.watch(logs);
        return logs;
      },
      disk: (options) => {
        this.disk = new VirtualDiskThread(process, host, options);
        return this.disk;
      },
      machine: (id) => process.machines.find((machine) => machine.id === id) as VirtualStateMachine,
      openIdentity: (settings) => (settings.dir === undefined ? peer : host).openIdentity(settings),
      newIncarnation: () => peer.incarnation,
      servedTime: () => {
        const sinceMs = Math.floor(clock.wall() - peer.servedMs);
        return {
          get served() {
            return { forMs: Math.floor(peer.servedMs), sinceMs };
          },
          async close() {},
        };
      },
    };
  }

  #connections({ settings, standbyOf }: WorkerSetup) {
    const process = this.#process;
    const { world, peer, clock } = process;
    const { deployment } = peer;
    const { pages } = world;
    const cache = deployment?.names.cacheOf(peer);
    const routes: Routes | undefined = deployment && {
      linkAt: (address) =>
        deployment.specOf(peer).isRemote
          ? undefined
          : deployment.at(cache?.resolve(address) ?? '')?.process?.link,
      hostOf: (id) => deployment.sourceHostOf(world.peer(id)),
    };
    const probe = (address: string) => (this.link as VirtualLink).probe(address);
    return {
      link: (options) => {
        this.link = new VirtualLink(world, peer.id, process, options, routes);
        return this.link;
      },
      list: (_, deps) =>
        settings.isDiscovered && deployment && cache
          ? new DiscoveredList(deployment.names.readerOf(peer, process, cache), { ...deps, clock, probe })
          : new FixedList(settings.peers, settings.self, clock, { ...deps, probe }),
      directorySocket: () =>
        standbyOf && {
          dials: true,
          active: standbyOf.identity.id,
          secret: undefined,
          route: (all) => all,
          maintain() {},
          ...(pages && { requestPages: () => pages.request(process) }),
          close() {},
        },
      checkCanListen: async () => world.sharing?.checkCanListen(),
      subscribers: () => ({
        attach() {},
        announceReturn() {},
        detach() {},
        async untilReported() {},
        up() {},
        down() {},
        send() {},
        received() {},
        close() {},
      }),
    } satisfies Partial<WorkerPlatform>;
  }

  /** The kernel closes the files of the process. A presence file stays behind, without its lock. */
  end(): void {
    const { logDriver } = this.thread?.run.shards ?? {};
    logDriver?.stop();
    logDriver?.logs.close();
    this.#files.end();
    this.disk?.end();
    const isLeft = existsSync(this.#presence.path);
    this.#presence.remove();
    if (isLeft) writeFileSync(this.#presence.path, '\0');
  }
}
