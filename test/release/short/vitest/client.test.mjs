import { currentRedis } from 'holdfast/testing';
import { createClient } from 'redis';
import { expect, test } from 'vitest';

test('a client with the default address writes to the test store', async () => {
  const client = await createClient().connect();
  await client.set('key', 'value');
  expect(currentRedis().keys.get('key')).toBe('value');
});
