/**
 * Adds to the request of a script what only the process of its caller knows. Every peer runs the script, so the
 * request has to contain it. `native/src/command/script/caller.rs` reads the result.
 */
import type { Argument } from '../native/addon.ts';
import { requestOf } from './client-api.ts';
import type { Request } from './executor.ts';

/** Matches the names of the commands that run a script. */
export const RUNS_SCRIPT = /^(eval|evalsha|fcall)(_ro)?$/;

/** The arguments of `HOLDFAST.AS` before the request of the script. */
interface ScriptCaller {
  /** The encoded permissions of the user. */
  readonly permissions: Argument;
  /** For a Redis client: the ids of its tracking inbox and of its trace, separated by a space. 0 stands for none. */
  readonly client: Argument;
  /** The result of `observeForScript`. */
  readonly observed: Argument;
}

/** The caller of a method of the store, in the order of the arguments. */
const METHOD: ScriptCaller = { permissions: '+* ~* &*', client: '', observed: '' };
const FIELDS = Object.keys(METHOD) as readonly (keyof ScriptCaller)[];

const isWrapped = ({ command }: Request): boolean => command.name.startsWith('holdfast.as');

/** Whether the request runs a script, with or without a caller. */
export function runsScript(request: Request): boolean {
  return RUNS_SCRIPT.test(request.command.name) || isWrapped(request);
}

/** Returns the arguments of a request without its caller, with the name of the command in lower case. */
export function withoutCaller(request: Request): readonly Argument[] {
  const { argv, command } = request;
  return isWrapped(request) ? argv.slice(1 + FIELDS.length) : argv.with(0, command.name);
}

/** Sets fields of the caller, and keeps the others. `request` must run a script. */
export function withCaller(request: Request, caller: Partial<ScriptCaller>): Request {
  const earlier = isWrapped(request) ? request.argv.slice(1, 1 + FIELDS.length) : [];
  const fields = FIELDS.map((field, at) => caller[field] ?? earlier[at] ?? METHOD[field]);
  const wrapper = request.command.write ? 'HOLDFAST.AS' : 'HOLDFAST.AS_RO';
  return { ...request, ...requestOf([wrapper, ...fields, ...withoutCaller(request)]) };
}
