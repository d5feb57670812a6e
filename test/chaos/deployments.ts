/**
 * Deploys the members of a cluster again and again, as a platform does that only waits for `open()` and `close()`. Clients in
 * all processes go on meanwhile. No call may fail, and the history must be linearizable.
 */
import { freeAddress, freePeers } from '../support/cluster.ts';
import { type Application, Platform, type PlatformResult } from './platform.ts';
import { NAMES } from './system.ts';

/** How the processes are replaced. */
export interface DeploymentKind {
  /** Whether each process has a directory. It is always a new and empty one. */
  readonly durable: boolean;
  /** Whether the new process opens, at a new address, before the old one closes. */
  readonly newFirst: boolean;
}

export const DEPLOYMENT_KINDS: readonly DeploymentKind[] = [false, true].flatMap((durable) =>
  [false, true].map((newFirst) => ({ durable, newFirst })),
);

const SHARED_OPTIONS = { shards: 2, snapshotLogBytes: 300_000 } as const;
const TICK_MS = 8;

/** Replaces all three members `deployments` times, one after the other. Rejects if `signal` is aborted. */
export async function runDeployments(
  { durable, newFirst }: DeploymentKind,
  deployments: number,
  signal?: AbortSignal,
): Promise<PlatformResult> {
  await using platform = new Platform({ tickMs: TICK_MS });
  const peers = await freePeers(NAMES);
  // The lists of the old processes lack the new address. Without `dir`, only `autoHeal: false` lets it vote (rule C8).
  const autoHeal = !newFirst || durable;
  const open = async (name: string): Promise<Application> => {
    const application = platform.spawn(name);
    const dir = durable ? { dir: platform.newDir(application) } : {};
    await platform.open(
      application,
      { ...SHARED_OPTIONS, name, peers, autoHeal, ...dir },
      NAMES.indexOf(name),
    );
    return application;
  };
  const running = await Promise.all(NAMES.map(open));
  const unsafeCloses: string[] = [];
  for (let i = 0; i < deployments; i++) {
    for (const [at, name] of NAMES.entries()) {
      signal?.throwIfAborted();
      if (newFirst) peers[name] = await freeAddress();
      const early = newFirst ? await open(name) : undefined;
      unsafeCloses.push(...(await platform.close(running[at] as Application)));
      running[at] = early ?? (await open(name));
    }
  }
  await platform.finish(running);
  const result = await platform.judge();
  return { ...result, violations: [...unsafeCloses, ...result.violations] };
}
