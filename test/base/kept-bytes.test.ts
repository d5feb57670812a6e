/** What waits for long keeps no slice of the pool of `Buffer`, which would keep all 64 KiB of it alive. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

const built = (path: string) => JSON.stringify(new URL(`../../dist/${path}`, import.meta.url));

/** `keep` is a function that receives a request in a pool of its own, and returns what stays alive. */
function keptBytes(keep: string): number {
  const program = `
    import { open } from 'holdfast';
    import { ReplySplitter } from ${built('resp/codec/reply-splitter.js')};
    import { RequestParser } from ${built('resp/codec/request-parser.js')};
    const store = await open();
    const COUNT = 200;
    const used = () => (gc(), gc(), process.memoryUsage().arrayBuffers);
    const before = used();
    globalThis.kept = [];
    for (let n = 0; n < COUNT; n++) {
      kept.push(await (${keep})(Buffer.from('*1\\r\\n$4\\r\\nPING\\r\\n')));
      for (let filled = 0; filled < Buffer.poolSize; filled += 1024) Buffer.allocUnsafe(1024);
    }
    console.log((used() - before) / COUNT);
    process.exit();`;
  return Number(execFileSync(process.execPath, ['--expose-gc', '--input-type=module', '-e', program]));
}

test.each([
  ['an idle parser', '(piece) => { const p = new RequestParser(); p.push(piece); p.next(); return p; }'],
  ['an idle splitter', '(piece) => { const s = new ReplySplitter(); s.split(piece); return s; }'],
  ['a blocked call', '(key) => [store.blpop(new Uint8Array(key))]'],
])('%s keeps little memory', (_, keep) => {
  expect(keptBytes(keep)).toBeLessThan(8 * 1024);
});
