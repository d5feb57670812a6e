/** Linux discards a signal for process 1 of a container unless it has a handler. No command may lose a SIGTERM that way. */
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { childrenOf, killedAfterTest, printed, type Running } from '../../cli/run-cli.ts';
import { has } from '../../support/capabilities.ts';
import { freeAddress, temporaryDirectory } from '../../support/cluster.ts';
import { ROOT } from '../../support/markdown.ts';
import { startProgram } from '../../support/program.ts';
import { imageOf } from '../kubernetes/kubelet/images.ts';

const UNSHARE = ['--user', '--map-root-user', '--pid', '--fork', '--kill-child'];
const MAIN = join(ROOT, 'dist/cli/main.js');
const SERVE = ['serve', '--max-memory-policy', 'allkeys-lru', '--resp-port', '0'];
const EXIT_AFTER_SIGTERM = 143;

const moduleOf = (code: string): string => `data:text/javascript,${encodeURIComponent(code)}`;

/** Sends SIGTERM to process 1 when the entry point imports the rest of the command line. */
const SIGTERM_WHILE_LOADING = moduleOf(`
  import { register } from 'node:module';
  register(${JSON.stringify(
    moduleOf(`export function resolve(specifier, context, next) {
      if (specifier === './run.js') process.kill(1, 'SIGTERM');
      return next(specifier, context);
    }`),
  )});`);

/** Sends SIGTERM to process 1 before the first line of the program, and allows time for an init process to forward it. */
const SIGTERM_BEFORE_FIRST_LINE = moduleOf(`
  process.kill(1, 'SIGTERM');
  await new Promise((resolve) => setTimeout(resolve, 5_000));`);

function startAsProcessOne(command: readonly string[], options = {}): Running {
  return killedAfterTest(startProgram('unshare', [...UNSHARE, ...command], options));
}

async function terminate({ child, ended }: Running): Promise<number | null> {
  for (const pid of await childrenOf(child.pid)) process.kill(pid, 'SIGTERM');
  return (await ended).exitCode;
}

describe.skipIf(!has('pid namespaces'))('as process 1 (needs unshare)', () => {
  test('serve exits at a SIGTERM that arrives while it loads', async () => {
    const { ended } = startAsProcessOne([
      process.execPath,
      '--import',
      SIGTERM_WHILE_LOADING,
      MAIN,
      ...SERVE,
    ]);
    // If the modules load first, the handler of `serve` takes the signal, and exits with 0.
    expect([0, EXIT_AFTER_SIGTERM]).toContain((await ended).exitCode);
  });

  test('a command without a handler of its own exits at SIGTERM', async () => {
    const announce = moduleOf(`
      import { subscribe } from 'node:diagnostics_channel';
      subscribe('net.client.socket', () => console.log('connecting'));`);
    const status = ['status', '--wait-safe', '600', '--peer', await freeAddress()];
    const running = startAsProcessOne([process.execPath, '--import', announce, MAIN, ...status]);
    await printed(running, /connecting/);
    expect(await terminate(running)).toBe(EXIT_AFTER_SIGTERM);
  });

  test('serve still closes its store at a later SIGTERM', async () => {
    const running = startAsProcessOne([process.execPath, MAIN, ...SERVE]);
    await printed(running, / ready /);
    expect(await terminate(running)).toBe(0);
    expect(running.stdout()).toContain(' closed ');
  });

  test.skipIf(!has('tini')).each(['holdfast', 'orders'])(
    'the image %s exits at a SIGTERM that arrives while Node.js starts (needs tini)',
    async (name) => {
      using dir = temporaryDirectory();
      symlinkSync(process.execPath, join(dir.path, 'node'));
      symlinkSync(MAIN, join(dir.path, 'holdfast'));
      writeFileSync(join(dir.path, 'main.js'), '');
      const { entrypoint, cmd } = imageOf(name);
      const env = {
        PATH: `${dir.path}:${process.env.PATH}`,
        NODE_OPTIONS: `--import="${SIGTERM_BEFORE_FIRST_LINE}"`,
      };
      const { ended } = startAsProcessOne([...entrypoint, ...cmd], { cwd: dir.path, env });
      expect((await ended).exitCode).toBe(EXIT_AFTER_SIGTERM);
    },
  );
});
