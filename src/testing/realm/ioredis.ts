/**
 * Passes values between the sandbox of Jest and the ioredis that the package has loaded outside of it. There, neither an
 * alias nor fake timers reach ioredis. The clients that an application creates itself use another copy.
 */
import { createRequire } from 'node:module';
import { isMap } from 'node:util/types';
import { adopt } from './results.ts';

type Ioredis = typeof import('ioredis');
type Transformer = (args: unknown[]) => unknown[];

let isPrepared = false;

/** Changes the installed ioredis. Further calls do nothing. */
export function prepareIoredis(): void {
  if (isPrepared) return;
  isPrepared = true;
  const { Command, default: Redis }: Ioredis = createRequire(import.meta.url)('ioredis');
  acceptForeignMaps(Command);
  const { transformReply } = Command.prototype;
  Command.prototype.transformReply = function (this: InstanceType<Ioredis['Command']>, reply) {
    const value = transformReply.call(this, reply);
    // ioredis converts the replies in a transaction afterwards, and would skip the objects of the sandbox.
    return this.name === 'exec' && !Reflect.get(this, 'replyEncoding') ? value : adopt(value);
  };
  for (const name of ['pipeline', 'multi']) {
    const apply = (start: () => { exec?: () => unknown }, self: unknown, args: unknown[]) => {
      const started = Reflect.apply(start, self, args);
      // With `pipeline: false`, the result is the promise of the command `MULTI`.
      if (started.exec !== undefined) started.exec = adoptingWithoutCallback(started.exec);
      return started;
    };
    Reflect.set(Redis.prototype, name, new Proxy(Reflect.get(Redis.prototype, name), { apply }));
  }
}

/** A caller with a callback ignores the promise, so a derived one would reject without a handler. */
function adoptingWithoutCallback(exec: () => unknown): () => unknown {
  return function (this: unknown, ...args: unknown[]) {
    const result = Reflect.apply(exec, this, args);
    return typeof args[0] === 'function' ? result : adopt(result);
  };
}

/** ioredis accepts a `Map` for commands such as `HSET`, but takes one of the sandbox for an object without fields. */
function acceptForeignMaps(Command: Ioredis['Command']): void {
  const transformers: Record<string, Transformer> = Reflect.get(Command, '_transformer').argument;
  for (const [name, transform] of Object.entries(transformers)) {
    const withOwnMaps: Transformer = (args) =>
      transform(args.map((one) => (isMap(one) ? new Map(one) : one)));
    Command.setArgumentTransformer(name, withOwnMaps as never);
  }
}
