import { hostLookup } from '../../net/host-lookup.ts';
import type { PeerSource } from '../../options/discovery.ts';
import { processClock } from '../clock.ts';
import type { WorkerSetup } from '../protocol.ts';
import { type AddressReader, checkAddresses } from './addresses.ts';
import { DiscoveredList, type DiscoveryDeps, probeAddress } from './discovered-list.ts';
import { dnsReader } from './dns-reader.ts';
import { functionReader } from './function-reader.ts';
import { FixedList, type PeerList } from './peer-list.ts';

/** Creates the list that the option `peers` describes, on the shard worker. Call `start` when the `Link` listens. */
export function peerListOf(
  { settings, listPort }: Pick<WorkerSetup, 'settings' | 'listPort'>,
  deps: DiscoveryDeps,
): PeerList & { start(): void; close(): Promise<void> } {
  const { peerSource, peers, self } = settings;
  if (peerSource !== undefined) return new DiscoveredList(readerOf(peerSource, listPort), deps);
  const lookups = new Map(peers.map(({ address }) => [address, hostLookup()]));
  return new FixedList(peers, self, deps.clock ?? processClock, {
    probe: (address, signal) => probeAddress(deps, address, signal, lookups.get(address)),
    onChange: () => deps.onChange(),
    onBug: (bug) => deps.onBug(bug),
  });
}

function readerOf(source: PeerSource, listPort: WorkerSetup['listPort']): AddressReader {
  if (source.kind === 'addresses')
    return {
      label: 'the peers option',
      constant: checkAddresses(source.addresses),
      read: async () => source.addresses,
    };
  if (source.kind !== 'function') return dnsReader(source);
  if (listPort === undefined) throw new TypeError('a function in peers needs listPort');
  return functionReader(listPort);
}
