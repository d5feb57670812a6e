/** The production `RequestPath` of a simulated process. */
import { PartialModeClient } from '../../../src/cluster/partial/app/forwarding.ts';
import { PartialModeEngine } from '../../../src/cluster/partial/app/partial-engine.ts';
import { type HandleMode, native } from '../../../src/native/addon.ts';
import type { AsyncHandle } from '../../../src/native/addon-nonblocking.ts';
import { timeSlice } from '../../../src/native/time-slice.ts';
import type { BlockedClients } from '../../../src/requests/blocking/blocked-clients.ts';
import { RequestPath } from '../../../src/requests/path.ts';
import type { Process } from '../process.ts';

// A time slice is measured in real time, and a whole schedule is one turn of the real event loop.
timeSlice.note = () => {};

/** The end of a leader lease that has long expired. 0 would also end the commit page. */
const EXPIRED_MS = 0.001;

/** Returns a path over the shard clients of a process. Its reads wait for locks, because reader threads run in real time. */
export function requestPathOf(process: Process, blockedClients: BlockedClients): RequestPath {
  const { clients, engine, world } = process;
  return new RequestPath(inVirtualTime(process, attach(process, 'linearizable')), blockedClients, {
    shards: clients,
    afterBarrier: inVirtualTime(process, attach(process, 'afterBarrier')),
    readerThreads: { start: () => undefined },
    forwarding: engine instanceof PartialModeEngine ? PartialModeClient.forwardingOf(clients) : undefined,
    // Turns off `StallWatch`, which compares this with real time. Requests still time out in the shard worker.
    timeoutMs: Number.POSITIVE_INFINITY,
    failFast: world.swarm.failFast,
  });
}

function attach({ machines, cleanups }: Process, mode: HandleMode): AsyncHandle {
  const ids = machines.map(({ id }) => id);
  const handle = native.attach(ids, mode, false);
  cleanups.defer(() => handle.release());
  return handle as AsyncHandle;
}

function inVirtualTime(process: Process, handle: AsyncHandle): AsyncHandle {
  const method =
    (name: string) =>
    (...args: unknown[]) =>
      withLeases(process, () => Reflect.apply(Reflect.get(handle, name), handle, args));
  return new Proxy({} as AsyncHandle, { get: (_, name: string) => method(name) });
}

/** Shows the addon the virtual time and the leader leases, but only during `call`: see `VirtualStateMachine.publishLease`. */
function withLeases<T>({ machines, now, engine }: Process, call: () => T): T {
  // A store that has ended has revoked its leases directly in the addon.
  const leased = engine.peer.ended.aborted ? [] : machines.filter(({ leaseUntil }) => leaseUntil > 0);
  for (const machine of machines) machine.setClock(now);
  for (const { id, leaseUntil } of leased) native.machineSetLease(id, leaseUntil);
  try {
    return call();
  } finally {
    for (const { id } of leased) native.machineSetLease(id, EXPIRED_MS);
  }
}
