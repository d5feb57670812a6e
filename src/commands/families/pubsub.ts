/** Commands that publish messages. `feeds/` receives them. */
import type { Argument, Bytes } from '../../native/addon.js';
import { argument, bytes } from '../arguments.js';
import type { Definitions } from '../definition.js';
import * as shape from '../shapes.js';
import type { Bulk, Reply, Sync, Variant } from '../variants.js';

/** Commands that publish messages. */
export interface PubsubWrites<F extends Variant> {
  /**
   * Sends a message to the subscribers of a channel on all peers, and returns their number. New subscribers on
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
