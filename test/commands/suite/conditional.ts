import { TransactionError } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { failure, misuse, type Open, useSubject, wrong } from './subject.ts';

const HOUR = { ttlMs: 3_600_000 };

export function describeConditionalWrites(open: Open): void {
  describe('comparisons', () => {
    const on = useSubject(open);

    test('compareAndSet replaces only the expected value', async () => {
      expect(await on.db.compareAndSet('k', '', 'a')).toBe(false);
      expect(await on.db.compareAndSet('k', null, 'a')).toBe(true);
      expect(await on.db.compareAndSet('k', null, 'b')).toBe(false);
      expect(await on.db.compareAndSet('k', 'b', 'c')).toBe(false);
      expect(await on.db.compareAndSet('k', 'a', 1, { ex: 100 })).toBe(true);
      const both = on.db.multi().compareAndSet('k', 1, 2, { keepTtl: true }).compareAndSet('k', 1, 3);
      expect(await both.get('k').persist('k').exec()).toEqual([true, false, '2', true]);
    });

    test('compareAndDelete deletes only the expected value', async () => {
      await on.db.set('k', Buffer.of(255));
      expect(await on.db.compareAndDelete('k', Buffer.of(254))).toBe(false);
      expect(await on.db.compareAndDelete('k', Buffer.of(255))).toBe(true);
      expect(await on.db.compareAndDelete('k', Buffer.of(255))).toBe(false);
    });

    test('only strings are compared', async () => {
      await on.db.rpush('k', 'a');
      expect((await failure(() => on.db.compareAndSet('k', 'a', 'b'))).code).toBe('WRONGTYPE');
      expect((await failure(() => on.db.compareAndDelete('k', 'a'))).code).toBe('WRONGTYPE');
    });
  });

  describe('optimistic transactions', () => {
    const on = useSubject(open);

    test('concurrent transactions lose no update', async () => {
      const increment = () =>
        on.db.transaction(async (tx) => {
          const seen = Number(await tx.get('{t}n'));
          tx.set('{t}n', seen + 1);
          tx.rpush('{t}seen', seen);
          return seen;
        });
      expect((await Promise.all(Array.from({ length: 6 }, increment))).sort()).toEqual([0, 1, 2, 3, 4, 5]);
      expect((await on.db.lrange('{t}seen', 0, -1)).join('')).toBe('012345');
    });

    test('a key that is created and deleted is a conflict, also if it is read again', async () => {
      let runs = 0;
      const error = await failure(() =>
        on.db.transaction(
          async (tx) => {
            runs++;
            await tx.mget(['{t}a', '{t}b']);
            await on.db.multi().set('{t}b', 1).del('{t}b').exec();
            await tx.get('{t}b');
            tx.set('{t}a', 1);
          },
          { attempts: 2 },
        ),
      );
      expect([error.code, error.mayTakeEffect, runs, await on.db.get('{t}a')]).toEqual([
        'CONFLICT',
        false,
        2,
        null,
      ]);
    });

    test('a write to a key that was not read is no conflict', async () => {
      const key = Buffer.of(255);
      await on.db.set(key, key);
      const read = await on.bytes.transaction(
        async (tx) => [await tx.get(key), await on.db.incr(Buffer.of(254))],
        { attempts: 1 },
      );
      expect(read).toEqual([key, 1]);
    });

    test('an exception writes nothing, and counts only if the reads were consistent', async () => {
      const thrown = on.db.transaction(async (tx) => {
        const seen = await tx.get('k');
        await on.db.setnx('k', 'other');
        tx.del('k');
        throw new Error(`saw ${seen}`);
      });
      await expect(thrown).rejects.toThrow('saw other');
      expect(await on.db.get('k')).toBe('other');
    });

    test('a failed write is reported, and an aborted signal prevents the commit', async () => {
      await on.db.set('k', 'text');
      await expect(on.db.transaction((tx) => tx.incr('k'))).rejects.toThrow(TransactionError);
      const abort = new AbortController();
      const aborted = on.db.transaction((tx) => [tx.del('k'), abort.abort('enough')], {
        signal: abort.signal,
      });
      await expect(aborted).rejects.toBe('enough');
      expect(await on.db.get('k')).toBe('text');
    });

    test('reads that cannot be checked, and calls after the end, are misuse', async () => {
      const ended = await on.db.transaction((tx) => {
        tx.set('k', 1);
        expect(misuse(() => tx.get('k')).message).toMatch(/read before you write/);
        expect(misuse(() => tx.dbsize()).message).toMatch(/can read any key/);
        return tx;
      });
      expect(misuse(() => ended.del('k')).message).toMatch(/has finished/);
      expect(misuse(() => on.db.transaction(wrong([]))).message).toMatch(/takes a function/);
      expect(misuse(() => on.db.transaction(() => {}, { attempts: 0 })).message).toMatch(/at least 1/);
    });
  });

  describe('locks', () => {
    const on = useSubject(open);

    test('holders follow each other with growing tokens, and leave only the counter', async () => {
      const tokens: number[] = [];
      const work = async () => {
        await using lock = await on.db.lock('job', HOUR);
        tokens.push(lock.token);
        await on.db.set('n', Number(await on.db.get('n')) + 1);
      };
      await Promise.all(Array.from({ length: 4 }, work));
      expect(await on.db.getdel('n')).toBe('4');
      expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
      expect(await on.db.dbsize()).toBe(1);
    });

    test('after its time, a holder cannot affect the next one', async () => {
      const first = await on.db.lock('job', HOUR);
      expect(await first.extend(1)).toBe(true);
      const second = await on.db.lock('job', HOUR);
      expect(second.token).toBeGreaterThan(first.token);
      expect([await first.extend(), await first.release(), await second.release()]).toEqual([
        false,
        false,
        true,
      ]);
    });

    test('a wait ends with its time or its signal, and tokens grow after a flush', async () => {
      const { token } = await on.db.lock('job', HOUR);
      expect((await failure(() => on.db.lock('job', { ...HOUR, waitMs: 5 }))).code).toBe('LOCKED');
      const endless = { ...HOUR, waitMs: Number.POSITIVE_INFINITY, signal: AbortSignal.timeout(5) };
      await expect(on.db.lock('job', endless)).rejects.toMatchObject({ name: 'TimeoutError' });
      await on.db.flushall();
      expect((await on.db.lock('job', { ...HOUR, waitMs: 0 })).token).toBeGreaterThan(token);
      expect(misuse(() => on.db.lock('job', wrong({}))).message).toMatch(/ttlMs/);
      expect(misuse(() => on.db.lock('job', wrong(undefined))).message).toMatch(/ttlMs/);
    });
  });
}
