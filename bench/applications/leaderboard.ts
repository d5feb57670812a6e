/** The leaderboard of a game in a sorted set. */
import { type Application, dataTypesOf, expectEqual } from './application.ts';
import { fill, randomFor, skewed } from './data.ts';

const KEY = 'leaderboard';
const PLAYERS = 20_000;
const SHOWN = 10;
/** One request in this many adds points. The rest fetch the top players and the caller's rank. */
const REQUESTS_PER_SCORE = 5;

const playerOf = (at: number): string => `player:${at}`;

/** Each list must be in order, and in the end the scores must add up to the points that were added. */
export const leaderboard: Application = {
  prepare: (client) =>
    fill(
      PLAYERS,
      (at) => [playerOf(at), ''],
      (entries) =>
        dataTypesOf(client).addMembers(
          KEY,
          entries.map(([player]) => player),
        ),
    ),
  async start(client, place) {
    const { commands, top } = dataTypesOf(client);
    const random = randomFor(place);
    const drawPlayer = skewed(random, PLAYERS);
    const tally = { points: 0 };
    const request = async (): Promise<void> => {
      const player = playerOf(drawPlayer());
      if (random.once(REQUESTS_PER_SCORE)) {
        const points = 1 + random.below(100);
        await commands.zincrby(KEY, points, player);
        tally.points += points;
        return;
      }
      const [best, rank] = await Promise.all([top(KEY, SHOWN), commands.zrevrank(KEY, player)]);
      const isInOrder = best.every(({ score }, at) => score <= (best[at - 1]?.score ?? score));
      if (rank === null || best.length !== SHOWN || !isInOrder) {
        throw new Error(
          `wrong result: ${player} has rank ${rank}, and the top players are ${JSON.stringify(best)}`,
        );
      }
    };
    return { request, tally };
  },
  async check(client, { points }) {
    const all = await dataTypesOf(client).top(KEY, PLAYERS);
    const scores = all.reduce((sum, { score }) => sum + score, 0);
    expectEqual('the sum of all scores', scores, points);
  },
};
