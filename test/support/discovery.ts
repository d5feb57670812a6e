/** Shared by the tests of Sentinel and cluster clients. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { StoreStatus } from 'holdfast';
import { expect, vi } from 'vitest';
import type { ProcessCluster } from './processes.ts';

export const PATIENT = { timeout: 20_000, interval: 20 };

/** Waits until each status knows `count` ports for Redis clients. */
export async function portsKnown(statuses: () => Promise<StoreStatus>[], count: number): Promise<void> {
  const known = ({ peers }: StoreStatus) =>
    peers.filter(({ isConnected, resp }) => isConnected && resp).length;
  await vi.waitFor(async () => {
    for (const status of await Promise.all(statuses())) expect(known(status)).toBe(count);
  }, PATIENT);
}

/** Returns the addresses for Redis clients when all processes know them. The leader of shard 0 is the first. */
export async function nodesOf(cluster: ProcessCluster) {
  await portsKnown(() => cluster.names.map((name) => cluster.peer(name).ask('status')), 3);
  const leader = await cluster.leader('a');
  const nodeOf = async (name: string) => {
    return { name, host: '127.0.0.1', port: await cluster.peer(name).ask<number>('respPort') };
  };
  return Promise.all([nodeOf(leader), ...cluster.names.filter((name) => name !== leader).map(nodeOf)]);
}

/** Runs a program, and returns its output. */
export async function outputOf(program: string, ...args: unknown[]): Promise<string> {
  return (await promisify(execFile)(program, args.map(String))).stdout;
}

/** Returns the field names and types of a reply in RESP3. Equal items of an array appear once. */
export async function shapeOf(port: number | undefined, line: string): Promise<unknown> {
  const shape = (value: unknown): unknown => {
    if (value === null || typeof value !== 'object') return value === null ? null : typeof value;
    if (!Array.isArray(value)) return Object.entries(value).map(([name, item]) => [name, shape(item)]);
    return [...new Set(value.map((item) => JSON.stringify(shape(item))))];
  };
  const json = await outputOf('redis-cli', '-3', '--json', '-p', port, ...line.split(' '));
  // Redis has no metadata for a node without a host name.
  return json.startsWith('error') ? json : shape(JSON.parse(json.replaceAll(/"holdfast":"\w+"/g, '')));
}
