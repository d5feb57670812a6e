/** Players submit a good score and then a worse one. */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';

const submit = (cluster, player, score) => cluster.request('PUT', `/players/${player}`, { json: { score } });

export function createUser(cluster, name) {
  const best = [];
  async function act(round) {
    const [player, score] = [`${name}-${round}`, randomInt(1, 1_000_000)];
    await submit(cluster, player, score);
    assert.deepEqual((await submit(cluster, player, score - 1)).body, { isBest: false });
    best.push({ player, score });
  }
  return { act, best };
}

export async function check(cluster, users) {
  const best = users.flatMap((user) => user.best).sort((x, y) => y.score - x.score);
  for (const { player, score } of best) {
    assert.equal((await cluster.request('GET', `/players/${player}`)).body.score, score);
  }
  const scoresOf = (rows) => rows.map(({ score }) => score);
  for (const url of cluster.urls) {
    assert.deepEqual(
      scoresOf((await cluster.request('GET', '/top', { url })).body),
      scoresOf(best.slice(0, 10)),
    );
  }
  const flood = await Promise.all(Array.from({ length: 15 }, () => submit(cluster, 'bot', 0)));
  assert.equal(flood.filter(({ status }) => status === 429).length, 5);
  return `all ${best.length} best scores exist, and the processes share the top ten and the rate limit`;
}
