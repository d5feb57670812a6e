/** Checks what the loader of macOS needs from an addon. Linux cannot load one. */
import { deepStrictEqual as assertEqual, match } from 'node:assert';
import { execFileSync } from 'node:child_process';
import headers from 'node-api-headers';
import { install, isInstalled, requireTool } from '../../../tools/cache.mjs';

/** The functions of Node-API 9, which both Node.js and Bun have. */
const NODE_API = new Set(Object.values(headers.symbols.v9).flat());
/** The libraries that ship with every macOS release. */
const SYSTEM_LIBRARY = /^\/usr\/lib\/lib(System\.B|iconv\.2|charset\.1)\.dylib$/;

const outputOf = (program, ...args) => execFileSync(program, args, { encoding: 'utf8' });
const findAll = (text, pattern) => [...text.matchAll(pattern)].map(([, found]) => found).sort();

function checkHeader(addon, cpu) {
  const header = outputOf('llvm-objdump', '--macho', '--private-headers', addon);
  match(header, cpu === 'arm64' ? /MH_MAGIC_64 +ARM64 .* DYLIB/ : /MH_MAGIC_64 +X86_64 .* DYLIB/);
  // macOS on arm64 kills a process that loads unsigned code.
  if (cpu === 'arm64') match(header, /cmd LC_CODE_SIGNATURE/);
  const libraries = findAll(header, /cmd LC_LOAD_\w*DYLIB\n.*\n +name (\S+)/g);
  const foreign = libraries.filter((path) => !SYSTEM_LIBRARY.test(path));
  assertEqual(foreign, [], `the addon needs libraries that macOS does not have: ${foreign}`);
  console.log(`passed: a library for ${cpu} that needs only ${libraries.join(', ')}`);
}

/**
 * Node.js provides Node-API at run time, so the linker accepts any symbol that it cannot find. A function that macOS
 * does not have would therefore link, and only fail in the user's process.
 */
function checkImports(addon) {
  const symbols = outputOf('llvm-nm', '-m', '--undefined-only', addon);
  const unresolved = findAll(symbols, /external _?(\S+)(?: \(dynamically looked up\))?$/gm);
  const missing = unresolved.filter((name) => !NODE_API.has(name));
  assertEqual(missing, [], `neither macOS nor Node.js provides these symbols: ${missing}`);
  match(unresolved.join(), /\bnapi_create_function\b/);
  const resolved = findAll(symbols, /external (\S+) \(from /g);
  console.log(`passed: ${resolved.length} imports from macOS, and ${unresolved.length} from Node-API`);
}

/** Zig's linker ignores the list of exports that rustc passes, so extra exports are expected here. */
function checkExports(addon, linuxAddon) {
  // Each name gets one leading underscore on macOS. Those with more are the linker's own.
  const names = findAll(
    outputOf('llvm-objdump', '--macho', '--exports-trie', addon),
    /^0x\w+ +_(?!_)(\S+)/gm,
  );
  match(names.join(), /\bnapi_register_module_v1\b/);
  const onLinux = findAll(outputOf('llvm-nm', '--dynamic', '--defined-only', linuxAddon), / (\S+)$/gm);
  const missing = onLinux.filter((name) => !names.includes(name));
  assertEqual(missing, [], `the addon does not export these symbols: ${missing}`);
  console.log(`passed: all ${onLinux.length} exports of the Linux addon, including the entry point`);
}

/** Throws unless `addon` is a library for macOS on `cpu`, whose imports all exist, with the exports of `linuxAddon`. */
export function checkLinkage(addon, cpu, linuxAddon) {
  install('llvm');
  for (const tool of ['llvm-nm', 'llvm-objdump'])
    requireTool(tool, isInstalled(tool), 'Run: apt-get install llvm');
  checkHeader(addon, cpu);
  checkImports(addon);
  checkExports(addon, linuxAddon);
}
