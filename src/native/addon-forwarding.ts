/** The types of the native functions that bring the events of a shard to the processes that lack it. */

/** Both sides of one shard on its worker. See `native/src/keyspace/changes/forwarding/`. */
export interface NativeForwarding {
  /** The id that the wake-up socket reports when there are new requests, or events that no entry has caused. */
  readonly id: number;
  /** Stops the events of this process's own keyspace. Must be called between two entries. */
  becomeGuest(): void;
  /** Continues with the events of this process's own keyspace. Returns false if that needs further entries. */
  becomeHolder(): boolean;
  /** Lets the next requests contain everything, for a new outlet. */
  connect(): void;
  /** The outlet sends no more events. Empties the client-side caches that may miss one. */
  disconnect(): void;
  /** Returns the next changes of the subscriptions and awaited keys, or `null` if there are none. */
  takeRequest(): Buffer | null;
  /** Delivers the result of `takeEvents`. Returns false if it is malformed. */
  receive(events: Uint8Array): boolean;
  /** The leader has applied the entry at `index`, so later subscriptions and feeds begin after it. */
  noteApplied(index: number): void;
  /** Passes the result of `takeRequest` to an outlet, which the first call creates. Returns false if it is malformed. */
  request(outlet: number, request: Uint8Array): boolean;
  /** Returns the next events of an outlet. With `reportsProgress`, a higher log index alone counts as one. */
  takeEvents(outlet: number, reportsProgress: boolean): Buffer | null;
  /** Returns whether a call of `takeEvents` since the last call has not returned all that was due. */
  takeHasMore(): boolean;
  removeOutlet(outlet: number): void;
  /** Frees the old events that all outlets have read. Must be called regularly. */
  trim(): void;
  close(): void;
}

/** A part of the addon. */
export interface NativeForwardings {
  /** Starts to record the events of the state machine `id`, with this process as a guest. Throws `CLOSED` or `IO`. */
  forwardingOpen(id: number, shard: number, shards: number, socket: number): NativeForwarding;
}
