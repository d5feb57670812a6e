const { currentRedis } = require('holdfast/testing');
const { Redis } = require('ioredis');

test('a client with the default address writes to the test store', async () => {
  await new Redis().set('key', 'value');
  expect(currentRedis().keys.get('key')).toBe('value');
});
