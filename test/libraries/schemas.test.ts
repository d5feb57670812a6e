/** `store.json()` with the schemas of Zod. */
import { open } from 'holdfast';
import { expect, expectTypeOf, test } from 'vitest';
import { z } from 'zod';

const User = z.object({
  name: z.string(),
  tags: z.array(z.string()).default([]),
  seenAt: z.iso.datetime().transform((text) => new Date(text)),
});

test('the types and the conversions come from the schema', async () => {
  await using store = await open();
  const users = store.json(User);
  const seenAt = new Date('2024-01-02');
  const user = await users.getOrCompute('ann', () => ({ name: 'Ann', seenAt: seenAt.toISOString() }));
  expectTypeOf(user).toEqualTypeOf<{ name: string; tags: string[]; seenAt: Date }>();
  expect([user, await users.get('ann')]).toEqual(Array(2).fill({ name: 'Ann', tags: [], seenAt }));
  // @ts-expect-error A tag must be a string.
  const refused = users.set('bob', { name: 'Bob', tags: [1], seenAt: seenAt.toISOString() });
  await expect(refused).rejects.toThrow('the value for "bob" does not match the schema at tags.0: ');
});

test('a value that no reader could accept is refused when it is written', async () => {
  await using store = await open();
  await expect(store.json(z.date()).set('at', new Date())).rejects.toMatchObject({ code: 'INVALID_VALUE' });
  await store.json(z.coerce.date()).set('at', new Date(5));
  expect(await store.json(z.coerce.date()).get('at')).toEqual(new Date(5));
});
