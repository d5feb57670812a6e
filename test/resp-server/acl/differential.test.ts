/** Users and permissions, compared with real servers. */
import * as fc from 'fast-check';
import type { Redis } from 'ioredis';
import { expect, test } from 'vitest';
import { CATALOG, type Description } from '../../../dist/resp-server/reference/catalog.js';
import type { Parameter } from '../../../dist/resp-server/reference/syntax.js';
import {
  describeUser,
  newUser,
  RuleError,
  withRules,
  wordsOf,
} from '../../../dist/resp-server/users/rules.js';
import { redisVersion, startRedis } from '../../support/redis.ts';
import { ask } from '../ask.ts';
import { repliesOf } from '../raw-client.ts';
import { clientOf, portOf, storeWith } from './support.ts';

const pick = (words: string) => fc.constantFrom(...words.split(/\s+/));
const joined = (...parts: fc.Arbitrary<string>[]) => fc.tuple(...parts).map((texts) => texts.join(''));
const several = (part: fc.Arbitrary<string>, maxLength: number) =>
  fc.array(part, { minLength: 1, maxLength }).map((words) => words.join(' '));

const PATTERN = pick('a:* b:* ?:1 [ab]:2 a:1 [^a]*');
const COMMANDS =
  pick(`@all @read @write @fast @slow @admin @dangerous @keyspace @pubsub @string @list @stream @blocking
  @connection @scripting @transaction get SET select client client|list config|get object object|freq xgroup|create`);
const PERMISSIONS = joined(
  several(fc.oneof(joined(pick('+ + -'), COMMANDS), pick('allcommands +select|1 +get|a:1')), 6),
  fc.constant(' '),
  several(
    fc.oneof(joined(pick('~ %R~ %W~ %rw~ &'), PATTERN), pick('~a:* &a:* %R~b:* %W~?:1 %R~* resetkeys')),
    5,
  ),
  fc.constantFrom('', '', '', ' allkeys', ' &*', ' resetchannels', ' ~* ~a', ' +nothing'),
);
const RULES = fc
  .array(PERMISSIONS, { minLength: 1, maxLength: 3 })
  .map((selectors) => selectors.map((rules, at) => (at === 0 ? rules : `(${rules})`)).join(' '));

/** Returns valid arguments. Lists have two items, so that `numkeys` is always 2. */
function argumentsOf(parameter: Parameter): fc.Arbitrary<string[]> {
  const { name, type, token, optional, multiple, multipleToken, children = [] } = parameter;
  const isName = type === 'key' || name.includes('channel');
  let value = (isName ? pick('a:1 a:2 b:1 b:2 c') : pick(name === 'numkeys' ? '2' : '1 2')).map((word) => [
    word,
  ]);
  if (type === 'pure-token') value = fc.constant<string[]>([]);
  else if (type === 'oneof') value = fc.oneof(...children.map(argumentsOf));
  else if (type === 'block') value = fc.tuple(...children.map(argumentsOf)).map((parts) => parts.flat());
  const length = multiple && !multipleToken ? 2 : 1;
  const all = fc
    .array(value, { minLength: length, maxLength: length })
    .map((parts) => [token ?? [], ...parts].flat());
  return optional && !(multiple && isName) ? fc.oneof(all, fc.constant<string[]>([])) : all;
}

function requestOf({ name, parameters }: Description): fc.Arbitrary<string> {
  return fc
    .tuple(...parameters.map(argumentsOf))
    .map((parts) => [name.split('|'), ...parts].flat().join(' '));
}

/** Requests in which values look like options. */
const TRICKY = [
  'SORT a:1 STORE b:1 BY store ALPHA',
  'SORT a:1 STORE a:2 STORE b:2',
  'SET a:1 get',
  'PSUBSCRIBE a:*',
  'PSUBSCRIBE a:1',
  'XREADGROUP GROUP streams a:1 STREAMS b:1 >',
];

async function verdicts(client: Redis, rules: string, requests: readonly string[]): Promise<unknown> {
  if ((await ask(client, `ACL SETUSER u reset ${rules}`)) !== 'OK') return 'invalid';
  const replies = await client
    .pipeline(requests.map((line) => ['acl', 'DRYRUN', 'u', ...line.split(' ')]))
    .exec();
  // Redis 7.2 has added the name of the user.
  return replies?.map(([error, reply], at) =>
    `${requests[at]}: ${error ?? reply}`.replace('This user', 'User u'),
  );
}

test.skipIf(!redisVersion()?.startsWith('7.0'))(
  'random rules allow the same requests as in redis-server 7.0',
  async () => {
    await using server = await startRedis();
    const [ours, theirs] = [await clientOf(portOf(await storeWith({}))), await clientOf(server.port)];
    const known = (await theirs.call('COMMAND', 'LIST')) as string[];
    // Unlike in Redis, PUBSUB HELP has the category of its group. WAIT is in @blocking, as in Redis 8.8.
    const commands = [...CATALOG.values()].filter(
      ({ name, subcommands }) =>
        known.includes(name) && subcommands.length === 0 && !['pubsub|help', 'wait'].includes(name),
    );
    expect(commands.length).toBeGreaterThan(300);
    const property = fc.property(RULES, fc.tuple(...commands.map(requestOf)), async (rules, generated) => {
      // Redis 7.0 lacks some arguments, and also checks a STORE that STOREDIST replaces.
      const requests = [
        ...TRICKY,
        ...generated.filter(
          (line) =>
            !/ IF(EQ|NE|DEQ|DNE) |WITHSCORE$|^(replicaof|slaveof) .*CE$|^command getkeys\w* .$|STORE .* STOREDIST/.test(
              line,
            ),
        ),
      ];
      expect(await verdicts(ours, rules, requests), rules).toEqual(await verdicts(theirs, rules, requests));
    });
    await fc.assert(property, { numRuns: 100, endOnFailure: true });
  },
  120_000,
);

test.skipIf(redisVersion('valkey-server') === undefined)(
  'sessions have the replies of valkey-server',
  async () => {
    await using server = await startRedis(['--requirepass', 'pw'], undefined, 'valkey-server');
    const store = await storeWith({ password: 'pw' });
    const session = `GET a; MULTI; EXEC; AUTH no; AUTH default no; AUTH a b c; HELLO 3 AUTH u no; AUTH pw; ACL WHOAMI;
    ACL SETUSER u on >one >two <one ~a:* %R~b:* &c:* +@all -@dangerous +sort -client +client|id (+get ~d);
    ACL SETUSER u +nothing; ACL SETUSER v; ACL LIST; ACL USERS; ACL GETUSER u; ACL GETUSER w; ACL DELUSER v w;
    ACL DELUSER default; ACL CAT none; ACL DRYRUN w GET a; ACL DRYRUN u NONE; ACL DRYRUN u GET; ACL LOG x; ACL NONE;
    AUTH u one; AUTH u two; AUTH u no; ACL WHOAMI; ACL LIST; KEYS *; CLIENT GETNAME; GET b:1; SET b:1 x; GET d; MGET d a:1;
    PUBLISH c:1 x; PUBLISH d x; SUBSCRIBE c:1 d; SORT a:1 BY x*; SORT a:1 GET x*; SORT a:1 BY nosort; BLPOP x 0; WATCH x;
    MULTI; SET a:1 x; SET x x; EXEC; GET a:1; RESET; PING; AUTH pw; CONFIG SET requirepass ""; RESET; PING`;
    // Valkey also describes permissions for databases, which changes some lengths.
    const replies = async (port: number) =>
      (await repliesOf(port, session))
        .filter((line) => !/^([$*]\d+|databases|alldbs)$/.test(line))
        .map((line) => line.replaceAll(' alldbs', ''));
    expect(await replies(portOf(store))).toEqual(await replies(server.port));
  },
);

test('any rules are refused, or survive their description', async () => {
  const noise = joined(
    pick('~ %R~ % & + - +get| +@ ( (~ (& > < # ! on reset'),
    fc.string({ unit: fc.constantFrom(...'a*|() \n\0ß\xa0'), maxLength: 3 }),
  );
  const words = fc.oneof(RULES.map(wordsOf), fc.array(noise, { maxLength: 3 }));
  const property = fc.property(words, (rules) => {
    let user = newUser('u');
    try {
      user = withRules(user, rules);
    } catch (error) {
      expect(error).toBeInstanceOf(RuleError);
    }
    expect(withRules(newUser('u', user.id), wordsOf(describeUser(user)).slice(2))).toEqual(user);
  });
  await fc.assert(property, { numRuns: 2_000 });
});
