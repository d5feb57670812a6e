/** The requests of `protocol.ts`, without HTTP. */
import { createRequire } from 'node:module';
import { HoldfastError } from '../../base/errors.ts';
import type { Health } from '../../status/health.ts';
import { Access } from '../access.ts';
import { Watcher } from '../cluster/watcher.ts';
import type { Input } from '../input.ts';
import { edit } from '../keys/edits.ts';
import { KeyRules } from '../keys/key-rules.ts';
import { expiries, groups } from '../keys/metadata.ts';
import { RemoteSource } from '../keys/remote-source.ts';
import type { KeySource } from '../keys/source.ts';
import { tree } from '../keys/tree.ts';
import { element, keyDetails, valuePage } from '../keys/values.ts';
import type { ConsoleOptions } from '../options.ts';
import type { Calls, Empty, Streams } from '../protocol.ts';
import { commandHelp } from '../read-only.ts';
import { channels, liveCommands, liveMessages, slowLog } from './activity.ts';
import { keyAccessOf } from './key-access.ts';
import { Terminals } from './terminals.ts';

const { version } = createRequire(import.meta.url)('../../../package.json') as { version: string };

/** `signal` is aborted when the request has ended in any way, which closes its connections to the store. */
type Route<Result> = (input: Input, signal: AbortSignal) => Result;

/** The routes of one console, with the state that its requests share. */
export class Api {
  readonly #options: ConsoleOptions;
  readonly #username: string;
  readonly #access: Access;
  readonly #watcher: Watcher;
  readonly #terminals: Terminals;

  readonly calls: { readonly [Name in keyof Calls]: Route<Promise<Calls[Name]['reply']>> } = {
    session: async () => ({
      release: version,
      isWritable: this.#options.writable === true,
      user: this.#username,
    }),
    databases: async (_, signal) => ({ databases: await (await this.#source(signal)).databases() }),
    key: async (input, signal) => keyDetails(input, await this.#source(signal)),
    value: async (input, signal) => valuePage(input, await this.#source(signal), signal),
    element: async (input, signal) => element(input, await this.#source(signal)),
    expiries: async (input, signal) => expiries(input, await this.#access.connect(signal)),
    groups: async (input, signal) => groups(input, await this.#access.connect(signal)),
    edit: (input, signal) => this.#edit(input, signal),
    slowlog: (_, signal) => slowLog(this.#access, signal),
    channels: (_, signal) => channels(this.#access, signal),
    commands: async () => ({ commands: commandHelp() }),
  };

  readonly streams: { readonly [Name in keyof Streams]: Route<AsyncIterable<Streams[Name]['line']>> } = {
    state: (_, signal) => this.#watcher.lines(signal),
    tree: (input, signal) => this.#tree(input, signal),
    monitor: (_, signal) => liveCommands(this.#access, signal),
    messages: (input, signal) => liveMessages(input, this.#access, signal),
    command: (input, signal) => this.#terminals.run(input, signal),
  };

  constructor(health: Health, options: ConsoleOptions) {
    this.#options = options;
    this.#username = options.user?.username ?? 'default';
    this.#access = new Access(health, options.user);
    this.#watcher = new Watcher(health, this.#access);
    this.#terminals = new Terminals(this.#access, options.writable === true);
  }

  async #source(signal: AbortSignal): Promise<KeySource> {
    const permissions = await this.#access.permissions();
    const { data, cluster } = this.#access.opened().engine;
    if (permissions === undefined || data === undefined)
      return new RemoteSource(await this.#access.connect(signal));
    const rules = new KeyRules(permissions, this.#username);
    return keyAccessOf(data, cluster).source(rules, () => this.#access.connectTrusted(signal));
  }

  async *#tree(input: Input, signal: AbortSignal) {
    await this.#access.refuseRemoteSelectors(signal);
    yield* tree(input, await this.#source(signal), signal);
  }

  async #edit(input: Input, signal: AbortSignal): Promise<Empty> {
    if (this.#options.writable !== true) throw new HoldfastError('READONLY', 'the console is read-only');
    await edit(input, await this.#access.connect(signal));
    return {};
  }

  /** Releases what outlives a request. All requests must have ended. */
  close(): void {
    this.#terminals.close();
    this.#watcher.close();
  }
}
