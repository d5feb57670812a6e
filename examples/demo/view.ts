import { monotonicMs } from './ack-spans.ts';
import type { PeerView } from './cluster.ts';
import { number } from './result.ts';

/** The current state of the demo. */
export interface Picture {
  peers: PeerView[];
  acknowledged: number;
  writesPerSecond: number;
  writing: boolean;
  /** Set while the file is being restored. */
  restore: { keys: number; totalKeys: number } | undefined;
}

/** Displays the progress of the demo. */
export interface View {
  /** Displays an event. */
  note(text: string): void;
  /** Displays the current state. Called several times a second. */
  draw(picture: Picture): void;
  /** Closes the display. */
  close(): void;
}

/** Displays nothing, for `--json`. */
export const silentView: View = { note() {}, draw() {}, close() {} };

const PLAIN_EVERY_MS = 1_000;

/** For non-TTY output: prints each event, and the current state once a second. */
export class PlainView implements View {
  readonly #print: (line: string) => void;
  readonly #startedMs = monotonicMs();
  #drawnMs = this.#startedMs;

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  note(text: string): void {
    const seconds = (monotonicMs() - this.#startedMs) / 1_000;
    this.#print(`${seconds.toFixed(1).padStart(5)} s  ${text}`);
  }

  draw(picture: Picture): void {
    if (monotonicMs() - this.#drawnMs < PLAIN_EVERY_MS) return;
    const line = statusLine(picture);
    if (line === undefined) return;
    this.#drawnMs = monotonicMs();
    this.note(line);
  }

  close(): void {}
}

function statusLine({ restore, writing, acknowledged, writesPerSecond, peers }: Picture): string | undefined {
  if (restore !== undefined) return `restored ${percent(restore)} (${number(restore.keys)} keys)`;
  if (!writing) return undefined;
  const roles = peers.map((peer) => `${peer.name} ${peer.state === 'running' ? roleText(peer) : peer.state}`);
  return `${number(acknowledged)} writes, ${number(writesPerSecond)}/s; ${roles.join(', ')}`;
}

/** Returns restore progress as a percentage. */
export function percent({ keys, totalKeys }: { keys: number; totalKeys: number }): string {
  return `${totalKeys === 0 ? 100 : Math.floor((100 * keys) / totalKeys)}%`;
}

/** Returns `leader` or `follower` or, with several shards, the ones that the peer leads. */
export function roleText(peer: PeerView): string {
  const [first] = peer.shards;
  if (first === undefined) return peer.state;
  if (peer.shards.length === 1) return first.role;
  const led = peer.shards.filter((shard) => shard.role === 'leader').map((shard) => shard.shard);
  return led.length === 0 ? 'follower' : `leader of ${led.join(' ')}`;
}
