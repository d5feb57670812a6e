/** Our threads connect with the application's flags, variables, and defaults for DNS and sockets. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const THREADS = JSON.stringify(new URL('../../dist/native/threads.js', import.meta.url));
const SETTINGS = `JSON.stringify({
  authorities: process.getBuiltinModule('tls').getCACertificates().length,
  versions: [process.getBuiltinModule('tls').DEFAULT_MIN_VERSION, process.getBuiltinModule('tls').DEFAULT_MAX_VERSION],
  order: process.getBuiltinModule('dns').getDefaultResultOrder(),
  triesFamilies: process.getBuiltinModule('net').getDefaultAutoSelectFamily(),
  attemptMs: process.getBuiltinModule('net').getDefaultAutoSelectFamilyAttemptTimeout(),
  headerBytes: process.getBuiltinModule('http').maxHeaderSize,
  usesProxy: process.getBuiltinModule('http').globalAgent.options.proxyEnv !== undefined,
})`;

/** The archive's thread is started by another thread of ours. */
const inThread = (source: string) => `
  const { startThread } = await import(${THREADS});
  startThread(new URL(${JSON.stringify(`data:text/javascript,${encodeURIComponent(source)}`)}), {});`;
const PRINT = `console.log(${SETTINGS});`;

const FLAGS = [
  '--use-system-ca',
  '--use-env-proxy',
  '--tls-min-v1.3',
  '--dns-result-order ipv6first',
  '--no-network-family-autoselection',
  '--network-family-autoselection-attempt-timeout=77',
  '--max_http_header_size 9999',
  // A thread would refuse to start with these, which apply to the whole process.
  '--tls-cipher-list=HIGH',
  '--max-old-space-size=256',
].join(' ');

test.each([
  { from: 'the command line', flags: FLAGS },
  { from: 'NODE_OPTIONS', env: { NODE_OPTIONS: FLAGS } },
  { from: 'variables', env: { NODE_USE_ENV_PROXY: '1', NODE_USE_SYSTEM_CA: '1' } },
  {
    from: 'a flag that overrides another',
    flags: '--no-use-env-proxy',
    env: { NODE_OPTIONS: '--use-env-proxy' },
  },
  {
    from: 'functions',
    setUp: `process.getBuiltinModule('dns').setDefaultResultOrder('ipv4first');
      process.getBuiltinModule('net').setDefaultAutoSelectFamily(false);`,
  },
])('settings from $from reach the threads', async ({ flags, env, setUp = '' }) => {
  const program = setUp + PRINT + inThread(inThread(PRINT));
  const args = [...(flags?.split(' ') ?? []), '--input-type=module', '-e', program];
  const options = { env: { ...process.env, HTTP_PROXY: 'http://127.0.0.1:1', ...env } };
  const { stdout } = await promisify(execFile)(process.execPath, args, options);
  const [application, thread] = stdout.trim().split('\n');
  expect(thread).toBe(application);
});
