/** A running system with an application process on each of its machines. */
import type { ChildProcess } from 'node:child_process';
import { Script } from '../../test/support/script.ts';
import type { ProcessFunctions } from '../applications/process.ts';
import { compiled } from '../harness/compile.ts';
import type { System } from '../harness/result.ts';
import type { Contender, Servers } from './contender.ts';
import { type Needs, Site } from './site.ts';

/** A process that runs `applications/process.ts`. */
export type ApplicationProcess = Script<ProcessFunctions>;

/** The servers and application processes of one system. Disposing of it kills them and removes their files. */
export class Deployment implements AsyncDisposable {
  readonly contender: Contender;
  readonly system: System;
  readonly site: Site;
  readonly servers: Servers;
  readonly #program: URL;
  readonly #applications = new Map<string, ApplicationProcess>();
  readonly #visitors: ApplicationProcess[] = [];

  private constructor(contender: Contender, site: Site, servers: Servers, program: URL) {
    this.contender = contender;
    this.system = contender.describe(site.names.length);
    this.site = site;
    this.servers = servers;
    this.#program = program;
  }

  /** Starts the servers and the application processes, and resolves when all of them are connected. */
  static async start(contender: Contender, scratch: string, needs: Needs = {}): Promise<Deployment> {
    const program = await compiled(
      new URL('../applications/process.ts', import.meta.url),
      scratch,
      contender.build,
    );
    const site = await Site.open(scratch, needs);
    let deployment: Deployment | undefined;
    try {
      const started = new Deployment(contender, site, await contender.start(site), program);
      deployment = started;
      await Promise.all(site.names.map((name) => started.startApplication(name)));
      await started.untilSettled();
      return started;
    } catch (error) {
      await (deployment ?? site)[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** The application processes, in the order of their machines. */
  get applications(): ApplicationProcess[] {
    return this.site.names.map((name) => this.application(name));
  }

  /** The ids of all application processes and servers. */
  get pids(): number[] {
    const servers = this.site.names.flatMap((name) => this.servers.processes(name));
    return [...this.applications.map(({ process }) => process), ...servers].flatMap(({ pid }) => pid ?? []);
  }

  application(machine: string): ApplicationProcess {
    const application = this.#applications.get(machine);
    if (application === undefined) throw new RangeError(`machine ${machine} has no application process`);
    return application;
  }

  /** Starts a machine's application process, killing the previous one first. */
  async startApplication(machine: string): Promise<void> {
    await this.#applications.get(machine)?.stop();
    this.#applications.set(machine, new Script(this.#program, { prefix: this.site.prefix(machine) }));
    await this.#connect(machine);
  }

  /** Starts an HTTP load generator, which has no store connection and is excluded from `pids`. */
  startVisitor(): ApplicationProcess {
    const visitor: ApplicationProcess = new Script(this.#program);
    this.#visitors.push(visitor);
    return visitor;
  }

  /** Returns the processes that hold the data on a machine, or that take part in a failover there. */
  storeProcesses(machine: string): readonly ChildProcess[] {
    return this.contender.isEmbedded ? [this.application(machine).process] : this.servers.processes(machine);
  }

  /** Returns the machine of the leader or primary. */
  async leader(): Promise<string> {
    if (this.servers.primary !== undefined) return this.servers.primary();
    let leader: string | undefined;
    await this.site.until('there is a leader', async () => {
      const leads = await Promise.all(this.applications.map((application) => application.call('leads')));
      leader = this.site.names[leads.indexOf(true)];
      return leader !== undefined;
    });
    return leader ?? '';
  }

  /** Returns the leader's machine and a follower's machine. */
  async places(): Promise<{ leader: string; follower: string }> {
    const leader = await this.leader();
    return { leader, follower: this.site.names.find((name) => name !== leader) ?? leader };
  }

  /** Brings back all processes after a fault on `machine`, so that the system can survive the next one. */
  async restore(machine: string): Promise<void> {
    await this.servers.restore(machine);
    if (!this.contender.isEmbedded) await Promise.all(this.site.names.map((name) => this.#connect(name)));
    else if (this.application(machine).process.signalCode !== null) await this.startApplication(machine);
    await this.untilSettled();
  }

  /** Resolves when each application process can use the store, and the store could lose any machine. */
  async untilSettled(): Promise<void> {
    for (const name of this.site.names) {
      await this.site.until(`machine ${name} is ready`, () => this.application(name).call('isSettled'));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#applications.values(), ...this.#visitors].map((script) => script.stop()));
    await this.site[Symbol.asyncDispose]();
  }

  #connect(machine: string): Promise<void> {
    return this.application(machine).call('connect', this.servers.connection(machine));
  }
}
