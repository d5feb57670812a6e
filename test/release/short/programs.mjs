/** Checks of the programs that a developer starts: the command line and the test runners. */
import { deepStrictEqual as assertEqual, match } from 'node:assert';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { open } from 'holdfast';
import { Redis } from 'ioredis';

const { bin, version } = JSON.parse(readFileSync('node_modules/holdfast/package.json', 'utf8'));
const HOLDFAST = join('node_modules/holdfast', bin.holdfast);

/** A runner must not see the variables of another one that has started the suite. */
const ENV = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(VITEST|FORCE_COLOR)/.test(name))),
  NO_COLOR: '1',
};

/** Runs Node.js, and resolves with all that it has printed. Rejects unless it exits with 0. */
function node(...args) {
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { env: ENV }, (error, stdout, stderr) =>
      error === null ? resolve(stdout + stderr) : reject(new Error(`${error.message}\n${stdout}`)),
    );
  });
}

/** Resolves with the two addresses that `holdfast dev` prints. */
async function addressesOf(child) {
  const urls = [];
  for await (const line of createInterface(child.stdout)) {
    urls.push(...(/^ +(?:Redis|Console) +(\S+)/.exec(line)?.slice(1) ?? []));
    if (urls.length === 2) return urls;
  }
  throw new Error('holdfast dev has ended before it was ready');
}

/** `fetch` does not connect under Wine 8, which lacks an option of TCP that it sets. */
async function textAt(url) {
  const [response] = await once(get(url, { agent: false }), 'response');
  return text(response);
}

export const CHECKS = {
  async 'holdfast rdb'() {
    const [path, store] = [join(mkdtempSync('suite-'), 'dump.rdb'), await open()];
    await store.set('saved', 'yes');
    await store.save(path);
    await store.close();
    match(await node(HOLDFAST, 'rdb', 'inspect', path), /│ keys +│ 1 +│/);
    assertEqual((await node(HOLDFAST, '--version')).trim(), version);
  },

  async 'holdfast dev'() {
    const args = ['dev', '--no-open', '--resp-port=0', '--console=0', `--dir=${mkdtempSync('suite-')}`];
    const child = spawn(process.execPath, [HOLDFAST, ...args], { env: ENV });
    child.stderr.on('data', (piece) => process.stderr.write(piece));
    const exited = once(child, 'exit');
    // The suite exits in the middle of a check if its time is over.
    process.once('exit', () => child.kill('SIGKILL'));
    try {
      const [redisUrl, consoleUrl] = await addressesOf(child);
      const client = new Redis(redisUrl);
      assertEqual(await client.incr('n'), 1);
      client.disconnect();
      match(await textAt(new URL('.', consoleUrl)), /<title>/);
      match(await textAt(new URL('help/NoQuorum', consoleUrl)), /^### HoldfastNoQuorum/);
    } finally {
      child.kill('SIGKILL');
      await exited;
    }
  },

  async 'Jest with one line of set-up'() {
    match(await node('node_modules/jest/bin/jest.js', '--config=jest/jest.config.cjs'), /Tests: +1 passed/);
  },

  async 'Vitest with one line of set-up'() {
    match(await node('node_modules/vitest/vitest.mjs', 'run', '--root=vitest'), /Tests +1 passed/);
  },
};
