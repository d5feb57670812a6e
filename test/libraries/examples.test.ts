import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { variants } from '../support/effort.js';
import { ROOT } from '../support/markdown.js';

test.for(variants(['shop'], ['push', 'leaderboard']))(
  'the example %s loses nothing when its leader is killed',
  { timeout: 120_000 },
  async (example, { signal }) => {
    const demo = promisify(execFile)(process.execPath, ['examples/apps/demo/main.js', example], {
      cwd: ROOT,
      signal,
    });
    expect(await demo).toEqual({ stdout: expect.stringMatching(/killed the leader.*^ok: /ms), stderr: '' });
  },
);
