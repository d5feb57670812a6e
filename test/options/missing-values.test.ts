/** Each case has its own process, because an option is reported only once. */
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.ts';
import { startProgram } from '../support/program.ts';

const PRELUDE = `
  import { Keyspace, open, openShared, optionsFromEnv } from 'holdfast';
  import { consoleHandler } from 'holdfast/console';
  const dir = process.argv[1];
  const unset = (names) => Object.fromEntries(names.split(' ').map((name) => [name, undefined]));`;

const TOP_LEVEL = 'peers statefulSet dir secret tls maxMemory backup connect redis';

test.each([
  [`await open(unset('${TOP_LEVEL}')); await open(unset('dir'))`, TOP_LEVEL],
  [
    "await open({ resp: { port: 0, ...unset('tls password users aclFile') } })",
    'resp.tls resp.password resp.users resp.aclFile',
  ],
  ["await openShared('app', optionsFromEnv(unset('dir backup')))", 'dir backup'],
  [
    "optionsFromEnv({ dir }, { HOLDFAST_SECRET: '', HOLDFAST_DIR: '', HOLDFAST_BACKUP_ARCHIVE: '' })",
    'HOLDFAST_SECRET HOLDFAST_DIR HOLDFAST_BACKUP_ARCHIVE',
  ],
  ["new Keyspace(unset('maxMemory'))", 'maxMemory'],
  ["consoleHandler(await open(), { authorize: Boolean, ...unset('user') })", 'user'],
  [
    `const { port } = (await open({ resp: { port: 0 } })).respAddress;
    await open({ connect: '127.0.0.1:' + port, ...unset('dir tls password') })`,
    'tls password',
  ],
  ["await open(optionsFromEnv(unset('dir connect name logger timeoutMs'), { HOLDFAST_DIR: dir }))", ''],
  ["optionsFromEnv({ peers: 'shop:7600' }, { HOLDFAST_DIR: '', HOLDFAST_BACKUP_ARCHIVE: '' })", ''],
])('%s warns of "%s"', async (program, options) => {
  using dir = temporaryDirectory();
  const source = `${PRELUDE}\n${program};\nsetImmediate(process.exit);`;
  const args = ['--input-type=module', '--eval', source, dir.path];
  const { exitCode, stderr } = await startProgram(process.execPath, args, { env: {} }).ended;
  const warned = stderr.matchAll(
    /HOLDFAST_UNDEFINED_OPTION.* (\S+) is (?:undefined|empty), so .*silence the warning/g,
  );
  expect([exitCode, [...warned].map(([, name]) => name).join(' ')], stderr).toEqual([0, options]);
});
