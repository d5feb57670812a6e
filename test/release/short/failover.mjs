/**
 * A cluster of processes that are killed in turn. This file does not import holdfast, and controls its peers over TCP,
 * so they can run on another Node.js than the caller: under Wine, for example, where no IPC channel leads to Linux.
 */
import { deepStrictEqual as assertEqual } from 'node:assert';
import { spawn } from 'node:child_process';
import { randomInt, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

const PATIENCE_MS = 120_000;
const TIMEOUTS = { timeoutMs: PATIENCE_MS, openTimeoutMs: PATIENCE_MS };

/**
 * Returns an address for each name. The ports are below those that systems give to outgoing connections, so that the
 * port of a peer is still free when the peer restarts. All are held until the last one is known, so that they differ.
 */
export async function freeAddresses(names) {
  const servers = [];
  while (servers.length < names.length) {
    const server = createServer().listen(randomInt(30_000, 32_768), '127.0.0.1');
    await once(server, 'listening').then(
      () => servers.push(server),
      () => {},
    );
  }
  const addresses = names.map((name, at) => [name, `127.0.0.1:${servers[at].address().port}`]);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return Object.fromEntries(addresses);
}

/**
 * Starts `peer.mjs`, and resolves when its store is open. `call` runs a method of the store, one at a time. `kill` is also
 * added to `kills`, so that the caller can clean up after a peer that fails to start.
 */
async function startPeer({ command: [program, ...args], cwd, env }, options, kills) {
  const server = createServer().listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  const name = options.name ?? `of ${options.dir}`;
  const port = String(server.address().port);
  const stdio = ['ignore', 'ignore', 'pipe'];
  const child = spawn(program, [...args, 'peer.mjs', port], { cwd, env, stdio });
  child.stderr.on('data', (text) => process.stderr.write(text));
  const exited = once(child, 'exit');
  let socket;
  // Wine sometimes keeps the socket of a killed process open, because its server still has a pending operation on it.
  // This end of the connection would then never close, and would keep the suite from exiting.
  async function kill() {
    child.kill('SIGKILL');
    await exited;
    child.stderr.destroy();
    socket?.destroy();
  }
  kills.push(kill);
  const ended = exited.then(([code, signal]) => {
    throw new Error(`the process of peer ${name} has ended with ${code ?? signal}`);
  });
  [socket] = await Promise.race([once(server, 'connection'), ended]).finally(() => server.close());
  const answers = createInterface(socket)
    .on('error', () => {})
    [Symbol.asyncIterator]();

  async function call(method, ...args) {
    socket.write(`${JSON.stringify({ method, args })}\n`);
    const { value: line, done } = await answers.next();
    if (done) await ended;
    const { value, error } = JSON.parse(line);
    if (error !== undefined) throw new Error(`${method} has failed on peer ${name}: ${error}`);
    return value;
  }
  await call('open', options);
  return { call, kill };
}

async function until(what, isReached) {
  const deadline = Date.now() + PATIENCE_MS;
  while (!(await isReached())) {
    if (Date.now() > deadline) throw new Error(`waited in vain until ${what}`);
    await sleep(50);
  }
}

const callAll = (peers, ...call) => Promise.all(peers.map((peer) => peer.call(...call)));

/**
 * Starts a peer for each launcher, which is `{ command, cwd, env }`: `command` is the program of Node.js with its
 * arguments, and `cwd` is a project of `install.mjs`. The first peer checks the recorded digests. Then each peer is
 * killed while it leads, and restarts from its directory. Rejects if a write is lost, or if the peers differ at the end.
 */
export async function checkFailover(launchers) {
  const names = launchers.map((_, at) => `peer-${at}`);
  const addresses = await freeAddresses(names);
  const [run, kills] = [randomUUID(), []];
  const start = (at) => {
    const options = {
      name: names[at],
      peers: addresses,
      secret: run,
      dir: `suite-${run}-${at}`,
      ...TIMEOUTS,
    };
    return startPeer(launchers[at], options, kills);
  };
  try {
    const peers = await Promise.all(names.map((_, at) => start(at)));
    await peers[0].call('checkDigests');
    for (const [at, name] of names.entries()) {
      await until(`${name} leads`, async () => {
        if ((await peers[at].call('status')).shards[0].role === 'leader') return true;
        await callAll(peers.toSpliced(at, 1), 'transfer', 0, name);
        return false;
      });
      assertEqual(await peers[at].call('incr', 'writes'), 2 * at + 1);
      await peers[at].kill();
      assertEqual(await peers[(at + 1) % peers.length].call('incr', 'writes'), 2 * at + 2);
      peers[at] = await start(at);
    }
    await until('all digests are equal', async () => new Set(await callAll(peers, 'digest')).size === 1);
    for (const writes of await callAll(peers, 'get', 'writes')) assertEqual(writes, String(2 * peers.length));
  } finally {
    await Promise.all(kills.map((kill) => kill()));
  }
}

/** Opens one directory in two processes, and kills the first. The second one needs the locks and sockets of the system. */
export async function checkSharedDirectory(launcher) {
  const [options, kills] = [{ dir: `suite-${randomInt(1e6)}`, ...TIMEOUTS }, []];
  try {
    const first = await startPeer(launcher, options, kills);
    const second = await startPeer(launcher, options, kills);
    assertEqual([await first.call('incr', 'n'), await second.call('incr', 'n')], [1, 2]);
    await first.kill();
    assertEqual(await second.call('incr', 'n'), 3);
  } finally {
    await Promise.all(kills.map((kill) => kill()));
  }
}
