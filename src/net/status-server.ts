import { logBug } from '../base/bugs.ts';
import { protocolError, toHoldfastError } from '../base/errors.ts';
import { anything } from '../base/json-shape.ts';
import { type Frame, FrameKind } from './codec/frame.ts';
import { decodeJson, encodeJson } from './codec/json-body.ts';
import type { Connection } from './connection.ts';
import type { LinkLimits } from './limits.ts';

/** The reply to a status request. */
export type StatusReply =
  | { readonly ok: true; readonly value: unknown }
  | { readonly ok: false; readonly code: string; readonly message: string };

/** The server side of connections for status requests. Each client may send one at a time, which `getStatus` must check. */
export class StatusServer {
  readonly #limits: LinkLimits;
  readonly #getStatus: (request: unknown) => unknown;
  readonly #clients = new Set<Connection>();

  constructor(bounds: LinkLimits, getStatus: (request: unknown) => unknown) {
    this.#limits = bounds;
    this.#getStatus = getStatus;
  }

  get full(): boolean {
    return this.#clients.size >= this.#limits.linkClientsMax;
  }

  add(client: Connection): void {
    this.#clients.add(client);
    let busy = false;
    const frame = (received: Frame): void => {
      if (received.kind === FrameKind.bye) {
        client.destroy();
        return;
      }
      if (received.kind !== FrameKind.statusRequest)
        throw protocolError('this connection is only for status requests');
      if (busy) throw protocolError('a second status request before the reply to the first one');
      busy = true;
      const request = decodeJson(received.body, anything, 'status request');
      void this.#reply(request).then((reply) => {
        busy = false;
        client.send(encodeJson(FrameKind.statusReply, reply));
      });
    };
    const closed = (): void => {
      this.#clients.delete(client);
    };
    client.setOwner({ frame, closed }, `status client ${client.label}`, this.#limits.frameBytesMax);
  }

  tick(late: boolean): void {
    const { linkPingMs, linkSilenceMs } = this.#limits;
    for (const client of this.#clients) {
      client.pingIfIdle(linkPingMs / 2);
      if (!late && client.silentMs >= linkSilenceMs) client.destroy();
    }
  }

  async close(bye: Uint8Array): Promise<void> {
    const leaving = Array.from(this.#clients, (client) => client.closeWith(bye, this.#limits.linkCloseMs));
    this.#clients.clear();
    await Promise.all(leaving);
  }

  async #reply(request: unknown): Promise<StatusReply> {
    try {
      return { ok: true, value: await this.#getStatus(request) };
    } catch (error) {
      // The reply has no stack, so a bug is also reported here.
      logBug(error);
      const { code, message } = toHoldfastError(error);
      return { ok: false, code, message };
    }
  }
}
