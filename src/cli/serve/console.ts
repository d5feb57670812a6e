/** The console of `holdfast serve`, and the parts that `dev` shares with it. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { codeOf, messageOf } from '../../base/kinds.ts';
import type { ConsoleServer, ServeConsoleOptions } from '../../entries/console.ts';
import { isLoopback } from '../../net/address.ts';
import { readSecret } from '../../options/environment.ts';
import type { Health } from '../../status/health.ts';
import { SECRET_VARIABLES } from '../common/arguments.ts';
import { asFileUse, asUsage, UsageError } from '../common/failure.ts';
import { warn } from '../common/output.ts';
import type { Fields } from './event-log.ts';

/** Replacements for the errors of `serveConsole`, by their `option` property. */
const USAGE_OF: Readonly<Record<string, string>> = {
  hosts: '--console-allow-hosts needs names without a scheme, such as admin.example.com',
  origins: '--console-allow-origins needs addresses without a path, such as https://admin.example.com',
};

/** The flags that determine where a console can be reached. */
export interface ConsoleAddressFlags {
  console?: number;
  consoleHost?: string;
  consoleAllowHosts?: string[];
  consoleAllowOrigins?: string[];
}

/** The flags of `holdfast serve` for its console. */
export interface ConsoleFlags extends ConsoleAddressFlags {
  consoleWritable?: boolean;
  consoleTokenFile?: string;
  consoleUser?: string;
  consolePasswordFile?: string;
}

/** Refuses flags that lack another one. */
export function checkConsoleFlags(flags: ConsoleFlags): void {
  // Variables are not refused, because an image can set them for all processes, of which only some have a console.
  const given = process.argv.find((word) => word.startsWith('--console-'));
  if (flags.console === undefined && given !== undefined)
    throw new UsageError(`${given.split('=')[0]} needs --console`);
}

/** Serves the console of the store that has `health` as its option. Only this call loads the code of the console. */
export async function startConsole(
  health: Health,
  flags: ConsoleAddressFlags,
  options: ServeConsoleOptions,
): Promise<ConsoleServer> {
  const { serveConsole } = await import('../../entries/console.ts');
  // Node would listen on all addresses for an empty host.
  const host = flags.consoleHost || undefined;
  const address = {
    port: flags.console,
    host,
    hosts: flags.consoleAllowHosts,
    origins: flags.consoleAllowOrigins,
  };
  const server = await asUsage(() => serveConsole(health, { ...address, ...options })).catch((error) => {
    if (error instanceof UsageError)
      throw new UsageError(
        USAGE_OF[(error.cause as { option?: string }).option ?? ''] ?? `the console's ${error.message}`,
      );
    if (!(error instanceof HoldfastError)) throw error;
    const flag = ['EADDRINUSE', 'EACCES'].includes(codeOf(error.cause) ?? '')
      ? '--console'
      : '--console-host';
    throw new HoldfastError(error.code, `${error.message}; change the flag ${flag}`, { cause: error });
  });
  if (host !== undefined && !isLoopback(host))
    warn(`the console on ${host} has no TLS: its token and the data are readable on the network`);
  return server;
}

/** Returns the address of a console without its token. */
export function withoutToken({ url }: ConsoleServer): string {
  return url.replace(/#.*/, '');
}

/**
 * The console of `holdfast serve`. Logs are often shipped to systems with many readers, so they never contain its token.
 * They name the file of a random token instead. A terminal is no exception, because a container logs what it prints there.
 */
export class LoggedConsole {
  #server: ConsoleServer | undefined;
  #user: ServeConsoleOptions['user'];
  /** Contains the random token of a store without a data directory. */
  #temporaryDir: string | undefined;

  /** Starts the console, and returns the fields for the log. `dir` is the data directory. */
  async open(health: Health, flags: ConsoleFlags, dir: string | undefined): Promise<Fields> {
    const { consoleTokenFile, consoleWritable: writable = false } = flags;
    const user = await userOf(flags);
    this.#user = user;
    const given = await asFileUse(() =>
      readSecret(consoleTokenFile, process.env, SECRET_VARIABLES.consoleToken, 'token'),
    );
    const { storedToken, TOKEN_FILE } = await import('../../console/token.ts');
    const tokenDir = given === undefined ? (dir ?? this.#makeTemporaryDir()) : undefined;
    const token = tokenDir === undefined ? given : await storedToken(tokenDir);
    this.#server = await startConsole(health, flags, { token, writable, ...(user && { user }) });
    const tokenFile = tokenDir === undefined ? consoleTokenFile : resolve(tokenDir, TOKEN_FILE);
    const url = withoutToken(this.#server);
    if (tokenFile !== undefined && process.stderr.isTTY)
      warn(`open the console at ${url}#token=TOKEN, with the token in ${tokenFile}`);
    return { url, writable, user: user?.username, tokenFile };
  }

  /** Warns if the open store refuses the user. Otherwise that would be noticed only when an operator needs the page. */
  async checkUser(health: Health): Promise<void> {
    if (this.#user === undefined) return;
    const { Access } = await import('../../console/access.ts');
    await new Access(health, this.#user).permissions().catch((error) => {
      rethrowBug(error);
      return warn(`--console-user: ${messageOf(error)}`);
    });
  }

  async close(): Promise<void> {
    await this.#server?.close();
    if (this.#temporaryDir !== undefined) rmSync(this.#temporaryDir, { recursive: true, force: true });
  }

  #makeTemporaryDir(): string {
    try {
      this.#temporaryDir = mkdtempSync(join(tmpdir(), 'holdfast-console-'));
      return this.#temporaryDir;
    } catch (cause) {
      rethrowBug(cause);
      const remedy = `set --console-token-file or ${SECRET_VARIABLES.consoleToken}`;
      throw new HoldfastError('IO', `cannot store a token for the console: ${messageOf(cause)}; ${remedy}`, {
        cause,
      });
    }
  }
}

async function userOf({
  consoleUser,
  consolePasswordFile,
}: ConsoleFlags): Promise<ServeConsoleOptions['user']> {
  const variable = SECRET_VARIABLES.consolePassword;
  const password = await asFileUse(() => readSecret(consolePasswordFile, process.env, variable, 'password'));
  if (consoleUser === undefined) {
    if (password === undefined) return undefined;
    // The operator expects a restriction, and the console would have all permissions.
    throw new UsageError(`--console-password-file and ${variable} need --console-user`);
  }
  if (password === undefined)
    throw new UsageError(`--console-user needs --console-password-file or ${variable}`);
  return { username: consoleUser, password };
}
