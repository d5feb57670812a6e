import { connect, createServer, type Server, type Socket } from 'node:net';

/** What becomes of a piece. */
type Pass = (chunk: Buffer, into: Socket, end: () => void) => void;

/** A proxy for this address. `passes` returns how a new connection is forwarded in both directions. */
async function between(to: string, passes: () => readonly [up: Pass, down: Pass]) {
  const [host = '', port = ''] = to.split(':');
  const sockets = new Set<Socket>();
  const server: Server = createServer((near) => {
    const far = connect(Number(port), host);
    const [up, down] = passes();
    const end = (): void => {
      near.destroy();
      far.destroy();
    };
    near.on('data', (chunk: Buffer) => up(chunk, far, end));
    far.on('data', (chunk: Buffer) => down(chunk, near, end));
    for (const socket of [near, far]) {
      socket.on('error', end).on('close', end);
      sockets.add(socket);
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  const ownPort = typeof address === 'object' ? address?.port : 0;
  return {
    address: `127.0.0.1:${ownPort}`,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

const passOn: Pass = (chunk, into) => void into.write(chunk);

/** Forwards a connection. Closes it after `bytes` bytes in a direction. */
export async function cutter(to: string, direction: 'up' | 'down', bytes: number) {
  let cuts = 0;
  const proxy = await between(to, () => {
    let left = bytes;
    let isCut = false;
    const counted: Pass = (chunk, into, end) => {
      if (isCut) return;
      if (cuts > 0 || chunk.length <= left) {
        left -= chunk.length;
        into.write(chunk);
        return;
      }
      into.write(chunk.subarray(0, left), end);
      isCut = true;
      cuts++;
    };
    return direction === 'up' ? [counted, passOn] : [passOn, counted];
  });
  return {
    ...proxy,
    get cuts() {
      return cuts;
    },
  };
}

/** Proxies connections, and silently closes each one when its client sends this string, as a server might to refuse it. */
export function refuser(to: string, text: string) {
  return between(to, () => {
    let last = '';
    const watched: Pass = (chunk, into, end) => {
      const seen = last + chunk.toString('latin1');
      if (seen.includes(text)) return end();
      last = seen.slice(-text.length);
      into.write(chunk);
    };
    return [watched, passOn];
  });
}

/** Forwards connections until a client sends `text`. Then all of them stay open and silent, as after a power failure. */
export function freezer(to: string, text: string) {
  let isFrozen = false;
  const pass: Pass = (chunk, into) => {
    isFrozen ||= chunk.includes(text);
    if (!isFrozen) into.write(chunk);
  };
  return between(to, () => [pass, pass]);
}
