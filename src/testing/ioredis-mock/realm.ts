/**
 * Passes values between ioredis and the sandbox of Jest, which has its own `Object`, `Array`, `Map` and `Error`.
 *
 * The replacement loads ioredis outside of the sandbox, where neither the alias nor fake timers reach it. Without this
 * file, `toStrictEqual` would then fail for a reply, and the application would not recognize an error as an `Error`.
 */
import { isMap, isNativeError, isPromise } from 'node:util/types';
import type { ChainableCommander, Command } from 'ioredis';
import { ioredis } from './installed.js';

type Transformer = (args: unknown[]) => unknown[];

/** ioredis accepts a `Map` for commands such as `HSET`, but takes one of the sandbox for an object without fields. */
function acceptForeignMaps(): void {
  const transformers: Record<string, Transformer> = Reflect.get(ioredis.Command, '_transformer').argument;
  for (const [name, transform] of Object.entries(transformers)) {
    const withOwnMaps: Transformer = (args) =>
      transform(args.map((one) => (isMap(one) ? new Map(one) : one)));
    ioredis.Command.setArgumentTransformer(name, withOwnMaps as never);
  }
}

let acceptsForeignMaps = false;

/** The classes of one sandbox. */
export class Realm {
  /** Replaces the class of ioredis, which is no `Error` in the sandbox. */
  readonly ReplyError: new (
    message: string,
  ) => Error;
  /** The prototype of the sandbox for each prototype that replies and errors have. */
  readonly #prototypes: Map<unknown, object>;

  constructor(global: typeof globalThis) {
    if (!acceptsForeignMaps) acceptForeignMaps();
    acceptsForeignMaps = true;
    this.ReplyError = class ReplyError extends global.Error {};
    this.ReplyError.prototype.name = 'ReplyError';
    this.#prototypes = new Map<unknown, object>([
      [Object.prototype, global.Object.prototype],
      [Array.prototype, global.Array.prototype],
      [Error.prototype, global.Error.prototype],
    ]);
  }

  /**
   * Lets `command` settle with a value of the sandbox. Errors inside a reply are not changed yet, because ioredis finds
   * the failed commands of a transaction with `instanceof`.
   */
  adoptResultOf(command: Command): void {
    const { transformReply, reject } = command;
    command.transformReply = (reply) => this.#adopt(transformReply.call(command, reply), false);
    command.reject = (error) => reject.call(command, this.#adopt(error, true));
  }

  /** Lets `exec` of a pipeline or a transaction resolve to a value of the sandbox. */
  adoptResultsOf(pipeline: ChainableCommander): void {
    const { exec } = pipeline;
    pipeline.exec = (callback) => {
      const result = exec.call(pipeline, callback);
      // The `exec` of a transaction inside a pipeline returns that pipeline.
      return isPromise(result) && callback === undefined
        ? result.then((all) => this.#adopt(all, true))
        : result;
    };
  }

  #adopt<T>(value: T, withErrors: boolean): T {
    if (typeof value !== 'object' || value === null || (!withErrors && isNativeError(value))) return value;
    if (Array.isArray(value)) for (const item of value) this.#adopt(item, withErrors);
    const isReplyError = value instanceof ioredis.ReplyError;
    const prototype = isReplyError
      ? this.ReplyError.prototype
      : this.#prototypes.get(Object.getPrototypeOf(value));
    return prototype === undefined ? value : Object.setPrototypeOf(value, prototype);
  }
}
