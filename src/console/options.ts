/** The options of the console. */
import type { IncomingMessage } from 'node:http';
import { object, text, trueOrFalse, unknownNames } from '../base/option-checks.js';

/** A host name or an IP address, and an optional port. */
export const HOST = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::\d{1,5})?$/i;

/** The options that `consoleHandler` and {@link serveConsole} have in common. */
export interface ConsoleOptions {
  /** Whether the console may change data and run commands that affect the server or other clients. Default: false. */
  writable?: boolean | undefined;
  /** The ACL user for all data that the console reads or changes. Default: the user of the application's own clients. */
  user?: { username: string; password: string } | undefined;
  /**
   * The names under which browsers reach the console, such as `admin.example.com`. A name without a port allows each
   * port. `localhost` and IP addresses are always allowed, because DNS rebinding needs a name.
   */
  hosts?: readonly string[] | undefined;
  /** The origins of the page, such as `https://admin.example.com`, if a proxy replaces the header `Host`. */
  origins?: readonly string[] | undefined;
}

/** Options of `consoleHandler`. */
export interface ConsoleHandlerOptions<Request = IncomingMessage> extends ConsoleOptions {
  /**
   * Returns whether a request may use the console, for example after a look at its session. It receives the request of
   * the framework. Only `true` allows the request, and an exception refuses it. While a page
   * receives live updates, it is called again every 5 s with the same request. Such a request ends after 15 minutes.
   */
  authorize(request: Request): boolean | Promise<boolean>;
  /** The path of the console, such as `/admin/store`. Omit it if Express mounts the handler at a path. Default: `/`. */
  basePath?: string | undefined;
}

/** Options of {@link serveConsole}. */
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
  throw new TypeError(`${name} must be an array such as ['${example}']`);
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
  return {
    writable: trueOrFalse(options.writable ?? false, 'writable'),
    user: options.user === undefined ? undefined : userOf(options.user),
    hosts: listOf(options.hosts ?? [], 'hosts', HOST, 'admin.example.com'),
    origins: listOf(options.origins ?? [], 'origins', /^https?:\/\/[^/*\s]+$/, 'https://admin.example.com'),
  };
}
