/** The RDB files of a cluster with partial replication. */
import { stat } from 'node:fs/promises';
import { rethrowBug } from '../base/bugs.ts';
import { HoldfastError } from '../base/errors.ts';
import { codeOf } from '../base/kinds.ts';
import type { Consistency } from './consistency.ts';
import type { SaveOptions } from './save.ts';

/** How the leaders write the files of their shards. */
export type SaveFormat = Required<Pick<SaveOptions, 'version' | 'compress'>>;

/** Rejects with `NOT_EMPTY` if a new file lacks shards and would replace another one, which may be their only copy. */
export async function checkMayReplace(path: string, { missingShards }: Consistency): Promise<void> {
  if (missingShards === undefined) return;
  const hasContent = await stat(path).then(
    ({ size }) => size > 0,
    (error) => {
      rethrowBug(error);
      return codeOf(error) !== 'ENOENT';
    },
  );
  if (!hasContent) return;
  const text = `${path} was not replaced, because the new file would be missing shards ${missingShards.join(', ')}`;
  throw new HoldfastError('NOT_EMPTY', `${text}, which have no majority. Name a new file to save the others`);
}
