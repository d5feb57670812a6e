/** `store.json()`: the conversion of values, schemas, and misuse. `test/libraries/schemas.test.ts` uses Zod. */
import { Keyspace, open, type StandardSchema } from 'holdfast';
import { afterAll, beforeEach, describe, expect, expectTypeOf, test } from 'vitest';

const store = await open();
afterAll(() => store.close());
beforeEach(() => store.flushall());

/** Accepts `{ at: string }`, and converts it to a `Date`. */
const visit: StandardSchema<{ at: string }, Date> = {
  '~standard': {
    validate(value) {
      const at = (value as { at?: unknown } | null)?.at;
      if (typeof at === 'string') return { value: new Date(at) };
      return { issues: [{ message: 'expected a string', path: [{ key: 'at' }] }] };
    },
  },
};
const slowVisit: typeof visit = {
  '~standard': { validate: async (value) => visit['~standard'].validate(value) },
};
const AT = '2024-01-02T03:04:05.000Z';

describe('values', () => {
  test.each([[{ name: 'Änn', tags: ['a'], age: 1.5 }], [[1, 2]], ['text'], [''], [0], [false], [null]])(
    '%j is stored as JSON text in a string',
    async (value) => {
      await store.json().set('k', value);
      expect(await store.get('k')).toBe(JSON.stringify(value));
      expect(await store.json().get('k')).toEqual(value);
      expect(await store.bytes.json().get(Buffer.from('k'))).toEqual(value);
    },
  );

  test('a missing key is undefined', async () => {
    const value = await store.json<{ name: string }>().get('k');
    expectTypeOf(value).toEqualTypeOf<{ name: string } | undefined>();
    expect(value).toBeUndefined();
  });

  test('without a schema, reads have the type of what JSON returns', async () => {
    type Tree = { at: Date; children: Tree[]; note?: string; pair: [Date, undefined]; show(): string };
    const tree: Tree = { at: new Date(AT), children: [], pair: [new Date(AT), undefined], show: () => '' };
    const value = await store.json<Tree>().getOrCompute('k', () => tree);
    expect(value).toEqual({ at: AT, children: [], pair: [AT, null] });
    expectTypeOf(value.at).toEqualTypeOf<string>();
    expectTypeOf(value.children[0]?.at).toEqualTypeOf<string | undefined>();
    expectTypeOf(value.note).toEqualTypeOf<string | undefined>();
    expectTypeOf(value.pair).toEqualTypeOf<[string, null]>();
    expectTypeOf(value).not.toHaveProperty('show');
    expectTypeOf(await store.json<Date | null>().get('none')).toEqualTypeOf<string | null | undefined>();
    expectTypeOf(await store.json().getOrCompute('k', () => tree)).toBeUnknown();
  });

  test('have the expiry of their last write', async () => {
    await store.json().set('k', 1, { ex: 1_000 });
    expect(await store.ttl('k')).toBeGreaterThan(900);
    await store.json().set('k', 2);
    expect(await store.ttl('k')).toBe(-1);
  });

  test('other strings and types reject, without their content in the message', async () => {
    await store.set('k', 'password');
    await store.sadd('set', 'a');
    const expected = { code: 'INVALID_VALUE', key: 'k', message: 'the value for "k" is not valid JSON' };
    await expect(store.json().get('k')).rejects.toMatchObject(expected);
    await expect(store.json().getOrCompute('k', () => 1)).rejects.toMatchObject(expected);
    await expect(store.json().getOrCompute('set', () => 1)).rejects.toMatchObject({ code: 'WRONGTYPE' });
    expect(await store.get('k')).toBe('password');
  });
});

describe.each([
  ['a synchronous', visit],
  ['an asynchronous', slowVisit],
])('%s schema', (_, schema) => {
  const visits = store.json(schema);
  const refusal = {
    code: 'INVALID_VALUE',
    message: 'the value for "k" does not match the schema at at: expected a string',
    cause: [{ message: 'expected a string' }],
  };

  test('converts the stored input when it is read', async () => {
    await visits.set('k', { at: AT });
    expect(await store.get('k')).toBe(`{"at":"${AT}"}`);
    expectTypeOf(await visits.get('k')).toEqualTypeOf<Date | undefined>();
    expect(await visits.get('k')).toEqual(new Date(AT));
    expect(await visits.getOrCompute('other', () => ({ at: AT }))).toEqual(new Date(AT));
  });

  test('refuses a write, a computed value and a read', async () => {
    await expect(visits.set('k', { at: 1 } as never)).rejects.toMatchObject(refusal);
    await expect(visits.getOrCompute('k', () => ({ at: 1 }) as never)).rejects.toMatchObject(refusal);
    expect(await store.exists('k')).toBe(0);
    await store.json().set('k', { at: 1 });
    await expect(visits.get('k')).rejects.toMatchObject(refusal);
  });

  test.each([
    ['of an older schema', Buffer.from('{"at":1}')],
    ['that is no UTF-8', Buffer.from('"\xff"', 'latin1')],
  ])('lets getOrCompute replace a value %s', async (_, old) => {
    await store.set('k', old);
    expect(await visits.getOrCompute('k', () => ({ at: AT }))).toEqual(new Date(AT));
    expect(await visits.get('k')).toEqual(new Date(AT));
  });
});

test('a write with a synchronous schema keeps its order with later commands', async () => {
  await Promise.all([store.json(visit).set('k', { at: AT }), store.del('k')]);
  expect(await store.exists('k')).toBe(0);
});

test('a write does not run inherited getters', async () => {
  const model = {
    get owner(): never {
      throw new Error('the relation is not loaded');
    },
  };
  await store.json().set('k', Object.assign(Object.create(model), { id: 1 }));
  expect(await store.get('k')).toBe('{"id":1}');
});

const circular: unknown[] = [];
circular.push(circular, circular);

test.each<[string, () => unknown]>([
  ['JSON has no undefined', () => store.json().set('k', undefined)],
  ['[object Map] in the property "a"', () => store.json().set('k', { a: new Map([[1, 2]]) })],
  ['[object Response]', () => store.json().set('k', new Response())],
  ['bytes', () => store.json().set('k', [Buffer.from('a')])],
  ['an invalid Date', () => store.json().set('k', new Date(Number.NaN))],
  ["option 'ex' must be at least 1", () => store.json().getOrCompute('k', () => 1, { ex: 0 })],
  ['only one of', () => store.json().getOrCompute('k', () => 1, { ex: 1, px: 1 })],
  ['[object Promise]', () => store.json().set('k', Promise.resolve(1))],
  ['NaN', () => store.json().set('k', [Number.NaN])],
  ['Infinity in the property "b"', () => store.json().set('k', [{ a: [{ b: 1 / 0 }] }])],
  ['[object Set] in the property "a"', () => store.json().set('k', { a: { toJSON: () => new Set() } })],
  ['[object Uint16Array]', () => store.json().set('k', { a: new Uint16Array(1) })],
  ['circular', () => store.json().set('k', circular)],
  ['BigInt', () => store.json().set('k', 1n)],
  ["unknown option 'nx'", () => store.json().set('k', 1, { nx: true } as never)],
  ['key must be', () => store.json().get(1 as never)],
  ['Standard Schema', () => store.json('k' as never)],
  ['compute must be a function', () => store.json().getOrCompute('k', Promise.resolve(1) as never)],
  ["option 'ex' must be an integer", () => store.json().getOrCompute('k', () => 1, { ex: '1' as never })],
  ["unknown option 'ttl'", () => store.json().getOrCompute('k', () => 1, { ttl: 1 } as never)],
  ["option 'timeoutMs'", () => store.json().getOrCompute('k', () => 1, { timeoutMs: 2 ** 31 })],
])('misuse throws at once: %s', async (text, call) => {
  expect(call).toThrow(text);
  expect(await store.dbsize()).toBe(0);
});

test('set with an object names the method for JSON', () => {
  using keyspace = new Keyspace();
  for (const commands of [store, keyspace, store.multi()])
    expect(() => commands.set('k', { id: 1 } as never)).toThrow('store.json().set(key, value)');
});
