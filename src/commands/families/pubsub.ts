/** Commands that publish messages. `feeds/` receives them. */
import type { Argument, Bytes } from '../../native/addon.ts';
import { argument, bytes } from '../arguments.ts';
import type { Definitions } from '../definition.ts';
import * as shape from '../shapes.ts';
import type { Bulk, Reply, Sync, Variant } from '../variants.ts';

/** Commands that publish messages. */
export interface PubsubWrites<F extends Variant> {
  /**
   * Publishes a message to a channel's subscribers on all peers, and returns the subscriber count. New subscribers on
   * other peers receive the message even if they are not counted yet. Needs a majority, like a write.
   *
   * Redis: `PUBLISH`. O(subscribers of the channel + subscribed patterns).
   */
  publish(channel: Bytes, message: Argument): Reply<F, number>;
}

/** The definitions of {@link PubsubWrites}. */
export const pubsubWrites = {
  publish: {
    encode: (channel, message) => ['PUBLISH', bytes(channel, 'channel'), argument(message, 'message')],
    shape: shape.integer,
  },
} satisfies Definitions<PubsubWrites<Sync<Bulk>>>;
