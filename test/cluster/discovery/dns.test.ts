/** Resolving peer addresses against a real name server. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { EmptyListError } from '../../../src/cluster/discovery/addresses.ts';
import { dnsReader, type NameService } from '../../../src/cluster/discovery/dns-reader.ts';
import { parseAddress } from '../../../src/net/address.ts';
import { peerSourceOf } from '../../../src/options/discovery.ts';
import { has } from '../../support/capabilities.ts';
import { NameServer } from './name-server.ts';

const TYPE_AAAA = 28;
/** The flags of a DNS reply with the response code 2. */
const SERVFAIL_FLAGS = 0x8182;

async function read(peers: string, service: NameService, signal = new AbortController().signal) {
  const source = peerSourceOf(peers);
  if (source?.kind !== 'host' && source?.kind !== 'srv') throw new Error(`${peers} is no DNS name`);
  return [...(await dnsReader(source, service).read(signal))].sort();
}

const recordsOf = (name: string, ...ips: string[]) => ips.map((ip) => `host-record=${name},${ip}`);

/** Returns the service of `server` behind a network that loses the queries for AAAA records, or fails them. */
async function losingAaaa(
  { servers, hostsFile, resolvConf }: NameServer,
  failure?: 'SERVFAIL',
): Promise<NameService> {
  const { host, port } = parseAddress(servers[0] ?? '');
  const relay = createSocket('udp4');
  const clients = new Map<number, number>();
  relay.on('message', (message, from) => {
    const id = message.readUInt16BE(0);
    const type = message.readUInt16BE(message.indexOf(0, 12) + 1);
    if (from.port === port) relay.send(message, clients.get(id), host);
    else if (type !== TYPE_AAAA) {
      clients.set(id, from.port);
      relay.send(message, port, host);
    } else if (failure !== undefined) {
      message.writeUInt16BE(SERVFAIL_FLAGS, 2);
      relay.send(message, from.port, host);
    }
  });
  await once(relay.bind(0, host), 'listening');
  onTestFinished(() => void relay.close());
  return { hostsFile, resolvConf, servers: [`${host}:${relay.address().port}`] };
}

describe.skipIf(!has('dnsmasq'))('a DNS name (needs dnsmasq)', () => {
  test('returns all A and AAAA records, and tracks changes', async () => {
    await using server = await NameServer.start([
      ...recordsOf('orders.test', '10.0.0.1', '10.0.0.2', 'fd00::1'),
      'local-ttl=600',
    ]);
    expect(await read('orders.test:7600', server)).toEqual([
      '10.0.0.1:7600',
      '10.0.0.2:7600',
      '[fd00::1]:7600',
    ]);
    await server.serve(recordsOf('orders.test', 'fd00::2'));
    expect(await read('orders.test:7600', server)).toEqual(['[fd00::2]:7600']);
  });

  test('returns more records than fit in a UDP packet', async () => {
    const ips = Array.from({ length: 200 }, (_, i) => `10.0.0.${i + 1}`);
    await using server = await NameServer.start(recordsOf('orders.test', ...ips));
    expect(await read('orders.test:1', server)).toHaveLength(200);
  });

  test('is tried with the search domains, in the order that ndots sets', async () => {
    await using server = await NameServer.start([
      ...recordsOf('orders.test', '10.0.0.1'),
      ...recordsOf('orders.test.svc.test', '10.0.0.2'),
      ...recordsOf('peers.svc.test', '10.0.0.3'),
    ]);
    const search = '# a comment\nsearch shop.svc.test refused.example svc.test\n';
    writeFileSync(server.resolvConf, search);
    expect(await read('orders.test:1', server)).toEqual(['10.0.0.1:1']);
    expect(await read('peers:1', server)).toEqual(['10.0.0.3:1']);
    writeFileSync(server.resolvConf, `${search}options timeout:2 ndots:5\n`);
    expect(await read('orders.test:1', server)).toEqual(['10.0.0.2:1']);
    expect(await read('orders.test.:1', server)).toEqual(['10.0.0.1:1']);
  });

  test('is resolved from the hosts file if listed there', async () => {
    await using server = await NameServer.start(recordsOf('orders.test', '10.0.0.1'));
    const lines = [
      '127.0.0.2 a Orders.test',
      '::1\torders.test # b',
      '# 127.0.0.3 orders.test',
      '127.0.0.4 c',
    ];
    writeFileSync(server.hostsFile, lines.join('\n'));
    expect(await read('orders.test:1', server)).toEqual(['127.0.0.2:1', '[::1]:1']);
  });

  test('fails if there are no records, the query is refused, or there is no server', async () => {
    await using server = await NameServer.start([]);
    await expect(read('orders.test:1', server)).rejects.toThrow('orders.test has no records');
    await expect(read('orders.test:1', server)).rejects.toBeInstanceOf(EmptyListError);
    await expect(read('orders.example:1', server)).rejects.toThrow(/E(CONN)?REFUSED orders.example/);
    await server.stop();
    await expect(read('orders.test:1', server)).rejects.toThrow('ECONNREFUSED');
  });

  test('fails if only the query for A records gets a reply', async () => {
    await using server = await NameServer.start(recordsOf('orders.test', '10.0.0.1', 'fd00::1'));
    await expect(read('orders.test:1', await losingAaaa(server))).rejects.toThrow('queryAaaa ETIMEOUT');
  });

  test('suggests the function form of peers if the server fails every AAAA query', async () => {
    await using server = await NameServer.start(recordsOf('orders.test', '10.0.0.1'));
    await expect(read('orders.test:1', await losingAaaa(server, 'SERVFAIL'))).rejects.toThrow(
      /queryAaaa ESERVFAIL orders.test.*pass a function as peers.*resolve4/,
    );
  });

  test('stops waiting for a silent server when it is aborted', async () => {
    await using server = await NameServer.start([]);
    server.freeze();
    const question = new AbortController();
    const reading = read('orders.test:1', server, question.signal);
    await sleep(100);
    question.abort();
    await expect(reading).rejects.toThrow(/ECANCELLED|aborted/);
  });

  test('with SRV records returns each target and port, unless a target does not resolve', async () => {
    const name = '_holdfast._tcp.orders.test';
    const records = [`srv-host=${name},a.test,7601`, `srv-host=${name},b.test,7602,10`];
    await using server = await NameServer.start([...records, ...recordsOf('a.test', '10.0.0.1')]);
    await expect(read(name, server)).rejects.toThrow('b.test has no records');
    await server.serve([...records, ...recordsOf('a.test', '10.0.0.1'), ...recordsOf('b.test', 'fd00::2')]);
    expect(await read(name, server)).toEqual(['10.0.0.1:7601', '[fd00::2]:7602']);
  });
});
