import type { limits } from '../base/limits.ts';

/** Processes that are connected, or that this process connects to. Others are refused. */
export const linkPeersMax = 255;

/** The limits that connections use. Defaults are in `limits`, and in this file. */
export type LinkLimits = Readonly<
  Record<'linkPeersMax' | Extract<keyof typeof limits, 'frameBytesMax' | `link${string}`>, number>
>;
