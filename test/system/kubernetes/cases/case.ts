import type { Installation } from '../installation.ts';
import type { Load } from '../load.ts';

/**
 * Something that happens to an installation under load. Afterwards three pods must become ready, no acknowledged write may
 * be missing, and no container may have crashed or been killed by its kubelet.
 */
export interface Case {
  /** How long writes may pause. Without it, the flag `--max-pause` applies, and no write and no `preStop` hook may fail. */
  readonly maxPauseSeconds?: number;
  run(installation: Installation, load: Load): Promise<void>;
}
