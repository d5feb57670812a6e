import { createHash } from 'node:crypto';
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import * as durableFile from '../../src/disk/durable-file.ts';
import {
  type BootstrapRecord,
  Identity,
  type IdentityOptions,
  readName,
  shardDirectory,
} from '../../src/disk/identity.ts';
import type { FsyncMode } from '../../src/disk/log-content.ts';
import type { Entry } from '../../src/raft/types.ts';
import { emptyDirectory, loadLog } from './directories.ts';
import { bootstrap } from './records.ts';

const boot = 'b1'.repeat(16);
const nextBoot = 'b2'.repeat(16);
const options: IdentityOptions = { name: 'a', bootId: boot };
const open = (dir: string, fields: Partial<IdentityOptions> = {}): Identity =>
  Identity.open(dir, { ...options, ...fields });

function bootstrapped(record = bootstrap): string {
  const dir = emptyDirectory();
  const identity = open(dir);
  identity.bootstrapCluster(record);
  identity.close(true);
  return dir;
}

/** One run of a store: its logs each receive an entry. `clean`: it closes them. */
function run(dir: string, { fsync, clean }: { fsync: FsyncMode; clean: boolean }): void {
  const identity = open(dir);
  for (let shard = 0; shard < bootstrap.shards; shard += 1) {
    const { clusterId } = bootstrap;
    const { log, entries } = loadLog(shardDirectory(dir, shard), {
      shard,
      clusterId,
      fsync,
      bootId: boot,
    });
    const entry: Entry = { index: entries.length + 1, term: 0, kind: 'normal', data: Buffer.from('x') };
    log.append([{ type: 'entry', entry }]);
    if (clean) log.close();
    else log.abandon();
  }
  identity.close(clean);
}

const readIfFile = (path: string) => (statSync(path).isFile() ? readFileSync(path, 'utf8') : undefined);

const corrupt = (pattern: RegExp) =>
  expect.objectContaining({ code: 'CORRUPT', message: expect.stringMatching(pattern) });

describe('identity', () => {
  it('is created with the directory, and persists', () => {
    const dir = emptyDirectory();
    const first = open(dir);
    expect(first.incarnation).toMatch(/^[0-9a-f]{32}$/);
    expect([readName(dir), first.restarted, first.bootstrap]).toEqual(['a', false, undefined]);
    first.bootstrapCluster(bootstrap);
    first.close(false);
    first.close(true);
    const again = open(dir);
    expect([again.restarted, again.incarnation]).toEqual([true, first.incarnation]);
    expect(again.bootstrap).toEqual(bootstrap);
    again.bootstrapCluster(bootstrap);
    expect(() => again.bootstrapCluster({ ...bootstrap, clusterId: 'd2'.repeat(16) })).toThrow(
      expect.objectContaining({
        code: 'FOREIGN',
        message: expect.stringContaining(`${dir} belongs to cluster c1c1`),
      }),
    );
    again.close(true);
    expect(() => again.bootstrapCluster(bootstrap)).toThrow(expect.objectContaining({ code: 'CLOSED' }));
    expect(readdirSync(dir).sort()).toEqual(['identity', 'shard-0', 'shard-1', 'shard-2']);
    expect(open(emptyDirectory()).incarnation).not.toBe(first.incarnation);
  });

  it('is refused for a different peer or shard count', () => {
    const dir = bootstrapped();
    expect(() => open(dir, { name: 'b' })).toThrow(
      expect.objectContaining({
        code: 'FOREIGN',
        message: expect.stringContaining(`${dir} belongs to peer a, not to b;`),
      }),
    );
    expect(() => open(dir, { expected: { shards: 1 } })).toThrow(
      expect.objectContaining({
        code: 'FOREIGN',
        message: expect.stringMatching(/shards: 3, which cannot be changed to 1/),
      }),
    );
    open(dir, { expected: { shards: 3 } }).close(true);
  });

  it('is refused with different limits', () => {
    const limited = { ...bootstrap, limits: { hashMaxListpackEntries: 512, setMaxListpackEntries: 128 } };
    const other = emptyDirectory();
    const identity = open(other);
    identity.bootstrapCluster(limited);
    identity.close(true);
    const limits = { hashMaxListpackEntries: 512, setMaxListpackEntries: 64 };
    expect(() => open(other, { expected: { shards: 3, limits } })).toThrow(
      expect.objectContaining({
        code: 'FOREIGN',
        message: expect.stringMatching(/limits\.setMaxListpackEntries: 128, which cannot be changed to 64/),
      }),
    );
    open(other, { expected: { shards: 3, limits: limited.limits } }).close(true);
  });

  it('records the latest members, to find them after a restart', () => {
    const dir = bootstrapped();
    const identity = open(dir);
    expect(identity.members).toEqual(bootstrap.members);
    const members = [...bootstrap.members.slice(1), { id: 9, name: 'd', address: 'd:1' }];
    identity.setMembers(members);
    identity.close(true);
    expect(open(dir).members).toEqual(members);
  });

  it('that is truncated, corrupt, missing or too new is refused and left untouched', () => {
    const dir = bootstrapped();
    const path = join(dir, 'identity');
    const whole = readFileSync(path);
    const refused = (code: string): void => {
      const before = readFileSync(path);
      expect(() => open(dir)).toThrow(
        expect.objectContaining({ code, message: expect.stringContaining(path) }),
      );
      expect(readFileSync(path).equals(before)).toBe(true);
    };
    for (let length = 0; length < whole.length - 2; length += 7) {
      truncateSync(path, length);
      refused('CORRUPT');
      writeFileSync(path, whole);
    }
    for (const [from, to] of [
      ['"c1c1', '"c1c2'],
      ['"shards": 3', '"shards": 4'],
      ['"name": "a"', '"name": "x"'],
    ] as const) {
      const changed = whole.toString().replace(from, to);
      expect(changed).not.toBe(whole.toString());
      writeFileSync(path, changed);
      refused('CORRUPT');
    }
    rmSync(path);
    expect(() => open(dir)).toThrow(corrupt(/identity, offset 0: .* is missing, but .*shard-0 exists/));
    writeFileSync(path, whole);
    open(dir).close(true);
  });

  it('is reported as too new only if its checksum is valid (V7)', () => {
    const dir = bootstrapped();
    const path = join(dir, 'identity');
    const { identity } = JSON.parse(readFileSync(path, 'utf8'));
    const later = { format: 2, checksum: '', identity };
    writeFileSync(path, JSON.stringify(later));
    expect(() => open(dir)).toThrow(corrupt(/checksum is wrong/));
    later.checksum = createHash('sha256')
      .update(JSON.stringify([2, identity]))
      .digest('hex');
    writeFileSync(path, JSON.stringify(later));
    expect(() => open(dir)).toThrow(
      expect.objectContaining({ code: 'VERSION', message: expect.stringMatching(/format 2/) }),
    );
  });

  it('detects a log that is missing, or older than at the last clean shutdown', () => {
    const dir = bootstrapped();
    const log = shardDirectory(dir, 1);
    const old = join(emptyDirectory(), 'old');
    run(dir, { fsync: 'always', clean: true });
    cpSync(log, old, { recursive: true });
    for (const clean of [true, false]) {
      run(dir, { fsync: 'always', clean });
      const moved = join(emptyDirectory(), 'moved');
      cpSync(log, moved, { recursive: true });
      rmSync(log, { recursive: true });
      for (let attempt = 0; attempt < 2; attempt += 1) {
        expect(() => open(dir)).toThrow(corrupt(/shard-1\/watermark, offset 0: the file is missing/));
      }
      cpSync(old, log, { recursive: true });
      for (let attempt = 0; attempt < 2; attempt += 1) {
        expect(() => open(dir)).toThrow(corrupt(/shard-1, offset 0: the log ended at byte \d+ of file 1/));
      }
      rmSync(log, { recursive: true });
      cpSync(moved, log, { recursive: true });
      open(dir).close(false);
    }
  });

  it('is written after its logs, so a crash in between leaves empty logs that are recreated', () => {
    const dir = emptyDirectory();
    open(dir).close(false);
    const notBootstrapped = readFileSync(join(dir, 'identity'));
    open(dir).bootstrapCluster({ ...bootstrap, clusterId: 'd2'.repeat(16) });
    writeFileSync(join(dir, 'identity'), notBootstrapped);
    open(dir).bootstrapCluster(bootstrap);
    run(dir, { fsync: 'always', clean: false });
    writeFileSync(join(dir, 'identity'), notBootstrapped);
    expect(() => open(dir)).toThrow(corrupt(/belongs to no cluster, but .*shard-0 exists/));
  });

  it.each(['missing', 'of another store'])('is not written by close() if the directory is %s', (now) => {
    const dir = bootstrapped();
    const identity = open(dir);
    rmSync(dir, { recursive: true });
    mkdirSync(dir);
    if (now === 'of another store') open(dir).bootstrapCluster(bootstrap);
    const files = () => readdirSync(dir).map((name) => [name, readIfFile(join(dir, name))]);
    const before = files();
    identity.close(true);
    expect(files()).toEqual(before);
  });

  it('survives a crash in mid-write', () => {
    const dir = bootstrapped();
    writeFileSync(join(dir, 'identity.tmp'), '{"format": 1, "che');
    expect(open(dir).bootstrap).toEqual(bootstrap);
  });

  it.each([
    { last: 'everysec', clean: false, bootId: nextBoot, incomplete: true },
    { last: 'everysec', clean: false, bootId: boot, incomplete: false },
    { last: 'everysec', clean: true, bootId: nextBoot, incomplete: false },
    { last: 'always', clean: false, bootId: nextBoot, incomplete: false },
  ] as const)(
    'after $last, clean $clean, boot $bootId is incomplete until it has caught up: $incomplete (P2)',
    ({ last, clean, bootId, incomplete }) => {
      const dir = bootstrapped();
      run(dir, { fsync: last, clean });
      expect(open(dir, { bootId }).incomplete).toBe(incomplete);
      run(dir, { fsync: last, clean: true });
      const again = open(dir, { bootId });
      expect(again.incomplete).toBe(incomplete);
      again.caughtUp();
      expect(open(dir, { bootId }).incomplete).toBe(false);
    },
  );

  it('starts on a full disk, unless it would forget that its logs are incomplete (P2)', () => {
    const dir = bootstrapped();
    run(dir, { fsync: 'everysec', clean: false });
    const full = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    using _ = vi.spyOn(durableFile, 'replaceFile').mockImplementation((path) => {
      throw durableFile.fileError('write', path, full);
    });
    expect(open(dir).incomplete).toBe(false);
    expect(() => open(dir, { bootId: nextBoot })).toThrow(expect.objectContaining({ code: 'IO' }));
  });

  it('is refused after data was lost, and replaced by a new one that keeps the old files (C10)', () => {
    const dir = bootstrapped();
    const lost = open(dir);
    lost.lose('entry 7 is lost');
    lost.close(true);
    const incarnation = 'e5'.repeat(16);
    const replace = (record: BootstrapRecord) =>
      Identity.replace(dir, { name: 'a', incarnation, bootstrap: record, nowMs: 0 });
    expect(() => replace({ ...bootstrap, clusterId: 'd2'.repeat(16), logId: 'd2'.repeat(16) })).toThrow(
      expect.objectContaining({
        code: 'FOREIGN',
        message: expect.stringContaining('belongs to cluster c1c1'),
      }),
    );
    for (let attempt = 0; attempt < 2; attempt += 1) {
      expect(() => open(dir)).toThrow(
        expect.objectContaining({ code: 'LOST_STATE', message: 'entry 7 is lost' }),
      );
    }
    writeFileSync(join(shardDirectory(dir, 1), 'old.rdb'), 'old');
    // A recovered cluster has the same log.
    const recovered = { ...bootstrap, clusterId: 'd2'.repeat(16) };
    const { identity, lostPath } = replace(recovered);
    expect([identity.incarnation, identity.restarted, identity.bootstrap]).toEqual([
      incarnation,
      false,
      recovered,
    ]);
    identity.close(true);
    expect(readFileSync(join(shardDirectory(lostPath, 1), 'old.rdb'), 'utf8')).toBe('old');
    expect(readdirSync(lostPath).sort()).toEqual(['identity', 'shard-0', 'shard-1', 'shard-2']);
    expect(readdirSync(shardDirectory(dir, 1))).not.toContain('old.rdb');
    expect(open(dir).incarnation).toBe(incarnation);
    // Without a majority, the old files can still become a new cluster.
    open(lostPath, { isLossy: true }).rebootstrap(recovered, bootstrap.members);
    expect(open(lostPath).bootstrap).toEqual(recovered);
  });

  it('is missing if a crash interrupts its replacement: the directory does not count as a new one', () => {
    const dir = bootstrapped();
    writeFileSync(join(dir, 'identity'), 'damaged');
    const { lostPath } = Identity.replace(dir, {
      name: 'a',
      incarnation: 'e5'.repeat(16),
      bootstrap,
      nowMs: 0,
    });
    for (const name of readdirSync(dir))
      if (join(dir, name) !== lostPath) rmSync(join(dir, name), { recursive: true });
    expect(() => open(dir)).toThrow(corrupt(/identity is missing, but .*lost-19700101T000000000Z exists/));
  });

  it('reports why a directory cannot be used', () => {
    expect(() => open('/dev/null/x')).toThrow(
      expect.objectContaining({ code: 'IO', message: expect.stringContaining('/dev/null/x') }),
    );
  });
});
