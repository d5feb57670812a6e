// Generates the types of the `#[napi]` exports, and compares them with those in `src/native/`: see compare.ts.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { generateTypeDef } from '@napi-rs/cli';

const root = resolve(import.meta.dirname, '../../..');
const output = join(root, 'build/addon-types');

function run(command, args, env = {}) {
  const { status } = spawnSync(command, args, {
    cwd: root,
    stdio: 'inherit',
    env: { ...process.env, ...env },
  });
  if (status !== 0) process.exit(status ?? 1);
}

rmSync(output, { recursive: true, force: true });
mkdirSync(output, { recursive: true });
// The macros write the definitions while the crate is compiled. A new folder makes cargo compile it again.
const typeDefDir = mkdtempSync(join(output, 'definitions-'));
run('cargo', ['check', '--manifest-path', 'native/Cargo.toml', '--features', 'node,napi-derive/type-def'], {
  NAPI_TYPE_DEF_TMP_FOLDER: typeDefDir,
});
const { dts, exports } = await generateTypeDef({ typeDefDir, cwd: root, noDtsHeader: true });
if (exports.length === 0) throw new Error(`napi has written no definitions to ${typeDefDir}`);
writeFileSync(join(output, 'generated.d.ts'), dts);
run(join(root, 'node_modules/.bin/tsc'), ['-p', 'test/native/addon-types']);
console.log(`the types of ${exports.length} exports agree with src/native`);
