/** The options of the console. */
import type { IncomingMessage } from 'node:http';
import { object, text, trueOrFalse, unknownNames } from '../base/option-checks.ts';
import { refuseIfMissing } from '../options/missing-values.ts';

/** A host name or an IP address, and an optional port. */
export const HOST = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::\d{1,5})?$/i;

/** The options that `consoleHandler` and {@link serveConsole} have in common. */
export interface ConsoleOptions {
  /** Whether the console may change data and run commands that affect the server or other clients. Default: false. */
  writable?: boolean | undefined;
  /** The ACL user for all data that the console reads or changes. Default: the user of the application's own clients. */
  user?: { username: string; password: string } | undefined;
  /**
   * Host names that browsers may use to reach the console, such as `admin.example.com`. A name without a port matches
   * any port. `localhost` and IP addresses are always allowed, because DNS rebinding requires a domain name.
   */
  hosts?: readonly string[] | undefined;
  /** Allowed page origins, such as `https://admin.example.com`. Set this if a proxy rewrites the `Host` header. */
  origins?: readonly string[] | undefined;
}

/** Options for `consoleHandler`. */
export interface ConsoleHandlerOptions<Request = IncomingMessage> extends ConsoleOptions {
  /**
   * Decides whether a request may use the console, for example by checking its session. Receives the framework's
   * request object. Only `true` grants access; throwing denies it. A live-update request is rechecked every 5 s and
   * closed after 15 minutes.
   */
  authorize(request: Request): boolean | Promise<boolean>;
  /** The path of the console, such as `/admin/store`. Omit it if Express mounts the handler at a path. Default: `/`. */
  basePath?: string | undefined;
}

/** Options for {@link serveConsole}. */
export interface ServeConsoleOptions extends ConsoleOptions {
  /** Default: a free port. */
  port?: number | undefined;
  /** The address to listen on. The console has no TLS, so use a tunnel or a proxy for other machines. Default: `127.0.0.1`. */
  host?: string | undefined;
  /** The secret in the URL, with at least 16 characters. Default: a random one. With `port`, a store with `dir` keeps it in its file `console-token`. */
  token?: string | undefined;
}

function listOf(value: unknown, name: string, form: RegExp, example: string): string[] {
  if (Array.isArray(value) && value.every((item) => typeof item === 'string' && form.test(item)))
    return value.map((item) => item.toLowerCase());
  throw Object.assign(new TypeError(`${name} must be an array such as ['${example}']`), { option: name });
}

function userOf(user: NonNullable<ConsoleOptions['user']>): ConsoleOptions['user'] {
  unknownNames(
    object(user, 'user', "{ username: 'viewer', password }"),
    ['username', 'password'],
    'option',
    'user',
  );
  if (typeof user.password !== 'string') throw new TypeError('user.password must be a string');
  return { username: text(user.username, 'user.username'), password: user.password };
}

/** @internal Returns a checked copy of the common options. `others` are the names of the caller's own options. */
export function checkOptions(options: ConsoleOptions, others: readonly string[]): ConsoleOptions {
  unknownNames(object(options, 'options', '{ writable: true }'), [
    'writable',
    'user',
    'hosts',
    'origins',
    ...others,
  ]);
  refuseIfMissing(options, 'user', "the console has the permissions of the application's own clients");
  return {
    writable: trueOrFalse(options.writable ?? false, 'writable'),
    user: options.user === undefined ? undefined : userOf(options.user),
    hosts: listOf(options.hosts ?? [], 'hosts', HOST, 'admin.example.com'),
    origins: listOf(options.origins ?? [], 'origins', /^https?:\/\/[^/*\s]+$/, 'https://admin.example.com'),
  };
}
