/** Compose projects in which to follow a page: on a Docker engine, or on a stand-in for one. */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { Machines } from '../../chaos/machines.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { type Running, startProgram } from '../../support/program.ts';
import { Guide, WAIT } from '../../system/deploy/guide.ts';
import { sh } from '../../system/kubernetes/host.ts';
import { signalContainer } from '../../system/kubernetes/kubelet/sandbox.ts';
import { baseImage, build, enter, type Image } from './image.ts';

/** The services, the containers of `docker compose run`, and the reader's terminal. */
const HOSTS = ['web', 'worker', 'redis', 'run', 'reader'];

interface Service {
  readonly build?: string;
  readonly init?: boolean;
  readonly command: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly volumes?: readonly string[];
}

/** Runs every command unchanged. */
export class DockerProject extends Guide {
  override async [Symbol.asyncDispose](): Promise<void> {
    console.log(await this.run('docker compose logs; docker compose down --volumes --remove-orphans'));
    await super[Symbol.asyncDispose]();
  }
}

/**
 * Interprets `docker compose` commands. Each container has its own root, and pid, network, mount and UTS namespaces.
 * `restart`, `depends_on`, `ports` and `stop_grace_period` are ignored.
 */
export class NamespaceProject extends Guide {
  readonly #state = temporaryDirectory();
  readonly #base = baseImage(join(this.#state.path, 'base'));
  readonly #machines: Machines;
  readonly #containers = new Map<string, { running: Running; configuration: string }>();
  #built: Image | undefined;

  private constructor(machines: Machines) {
    super();
    this.#machines = machines;
    this.replaced.set('127.0.0.1:3000', `${machines.host('web')}:3000`);
  }

  static async open(): Promise<NamespaceProject> {
    return new NamespaceProject(await Machines.open(HOSTS));
  }

  override async run(line: string): Promise<string> {
    let output = '';
    try {
      for (const command of line.split(/ && (?=docker )/)) output += await this.#interpret(command);
    } catch (cause) {
      const logs = [...this.#containers].map(([name, { running }]) => `${name}:\n${running.output()}`);
      throw new Error(`${line} has failed\n${logs.join('\n')}`, { cause });
    }
    return output;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop([...this.#containers.keys()], 'SIGKILL');
    await this.#machines[Symbol.asyncDispose]();
    this.#state.remove();
    await super[Symbol.asyncDispose]();
  }

  get #services(): Record<string, Service> {
    return parse(readFileSync(join(this.cwd, 'compose.yaml'), 'utf8'), { merge: true }).services;
  }

  async #interpret(line: string): Promise<string> {
    if (line.startsWith('curl ')) return super.run(`no_proxy='*' ${this.#onNetwork('reader')} ${line}`);
    if (!line.startsWith('docker compose ')) return super.run(line);
    const [, service, command] = /^docker compose run --rm (?:-T )?(\w+) (.*)/.exec(line) ?? [];
    if (service !== undefined) return super.run(`${await this.#create(service, 'run')} ${command}`);
    await this.#manage(line.split(' ').slice(2));
    return '';
  }

  async #manage([verb, ...args]: string[]): Promise<void> {
    const operands = args.filter((arg) => !arg.startsWith('-'));
    const names = operands.length > 0 ? operands : Object.keys(this.#services);
    if (verb === 'build' || args.includes('--build'))
      this.#built = await build(
        await this.#base,
        this.cwd,
        readFileSync(join(this.cwd, 'Dockerfile'), 'utf8'),
      );
    if (args.includes('--remove-orphans'))
      await this.#stop(HOSTS.filter((name) => !(name in this.#services)));

    if (verb === 'up') await Promise.all(names.map((name) => this.#up(name)));
    else if (verb === 'stop' || verb === 'down') await this.#stop(names);
    else if (verb === 'kill') await this.#stop(names, 'SIGKILL');
    else if (verb === 'cp') await this.#copyOut(operands);
    else if (verb !== 'build') throw new Error(`the tests do not know docker compose ${verb}`);
    if (args.includes('--volumes')) this.#removeVolumes(names);
  }

  /** Like Compose, keeps a container whose image and settings are unchanged. */
  async #up(name: string): Promise<void> {
    const service = this.#services[name];
    const configuration = JSON.stringify([service, await this.#imageOf(name)]);
    if (this.#containers.get(name)?.configuration === configuration) return;
    await this.#stop([name]);
    // The official Redis image turns protected mode off.
    const command = service?.command.replace('redis-server', '$& --protected-mode no');
    const running = startProgram('sh', ['-c', `exec ${await this.#create(name, name)} ${command}`]);
    this.#containers.set(name, { running, configuration });
  }

  /** Stricter than Docker: after SIGTERM, a container must exit by itself, with code 0. */
  async #stop(names: readonly string[], signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const stopping = [...this.#containers].filter(([name]) => names.includes(name));
    for (const [, { running }] of stopping) signalContainer(running, signal);
    for (const [name, { running }] of stopping) {
      if (signal === 'SIGTERM') await expect.poll(() => running.child.exitCode, WAIT).toBe(0);
      else running.child.kill(signal);
      await running.ended;
      this.#containers.delete(name);
    }
  }

  /** Creates a container's files, and returns the command that runs its arguments there. */
  async #create(name: string, host: string): Promise<string> {
    const { init, environment } = this.#services[name] ?? expect.fail(`${name} is not a service`);
    const [image, volumes] = [await this.#imageOf(name), this.#volumesOf(name)];
    const root = mkdtempSync(join(this.#state.path, 'container-'));
    await sh(`cp -alT ${image.root} ${root}; rm -f ${root}/etc/hosts`);
    writeFileSync(
      join(root, 'etc/hosts'),
      HOSTS.map((one) => `${this.#machines.host(one)} ${one}\n`).join(''),
    );
    // A new volume copies its mount point from the image, with the owner. Without one, it belongs to root.
    for (const [to, from] of Object.entries(volumes))
      if (!existsSync(from)) await sh(`cp -aT ${root}${to} ${from} || mkdir -p ${from}`);
    const variables = Object.entries({ npm_config_update_notifier: false, ...environment }).map((pair) =>
      pair.join('='),
    );
    return `${this.#onNetwork(host)} env -i ${[...image.variables, ...variables].join(' ')} ${enter({ ...image, root }, volumes)} ${init ? 'tini --' : ''}`;
  }

  async #imageOf(name: string): Promise<Image> {
    if (this.#services[name]?.build === undefined) return { ...(await this.#base), workdir: '/data' };
    return this.#built ?? expect.fail('the image has not been built');
  }

  /** Maps a service's mount points to directories on the host. */
  #volumesOf(name: string): Record<string, string> {
    const pairs = this.#services[name]?.volumes?.map((volume) => volume.split(':')) ?? [];
    return Object.fromEntries(pairs.map(([volume, to]) => [to, join(this.#state.path, `volume-${volume}`)]));
  }

  #removeVolumes(names: readonly string[]): void {
    for (const path of names.flatMap((name) => Object.values(this.#volumesOf(name))))
      rmSync(path, { recursive: true, force: true });
  }

  async #copyOut([source = '', target]: readonly string[]): Promise<void> {
    const [name = '', path = ''] = source.split(':');
    await super.run(`cp ${path.replace(/^\/\w+/, (to) => this.#volumesOf(name)[to] ?? to)} ${target}`);
  }

  #onNetwork(host: string): string {
    return `nsenter --net=${this.#machines.networkNamespace(host)}`;
  }
}
