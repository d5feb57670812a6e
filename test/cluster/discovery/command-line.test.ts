/** The CLI with a DNS name that resolves to several processes. */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { has } from '../../support/capabilities.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { ROOT } from '../../support/markdown.ts';

const UNSHARE = ['--user', '--map-root-user', '--mount', '--net'];

const CHOICE = 'set --peer to one of 127.0.0.2:7600, 127.0.0.3:7600';

test.skipIf(!has('network namespaces')).each([
  [['recover'], 'does not choose a random process', CHOICE],
  [['status', '--wait-safe'], 'does not choose a random process', CHOICE],
  [['status'], 'says why each address has failed', 'ENETUNREACH 127.0.0.3:7600'],
])('%j %s (needs unshare)', (command, _, expected) => {
  using dir = temporaryDirectory();
  const hosts = join(dir.path, 'hosts');
  writeFileSync(hosts, '127.0.0.2 orders.test\n127.0.0.3 orders.test\n');
  const script = 'mount --bind "$0" /etc/hosts && RESOLV_MULTI=on exec "$@"';
  const holdfast = [process.execPath, `${ROOT}dist/cli/main.js`, ...command, '--peer', 'orders.test:7600'];
  const { stderr } = spawnSync('unshare', [...UNSHARE, 'sh', '-c', script, hosts, ...holdfast], {
    encoding: 'utf8',
    timeout: 10_000,
  });
  expect(stderr).toContain(expected);
});
