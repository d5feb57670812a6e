/** Signals, and the start of other programs. Only the command line uses this file. */
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename, delimiter, extname, resolve } from 'node:path';
import { isMacOs, isWindows, windowsFile } from './system.ts';

/** The signals that ask a process to end. Windows reports Ctrl-Break as SIGBREAK, and a closed console as SIGHUP. */
export const END_SIGNALS = ['SIGINT', isWindows ? 'SIGBREAK' : 'SIGTERM', 'SIGHUP'] as const;

/**
 * Whether one process can send a signal to another. On Windows, `kill` ends a process at once, whatever the signal is. The
 * signals that a process receives there come from its console, which sends them to all of its processes.
 */
export const canSendSignals = !isWindows;

/** The POSIX shell. `cmd.exe` is no replacement, because it cannot pass on arguments without parsing them. */
export const SHELL = isWindows ? undefined : '/bin/sh';

/** How a user writes a command line for the shell of the system. */
export const SHELL_EXAMPLE = isWindows ? 'cmd /c "..."' : "sh -c '...'";

/** Whether programs can open windows. Without a display, `xdg-open` would start a browser in the terminal. */
export function hasDisplay(): boolean {
  return isMacOs || isWindows || Boolean(process.env.DISPLAY || process.env.WAYLAND_DISPLAY);
}

/** Returns the program and the first arguments that open a URL in the default browser. */
export function browserCommand(): [program: string, ...args: string[]] {
  if (isWindows) return [windowsFile('rundll32.exe'), 'url.dll,FileProtocolHandler'];
  return [isMacOs ? 'open' : 'xdg-open'];
}

/**
 * Like `spawn`, for a command that a user has named. On Windows, `npm` and the programs of packages are batch files, which
 * only `cmd.exe` can run.
 *
 * @throws TypeError if an argument for a batch file has a line break, at which `cmd.exe` would drop the rest.
 */
export function spawnCommand(program: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  const file = isWindows ? findOnWindows(program) : undefined;
  if (file === undefined || !/\.(cmd|bat)$/i.test(file)) return spawn(file ?? program, args, options);
  if (args.some((arg) => /[\r\n]/.test(arg)))
    throw new TypeError(`${file} is a batch file, whose arguments cannot contain line breaks`);
  // `cmd.exe` parses the arguments twice: in this line, and in the line of the batch file that passes them on.
  const line = [`"${file}"`, ...args.map((arg) => escapeForCmd(escapeForCmd(quoted(arg))))].join(' ');
  const verbatim = { ...options, windowsVerbatimArguments: true };
  return spawn(windowsFile('cmd.exe'), ['/d', '/s', '/c', `"${line}"`], verbatim);
}

/** Returns the first file on the `PATH` that has the name `program` and an extension that Windows can run. */
function findOnWindows(program: string): string | undefined {
  const extensions = ['.com', '.exe', '.bat', '.cmd'];
  const hasExtension = extensions.includes(extname(program).toLowerCase());
  const names = hasExtension ? [program] : extensions.map((extension) => program + extension);
  const folders = basename(program) === program ? (process.env.PATH ?? '').split(delimiter) : ['.'];
  return folders
    .flatMap((folder) => names.map((name) => resolve(folder.replaceAll('"', ''), name)))
    .find((path) => existsSync(path));
}

/** Quotes an argument by the rules of the C library of Windows, where backslashes are special only before a quote. */
function quoted(arg: string): string {
  if (/^[\w.:/\\@+-]+$/.test(arg)) return arg;
  return `"${arg.replace(/(\\*)"/g, '$1$1\\"').replace(/(\\+)$/, '$1$1')}"`;
}

const escapeForCmd = (text: string): string => text.replace(/[ !"%&(),;<=>^|]/g, '^$&');
