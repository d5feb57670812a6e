/** Delays the fault of a store without peers until its memory is saved, because the fault ends the process (rule S11). */
import { join } from 'node:path';
import { logBug } from '../../base/bugs.ts';
import { messageOf } from '../../base/kinds.ts';
import { delay, within } from '../../base/wait.ts';
import { COPY_AGAIN, makeDirectory } from '../../disk/durable-file.ts';
import { rescueAdvice, separateStoreAdvice } from '../../disk/identity.ts';
import type { Clock } from '../clock.ts';
import type { Fault, RescueProgress } from '../protocol.ts';

/** How often to check on the rescue. */
const POLL_MS = 20;
/** How long a rescue may write nothing. It may first have to wait for a long command, or for a save by the application. */
const STALL_MS = 30_000;
/** After a whole log has disappeared, how long an `rm -rf` gets to remove the rest. A new file would make it fail. */
const REMOVAL_MS = 1_000;

/** Whether a fault comes from damaged or missing files, and so casts no doubt on the data in memory. */
export const isDamage = ({ code, isMoved }: Fault): boolean => code === 'CORRUPT' || isMoved === true;

export interface RescueDeps {
  readonly dir: string;
  readonly clock: Clock;
  /** Whether `dir` still is this store's directory. */
  readonly isInPlace: () => boolean;
  /** Whether another store's files have been copied into `dir`. */
  readonly isOverwritten: () => boolean;
  /** See `WorkerCalls.rescue`. */
  readonly poll: (target: string) => Promise<RescueProgress>;
}

/** Resolves to the fault that the application gets. Never rejects. */
export async function rescue(fault: Fault, deps: RescueDeps): Promise<Fault> {
  const { dir, clock, isInPlace } = deps;
  if (fault.isMoved) await delay(clock, REMOVAL_MS);
  if (!isInPlace()) return fault;
  const warning = `${dir} has damaged files, so this process is saving the data from its memory. Do not kill it`;
  process.emitWarning(warning, { code: 'HOLDFAST_DAMAGED_FILE' });
  const advice = await (deps.isOverwritten() ? saveAside(deps) : saveInPlace(deps));
  return { ...fault, message: `${fault.description ?? fault.message}. ${advice}` };
}

/** Resolves to the advice for the operator. */
async function saveInPlace(deps: RescueDeps): Promise<string> {
  const { dir } = deps;
  const failure = await failureOf(untilSaved(dir, deps));
  return failure === undefined
    ? rescueAdvice(dir)
    : `The data in memory could not be saved (${failure}), and no file was deleted. Restore the files or a backup, or run \`holdfast recover ${dir}\` to keep what is intact`;
}

/** Like {@link saveInPlace}, but uses a subdirectory, because a rescue file in `dir` would keep the other store from starting. */
async function saveAside(deps: RescueDeps): Promise<string> {
  const target = join(deps.dir, `rescued-${Math.floor(deps.clock.wall())}`);
  const failure = await failureOf(Promise.try(makeDirectory, target).then(() => untilSaved(target, deps)));
  const outcome =
    failure === undefined
      ? `was saved in ${target}. ${separateStoreAdvice(target)}`
      : `could not be saved (${failure})`;
  return `The data in memory ${outcome}. ${COPY_AGAIN}`;
}

function failureOf(saving: Promise<string | undefined>): Promise<string | undefined> {
  return saving.catch((error) => {
    logBug(error);
    return messageOf(error);
  });
}

/** Resolves to the reason if the rescue has failed or stalled. */
async function untilSaved(target: string, { clock, poll }: RescueDeps): Promise<string | undefined> {
  let bytes = 0;
  let sinceMs = clock.now();
  for (; ; await delay(clock, POLL_MS)) {
    const progress = await within(poll(target), STALL_MS, { clock });
    if (progress?.outcome !== undefined) return progress.outcome.failure;
    if (progress !== undefined && progress.bytes > bytes) {
      bytes = progress.bytes;
      sinceMs = clock.now();
    } else if (clock.now() - sinceMs >= STALL_MS) return `nothing was written for ${STALL_MS / 1_000} s`;
  }
}
