import type { limits } from '../limits.js';

/** Processes that are connected, or that this process connects to. Others are refused. */
export const linkPeersMax = 255;

/** The limits that connections use. Defaults are in `limits`, and in this file. */
export type LinkLimits = { readonly linkPeersMax: number } & Pick<
  { readonly [K in keyof typeof limits]: number },
  | 'frameBytesMax'
  | 'linkQueueBytesMax'
  | 'linkTurnBytes'
  | 'linkEarlyFramesMax'
  | 'linkHandshakeMs'
  | 'linkHandshakesMax'
  | 'linkRefusalsMax'
  | 'linkClientsMax'
  | 'linkRetryMsMin'
  | 'linkRetryMsMax'
  | 'linkRefusedRetryMs'
  | 'linkPingMs'
  | 'linkStallMs'
  | 'linkSilenceMs'
  | 'linkCloseMs'
>;
