import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { SnapshotFiles } from '../../src/disk/snapshot-files.ts';
import { emptyDirectory } from './directories.ts';

function publish(files: SnapshotFiles, term: number, index: number, content: string): void {
  writeFileSync(files.path({ term, index }), content);
}

describe('snapshot files', () => {
  it('are listed newest first, by index', () => {
    const dir = join(emptyDirectory(), 'new', 'shard-0');
    const files = SnapshotFiles.open(dir);
    expect(files.list()).toEqual([]);
    publish(files, 2, 900, 'a');
    publish(files, 10, 1_000, 'bb');
    publish(files, 3, 1_000, 'c');
    writeFileSync(join(dir, 'snapshot-1-x.state'), 'not one of them');
    writeFileSync(join(dir, '0000000000000001.wal'), 'nor this');
    expect(files.list()).toEqual([
      { path: join(dir, 'snapshot-10-1000.state'), entryId: { term: 10, index: 1_000 } },
      { path: join(dir, 'snapshot-3-1000.state'), entryId: { term: 3, index: 1_000 } },
      { path: join(dir, 'snapshot-2-900.state'), entryId: { term: 2, index: 900 } },
    ]);
  });

  it('that are unfinished are not listed, and are removed at startup (TR12)', () => {
    const dir = emptyDirectory();
    const files = SnapshotFiles.open(dir);
    publish(files, 1, 10, 'whole');
    const [first, second] = [
      files.draftPath({ term: 1, index: 20 }),
      files.draftPath({ term: 1, index: 20 }),
    ];
    expect(first).not.toBe(second);
    writeFileSync(first, 'ha');
    writeFileSync(second, 'half of i');
    expect(files.list().map(({ entryId }) => entryId.index)).toEqual([10]);
    // A draft is itself written under another name first.
    writeFileSync(`${first}.${randomUUID()}.tmp`, 'h');
    SnapshotFiles.open(dir);
    expect(readdirSync(dir)).toEqual(['snapshot-1-10.state']);
    expect(readFileSync(join(dir, 'snapshot-1-10.state'), 'utf8')).toBe('whole');
  });

  it('that cannot be listed report the reason', () => {
    const dir = emptyDirectory();
    const files = SnapshotFiles.open(dir);
    rmSync(dir, { recursive: true });
    expect(() => files.list()).toThrow(expect.objectContaining({ code: 'IO' }));
    expect(() => SnapshotFiles.open('/dev/null/x')).toThrow(expect.objectContaining({ code: 'IO' }));
  });
});
