/** Benchmarks each command family and each feature through each API, to find the ones that are far slower than in Redis. */
import type { ApiName } from '../../applications/features/apis.ts';
import { CASES } from '../../applications/features/cases.ts';
import type { Context, Question } from '../../harness/question.ts';
import type { Size, System } from '../../harness/result.ts';
import type { Deployment } from '../../systems/deployment.ts';
import { EVERYSEC_PAIR } from '../../systems/index.ts';
import { measureSetups, type Setups } from './contenders.ts';
import { pairedBars, rate } from './figures.ts';
import type { Exclusively } from './lockstep.ts';

const PLANS: Readonly<Record<Size, { seconds: number; samples: number }>> = {
  tiny: { seconds: 0, samples: 1 },
  quick: { seconds: 0.05, samples: 1 },
  default: { seconds: 0.05, samples: 2 },
  full: { seconds: 0.2, samples: 5 },
};

const MANY_CALLERS = 16;

/** The systems for each role of the calling process. */
const ROLES: Readonly<Record<string, Setups>> = {
  standby: { 2: EVERYSEC_PAIR },
  follower: { 3: ['holdfastEverysec', 'redisEverysec'] },
};

/** holdfast's APIs, by the client through which Redis is their rival. */
const APIS = {
  ioredis: ['methods', 'ioredis', 'port'],
  'node-redis': ['node-redis'],
} as const satisfies Partial<Record<ApiName, readonly ApiName[]>>;

/** Returns the loads that `--only` selects. Many callers run first, because they warm up the code sooner. */
function loadsOf({ only }: Context, role: string) {
  return Object.entries(CASES)
    .flatMap(([name, { hasOneCaller }]) =>
      (hasOneCaller ? [1] : [MANY_CALLERS, 1]).map((callers) => {
        const title = `${role}, ${name}, ${callers === 1 ? '1 caller' : `${callers} callers`}`;
        return { name, callers, title };
      }),
    )
    .filter(({ title }) => only.length === 0 || only.some((text) => title.includes(text)));
}

const through = (system: System, api: ApiName): System => ({ ...system, name: `${system.name}, ${api}` });

async function measureRole(context: Context, role: string, setups: Setups): Promise<void> {
  const loads = loadsOf(context, role);
  const quantity = { ...rate('requests'), log: true };
  const add = pairedBars(context, { id: role, title: `Throughput of a ${role}`, quantity });
  const measure = async (deployment: Deployment, exclusively: Exclusively): Promise<void> => {
    const { system, contender, servers } = deployment;
    const { follower } = await deployment.places();
    const application = deployment.application(follower);
    await exclusively(() => application.call('startFeatures', servers.address(follower)));
    for (const { name, callers, title } of loads) {
      for (const [client, ownApis] of Object.entries(APIS)) {
        const rows = await exclusively(async () => {
          const measured = new Map<ApiName, number[]>();
          for (const api of contender.isEmbedded ? ownApis : [client as ApiName])
            measured.set(
              api,
              await application.call('measureFeature', { name, api, callers, ...PLANS[context.size] }),
            );
          return measured;
        });
        for (const [api, rates] of rows) add(through(system, api), `${title}, ${client}`, ...rates);
      }
    }
  };
  // `--only` selects loads here, and all systems run each of them.
  if (loads.length > 0)
    await measureSetups({ ...context, only: [] }, setups, measure, { needs: { port: true } });
}

/** Every feature on a standby and on a follower, beside Redis. */
export const features: Question = {
  id: 'features',
  title: 'Is any feature much slower than in Redis?',
  method:
    `One or ${MANY_CALLERS} callers in one process repeat a request. They share a connection, and the subscribers are in ` +
    "their process. The store's methods, holdfast/ioredis and the RESP server are compared with Redis through ioredis, and " +
    'holdfast/node-redis with Redis through node-redis. A standby is compared with one Redis server, and uses the port of ' +
    'the active process. A follower is compared with Redis with Sentinel. All sync once a second. For locks, JSON values and ' +
    'change feeds, Redis clients use SET NX and a script, JSON.stringify, and keyspace notifications.',
  seconds: {},
  secondsIfNamed: { quick: 130, default: 190, full: 1_200 },
  async run(context) {
    for (const [role, setups] of Object.entries(ROLES)) await measureRole(context, role, setups);
    if (Object.keys(ROLES).every((role) => loadsOf(context, role).length === 0))
      context.missing('--only', `matches no role and none of: ${Object.keys(CASES).join('; ')}`);
  },
};
