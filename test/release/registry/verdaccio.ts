/** A real npm registry on the loopback interface. It has no uplink, so it can neither read from nor write to another one. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { vi } from 'vitest';
import { freeAddress } from '../../support/cluster.ts';
import { ROOT } from '../../support/markdown.ts';

/** Returns the path of a file in this folder's own packages. */
export const installed = (path: string) => join(import.meta.dirname, 'node_modules', path);

/** A registry with one user, and its data in `dir`. */
export class Verdaccio {
  url = '';
  /** Stops the server, if it is running. */
  stop = async () => {};
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** Installs and starts the server, and returns an environment that has no Rust and knows no other registry. */
  async setUp(): Promise<NodeJS.ProcessEnv> {
    const install = "import('./tools/install.mjs').then(({ install }) => install(process.argv[1]))";
    execFileSync(process.execPath, ['-e', install, import.meta.dirname], { cwd: ROOT });
    const address = await freeAddress();
    this.url = `http://${address}/`;
    await this.restart();

    const [HOME, PATH] = [join(this.#dir, 'home'), join(this.#dir, 'home', 'bin')];
    mkdirSync(PATH, { recursive: true });
    writeFileSync(
      join(HOME, '.npmrc'),
      `registry=${this.url}\n//${address}/:_authToken=${await this.#logIn()}\naudit=false\nupdate-notifier=false\n`,
    );
    symlinkSync(process.execPath, join(PATH, 'node'));
    for (const name of ['npm', 'sh', 'git', 'tar', 'gzip', 'sed', 'dirname', 'uname']) {
      const path = execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' });
      symlinkSync(realpathSync(path.trim()), join(PATH, name));
    }
    return { HOME, PATH, npm_config_globalconfig: join(HOME, 'no-global-npmrc') };
  }

  /** Restarts the server with the same data. `rules` overrides who may read and publish the packages that it names. */
  async restart(rules: Record<string, { access: string; publish: string }> = {}): Promise<void> {
    await this.stop();
    const config = join(this.#dir, 'verdaccio.yaml');
    const settings = {
      listen: this.url,
      storage: './storage',
      auth: { htpasswd: { file: './htpasswd' } },
      packages: { ...rules, '**': { access: '$all', publish: '$authenticated' } },
      max_body_size: '200mb',
      web: { enable: false },
    };
    writeFileSync(config, JSON.stringify(settings));
    const server = spawn(process.execPath, [installed('.bin/verdaccio'), '--config', config], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    const exited = once(server, 'exit');
    this.stop = async () => {
      server.kill('SIGKILL');
      await exited;
    };
    await vi.waitFor(() => fetch(`${this.url}-/ping`), { timeout: 120_000, interval: 200 });
  }

  /** Returns the registry's document for a package. */
  async packument(name: string) {
    const response = await fetch(this.url + name, { headers: { connection: 'close' } });
    return (await response.json()) as { 'dist-tags': Record<string, string>; readme: string };
  }

  async #logIn(): Promise<string> {
    const response = await fetch(`${this.url}-/user/org.couchdb.user:maintainer`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ name: 'maintainer', password: 'only for the rehearsal' }),
    });
    return ((await response.json()) as { token: string }).token;
  }
}
