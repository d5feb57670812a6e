/** The data of a small shop, with each type of value. */
import type { Store } from 'holdfast';

const NAMES = ['Ada', 'Bo', 'Chidi', 'Dara', 'Emil', 'Farah', 'Goran', 'Hana'];
const GOODS = ['brass compass', 'oak tiller', 'hemp rope', 'storm lamp', 'canvas jib', 'bronze bell'];
const PNG_START = '89504e470d0a1a0a0000000d4948445200000040000000400806000000aa6971de';

const times = <T>(count: number, make: (n: number) => T): T[] =>
  Array.from({ length: count }, (_, n) => make(n));
const pick = (list: readonly string[], n: number): string => list[n % list.length] ?? '';

function product(id: number): string {
  const name = pick(GOODS, id);
  const stock = { warehouse: 'Corhaven', count: 14 + id, restock: null };
  return JSON.stringify({
    id,
    name,
    priceCents: 4_900 + 150 * id,
    isListed: true,
    tags: name.split(' '),
    stock,
  });
}

export async function fillShop(store: Store): Promise<void> {
  const call = (name: string, ...words: (string | number | Buffer)[]) => store.call(name, ...words);
  const noise = Buffer.from(times(400, (n) => (n * n * 31) % 256));
  await Promise.all([
    ...times(12, (n) => call('SET', `product:${n + 10}`, product(n + 10))),
    ...times(1_200, (n) => call('SET', `session:${1_000 + n}`, `user=${n}`, 'EX', 86_000 + n)),
    ...times(240, (n) => call('HSET', `cart:${100 + n}`, pick(GOODS, n), 1, pick(GOODS, n + 1), 2)),
    ...NAMES.map((name, n) =>
      call(
        'HSET',
        `user:${n + 1}:profile`,
        'name',
        name,
        'email',
        `${name.toLowerCase()}@example.com`,
        'plan',
        'team',
        'settings',
        '{"theme":"dark","digest":true}',
      ),
    ),
    ...NAMES.map((_, n) => call('SADD', `user:${n + 1}:tags`, 'customer', 'newsletter', 'sailor')),
    call('ZADD', 'leaderboard', ...times(250, (n) => [10 * n + 0.5, `${pick(NAMES, n)} ${n}`]).flat()),
    call('RPUSH', 'queue:mail', ...times(250, (n) => `{"to":"user:${n}","template":"receipt"}`)),
    ...times(30, (n) =>
      call(
        'XADD',
        'orders',
        `${1_760_000_000_000 + 4_321 * n}-0`,
        'item',
        pick(GOODS, n),
        'buyer',
        pick(NAMES, n),
      ),
    ),
    call('SET', 'logo.png', Buffer.concat([Buffer.from(PNG_START, 'hex'), noise])),
    call('SET', 'motd', 'Fair winds!\nThe shop closes at six.', 'EX', 7_200),
  ]);
  await call('XGROUP', 'CREATE', 'orders', 'billing', 0);
  await call('XREADGROUP', 'GROUP', 'billing', 'worker-1', 'COUNT', 12, 'STREAMS', 'orders', '>');
}

/** Names and values that try to run code, to change the layout, or to look like something else. */
export const HOSTILE = {
  html: '<img src=x onerror="window.hacked=1"><script>window.hacked=1</script>',
  reversed: 'invoice\u202egpj.exe',
  invisible: 'ad\u200bmin\u001b[2J\r\n',
  piled: `z${'\u0301'.repeat(200)}`,
  long: 'w'.repeat(3_000),
  prototype: '__proto__',
} as const;

export async function fillHostile(store: Store): Promise<void> {
  const texts = Object.values(HOSTILE);
  await Promise.all([
    ...texts.map((text) => store.set(text, text)),
    store.call('HSET', 'fields', ...texts.flatMap((text) => [text, text])),
    store.call('SET', Buffer.from('bin\xff\x00', 'latin1'), 'under a binary name'),
    store.set('nested', `${'['.repeat(30_000)}${']'.repeat(30_000)}`),
    store.set('json', JSON.stringify({ [HOSTILE.html]: HOSTILE.reversed })),
  ]);
}
