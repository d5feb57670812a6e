/**
 * The protocol between the demo page and its server. `POST demo/state` returns a {@link DemoState}, and
 * `POST demo/<action>/<peer>` starts a {@link DemoAction}. Both require the console token.
 */

/** The token header, which is the same one that console requests use. */
export const TOKEN_HEADER = 'x-holdfast-token';

/** A click on one of a peer's buttons. */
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
   * Actions and failovers in the same period, such as `killed a`. If an action stopped a shard's writes,
   * `pauseMs` is set once they resume, to the longest gap between that shard's acknowledgements.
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
  /** Messages with their sender and receivers, newest first. */
  readonly messages: readonly {
    readonly atMs: number;
    readonly text: string;
    readonly from: string;
    readonly receivedBy: readonly string[];
  }[];
}
