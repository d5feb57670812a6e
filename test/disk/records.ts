/** Log records for tests. */
import type { LogRecord } from '../../src/disk/log-content.js';

/** Returns the record of an entry. */
export const entry = (
  index: number,
  term: number,
  data: string | Buffer = `${index}/${term}`,
): LogRecord => ({ type: 'entry', entry: { index, term, kind: 'normal', data: Buffer.from(data) } });

/** Returns the record of a term and a vote. */
export const vote = (term: number, candidate: number): LogRecord => ({
  type: 'hardState',
  hardState: { term, vote: candidate },
});
