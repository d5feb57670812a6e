/** `--notify` with `--use-env-proxy`. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';

const NOTIFIER = JSON.stringify(new URL('../../../src/cli/serve/notifier.ts', import.meta.url));

test('a notification goes through the proxy, unless it is for this machine', {
  timeout: 30_000,
}, async () => {
  // The server is also the proxy, which receives whole URLs.
  const requested: unknown[] = [];
  const server = createServer((request, response) => {
    requested.push(request.url);
    response.end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const program = `
    import dns from 'node:dns';
    import { Notifier } from ${NOTIFIER};
    dns.lookup = (host, _, done) => done(new Error('only the proxy may look up ' + host));
    for (const url of ['http://hooks.test/far', '${origin}/near']) {
      const notifier = new Notifier(url, 'store', console.log, { attempts: 1 });
      notifier.notify('fault', {}, 'error');
      await notifier.close();
    }`;
  const args = ['--use-env-proxy', '--input-type=module', '-e', program];
  await promisify(execFile)(process.execPath, args, { env: { HTTP_PROXY: origin } });
  expect(requested).toEqual(['http://hooks.test/far', '/near']);
});
