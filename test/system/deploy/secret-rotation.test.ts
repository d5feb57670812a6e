/** The rotation in `docs/operations/security.md`, on real processes. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { deriveKeys } from '../../../dist/net/secret-keys.js';
import { probePeer } from '../../../dist/net/status-client.js';
import { run } from '../../cli/run-cli.ts';
import { freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { assertEachWriteOnce, type HammerResult, PeerProcess } from '../../support/processes.ts';

const OLD = 'the old secret,\nwhich has two lines';
const NEW = 'the new secret of the peers';
const MEMBERS = ['a', 'b', 'c'];
/** The replica accepts no connections, so it works only if the members accept the secret with which it dials. */
const NAMES = [...MEMBERS, 'replica'];
const WAIT_MS = 60_000;

/** Processes that write for as long as they run. `a` has the option, `b` the variable, and the others the file. */
class Deployment {
  readonly results: HammerResult[] = [];
  readonly #dir = temporaryDirectory();
  readonly fileEnv = { HOLDFAST_SECRET_FILE: join(this.#dir.path, 'secret') };
  readonly #peers: Record<string, string>;
  readonly #processes = new Map<string, PeerProcess>();
  #sources: Record<string, { secret?: string | string[]; env?: object }> = {};

  constructor(peers: Record<string, string>) {
    this.#peers = peers;
    onTestFinished(async () => {
      await Promise.all([...this.#processes.values()].map((peer) => peer.kill()));
      this.#dir.remove();
    });
  }

  peer(name: string): PeerProcess {
    return this.#processes.get(name) as PeerProcess;
  }

  setSecret(secret: string | string[]): void {
    const text = typeof secret === 'string' ? secret : JSON.stringify(secret);
    writeFileSync(this.fileEnv.HOLDFAST_SECRET_FILE, `${text}\n`);
    this.#sources = { a: { secret }, b: { env: { HOLDFAST_SECRET: text } } };
  }

  async start(name: string): Promise<void> {
    const peer = new PeerProcess(this.#dir.path);
    this.#processes.set(name, peer);
    const { secret, env } = this.#sources[name] ?? { env: this.fileEnv };
    const role = MEMBERS.includes(name) ? { dir: join(this.#dir.path, name) } : { replica: true };
    await peer.ask('open', { name, peers: this.#peers, secret, ...role }, { env });
    const tag = `${name}${this.results.length}`;
    await peer.ask('startHammer', { key: 'count', list: 'ids', width: 2, tag, pauseMs: 20 });
  }

  async stopWriting(name: string): Promise<void> {
    this.results.push(await this.peer(name).ask<HammerResult>('stopHammer'));
  }

  async restart(name: string): Promise<void> {
    const peer = this.peer(name);
    await expect.poll(() => peer.ask('safeToStop'), { timeout: WAIT_MS }).toBe(true);
    await this.stopWriting(name);
    await peer.ask('close');
    await peer.kill();
    await this.start(name);
  }
}

test('a rotation under load fails no call, and the old secret is refused afterwards', {
  timeout: 4 * WAIT_MS,
}, async () => {
  const peers = await freePeers(MEMBERS);
  const deployment = new Deployment(peers);
  deployment.setSecret(OLD);
  await Promise.all(NAMES.map((name) => deployment.start(name)));

  for (const secret of [[OLD, NEW], [NEW, OLD], NEW]) {
    deployment.setSecret(secret);
    // Like the `preStop` hook in Kubernetes, this reads the new file while the peer still has the previous one.
    expect(await run(['status', '--peer', peers.c ?? ''], deployment.fileEnv)).toMatchObject({
      stderr: '',
      stdout: expect.stringContaining('leader'),
    });
    for (const name of NAMES) await deployment.restart(name);
  }

  for (const name of NAMES) await deployment.stopWriting(name);
  const stored = await deployment.peer('a').ask<string[]>('call', 'LRANGE', 'ids', '0', '-1');
  assertEachWriteOnce(stored, deployment.results);
  const old = { secret: await deriveKeys([OLD]) };
  for (const address of Object.values(peers))
    await expect(probePeer(address, old, WAIT_MS)).rejects.toThrow('the secret differs');
});
