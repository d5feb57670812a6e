/**
 * What the page of the demo and its server send each other. `POST demo/state` returns a {@link DemoState}, and
 * `POST demo/<action>/<peer>` begins a {@link DemoAction}. Both need the token of the console.
 */

/** The header with the token. It is the one that the page sends with the requests of the console. */
export const TOKEN_HEADER = 'x-holdfast-token';

/** A click on a button of a peer. */
export interface DemoAction {
  readonly peer: string;
  readonly action: 'kill' | 'pause' | 'resume' | 'restart';
}

/** The whole state of the demo. */
export interface DemoState {
  readonly peers: readonly {
    readonly name: string;
    readonly pid?: number | undefined;
    readonly state: 'starting' | 'running' | 'paused' | 'killed' | 'catching up';
    /** The shards that it leads. */
    readonly leads: readonly number[];
    /** The actions that are possible now. */
    readonly actions: readonly DemoAction['action'][];
  }[];
  /** The rate of acknowledged writes in the last minute or so, with the oldest first. */
  readonly writes: readonly { readonly atMs: number; readonly perSecond: number }[];
  /**
   * Actions and failovers in the same period, such as `killed a`. If an action has stopped the writes of a shard, it gets
   * `pauseMs` when they continue: the longest time in which that shard has acknowledged none.
   */
  readonly marks: readonly { readonly atMs: number; readonly text: string; readonly pauseMs?: number }[];
  readonly acknowledged: number;
  /** The last comparison of the data with the acknowledged writes. Missing before the first one. */
  readonly check?:
    | { readonly atMs: number; readonly checked: number; readonly lost: number; readonly duplicated: number }
    | undefined;
  readonly cart: {
    readonly key: string;
    /** The newest lines. */
    readonly lines: readonly { readonly item: string; readonly quantity: number }[];
    readonly lineCount: number;
  };
  /** The best players first. */
  readonly leaderboard: readonly { readonly player: string; readonly score: number }[];
  /** The newest messages first, each with the peer that has sent it and the peers that have received it. */
  readonly messages: readonly {
    readonly atMs: number;
    readonly text: string;
    readonly from: string;
    readonly receivedBy: readonly string[];
  }[];
}
