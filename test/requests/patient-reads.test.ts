import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { HoldfastError } from '../../src/base/errors.ts';
import { type Deferred, deferred } from '../../src/base/wait.ts';
import { Attempt } from '../../src/commands/executor.ts';
import { PatientReads } from '../../src/requests/patient-reads.ts';

test('a later read never overtakes one that is retried', async () => {
  const reads = new PatientReads(() => false);
  const sent: Deferred[] = [];
  const finished: string[] = [];
  const send = () => {
    const barrier = deferred();
    sent.push(barrier);
    return barrier.promise;
  };
  for (const name of ['first', 'second']) void reads.run(send).then(() => finished.push(name));
  sent[0]?.reject(new HoldfastError('NO_QUORUM', 'no leader'));
  await nextTurn();
  for (const barrier of sent) barrier.resolve();
  await nextTurn();
  expect(finished).toEqual(['first', 'second']);
});

test.each([
  ['the store faults', false, {}, 5],
  ['the client has gone', true, {}, 1],
  [
    'its blocking command has ended',
    false,
    { attempt: Object.assign(new Attempt(), { isIgnored: true }) },
    1,
  ],
  ['it is too slow for a working leader', false, { timeoutsMax: 1 }, 4],
])('a read is retried until %s', async (_, hasGone, limits, expected) => {
  const codes = ['TIMEOUT', 'NO_QUORUM', 'TIMEOUT', 'TIMEOUT'];
  let sent = 0;
  const send = () => Promise.reject(new HoldfastError(codes[sent++] ?? 'FAULTED', 'failed'));
  await expect(new PatientReads(() => hasGone).run(send, limits)).rejects.toThrow('failed');
  expect(sent).toBe(expected);
});
