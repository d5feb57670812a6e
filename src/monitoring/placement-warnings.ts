/** What is wrong with the placement of spread data, for `holdfast status` and the console. */

import { RECOVER_A_SHARD } from '../cluster/app/open-reason.js';
import type { MoveStatus } from '../engine/cluster-status.js';
import { tooFewMembersText } from '../engine/moves.js';
import { majority } from '../raft/quorum.js';

/** What a peer knows about spread data, apart from the state of each shard. */
export interface SpreadView {
  /** The option `copies`. */
  readonly copies: number;
  readonly members: readonly {
    readonly name: string;
    readonly zone: string | undefined;
    readonly isLeaving: boolean;
  }[];
  /** The running move and the planned ones. */
  readonly moves: readonly MoveStatus[];
}

/** A problem that some shards have in common. */
export interface PlacementWarning {
  readonly kind: 'unavailable' | 'copies' | 'zones';
  readonly shards: readonly number[];
  /** Begins in lower case. */
  readonly title: string;
  /** The effect, and what to do. */
  readonly detail: string;
}

interface PlacedShard {
  readonly shard: number;
  readonly leader: string | undefined;
  /** The names of the voters. */
  readonly copies?: readonly string[];
  /** Those of `copies` that run with their data. */
  readonly running: readonly string[] | undefined;
}

/** A problem of one shard. `has` continues the words "shard 3 has". */
type Finding = Pick<PlacementWarning, 'kind' | 'detail'> & { readonly has: string };

function ofCopies(
  { leader, copies = [], running = [] }: PlacedShard,
  { copies: wanted, members }: SpreadView,
  isUp: (name: string) => boolean,
): Finding[] {
  // If no peer knows the members of the shard, any member can be one of them.
  const candidates = copies.length === 0 ? members.map(({ name }) => name) : copies;
  const down = candidates.filter((name) => !isUp(name));
  if (leader === undefined) {
    const step = down.length === 0 ? 'Check their connections' : `Start ${down.join(', ')}`;
    const detail = `Calls that need these keys fail until a majority of their members is connected. ${step}. If their data is lost, ${RECOVER_A_SHARD}.`;
    const has = copies.length === 0 ? 'no leader' : `no leader among ${copies.join(', ')}`;
    return [{ kind: 'unavailable', has, detail }];
  }
  if (running.length >= wanted) return [];
  const lacking = copies.filter((name) => !running.includes(name)).join(', ');
  let step = 'Start the members without a vote, or add members';
  if (down.length > 0) step = `Start or replace ${down.join(', ')}`;
  else if (lacking !== '') step = `Wait until the data is copied to ${lacking} again`;
  const missing = lacking === '' ? '' : `, without ${lacking}`;
  const tooFew = lacking === '' ? tooFewMembersText(members.length, wanted) : undefined;
  const detail = `${tooFew ?? `Fewer failures are tolerated, so postpone deployments. ${step}`}.`;
  return [{ kind: 'copies', has: `${running.length} of ${wanted} copies${missing}`, detail }];
}

/** Five copies in three zones must share zones. That is only a problem if the loss of one zone would stop the shard. */
function ofZones({ copies = [] }: PlacedShard, { members }: SpreadView): Finding[] {
  const zones = copies.map((name) => members.find((member) => member.name === name)?.zone);
  return [...new Set(zones)].flatMap((zone) => {
    const count = zones.filter((one) => one === zone).length;
    if (zone === undefined || count < 2 || copies.length - count >= majority(copies.length)) return [];
    const detail = 'If this zone fails, the other copies are no majority. Add members in another zone.';
    return { kind: 'zones', has: `${count} of ${copies.length} copies in zone ${zone}`, detail };
  });
}

/** Returns the warnings, with one for all shards that have the same problem. `isUp` receives the name of a member. */
export function placementWarnings(
  spread: SpreadView,
  shards: readonly PlacedShard[],
  isUp: (name: string) => boolean,
): PlacementWarning[] {
  const groups = new Map<string, Finding & { readonly shards: number[] }>();
  for (const shard of shards) {
    // During a move, the old and the new member both vote for a moment, and they are often in the same zone.
    const isMoving = spread.moves.some((move) => move.shard === shard.shard && move.isRunning);
    for (const finding of [...ofCopies(shard, spread, isUp), ...(isMoving ? [] : ofZones(shard, spread))]) {
      const group = groups.get(finding.has) ?? { ...finding, shards: [] };
      groups.set(finding.has, group);
      group.shards.push(shard.shard);
    }
  }
  return [...groups.values()].map(({ has, ...group }) => {
    const numbers = group.shards.join(', ');
    return {
      ...group,
      title: group.shards.length === 1 ? `shard ${numbers} has ${has}` : `shards ${numbers} have ${has}`,
    };
  });
}
