/** The code blocks of the documentation: programs run and pass the type check, and commands exist. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { program } from '../../src/cli/program.ts';
import { freeAddress } from '../support/cluster.ts';
import { blocksOf, fileName, makeProject, ROOT, readPages, typeErrorsOf } from '../support/markdown.ts';

const PROGRAM_TIMEOUT_MS = 60_000;
const DONE = 'the program has come to its end';

const blocks = readPages().flatMap(({ path, text }) => {
  return blocksOf(text).map((block) => ({ ...block, place: `${path}:${block.line}` }));
});
/** `docs.test.ts` runs the blocks in `js` and compares their output. */
const programs = blocks.filter(({ language }) => language === 'ts');
/** Commands in the text, such as `npm test`. */
const inline = readPages().flatMap(({ text }) =>
  [...text.matchAll(/`(?:[A-Z_]+=\S+ )*((?:npm|npx|holdfast) [^`]+)`/g)].map(([, line = '']) => line),
);
const commandLines = blocks
  .filter(({ language }) => language === 'sh')
  .flatMap(({ text }) => text.replaceAll('\\\n', ' ').split(/\n|&&/))
  .concat(inline)
  // Variables may precede a command.
  .map((line) => line.trim().replace(/^(?:[A-Z_]+=(?:\$\([^)]*\)|\S+) )+/, ''))
  .filter((line) => line !== '' && !line.startsWith('#'));

const project = makeProject();
const children: ChildProcess[] = [];
afterAll(() => {
  for (const child of children) if (child.exitCode === null) child.kill('SIGKILL');
  rmSync(project, { recursive: true, force: true });
});

/** A program that runs. */
interface Run {
  readonly child: ChildProcess;
  /** Resolves when the last line of the program has run; rejects if the process ends before. */
  readonly done: Promise<void>;
  /** Resolves when the process has ended. */
  readonly ended: Promise<unknown>;
  output(): string;
}

/** Runs a program in a folder of its own, as the peer of that name. It gets only the variables that it names. */
function run(text: string, folderName: string, peer: string): Run {
  const folder = join(project, folderName);
  mkdirSync(folder);
  writeFileSync(join(folder, 'program.mjs'), `${text}\nconsole.log('${DONE}');\n`);
  const variables = Object.entries({ HOLDFAST_NAME: peer, HOLDFAST_SECRET: 'a secret of the test' });
  const ofPeer = Object.fromEntries(variables.filter(([name]) => text.includes(`process.env.${name}`)));
  const child = spawn(process.execPath, ['program.mjs', peer], {
    cwd: folder,
    env: { ...process.env, ...ofPeer },
    stdio: 'pipe',
  });
  children.push(child);
  let output = '';
  const ended = once(child, 'close');
  const done = new Promise<void>((resolve, reject) => {
    const hear = (bytes: Buffer): void => {
      output += bytes.toString();
      if (output.includes(DONE)) resolve();
    };
    child.stdout?.on('data', hear);
    child.stderr?.on('data', hear);
    void ended.then(() => reject(new Error(`the program ended early:\n${output}`)));
  });
  return { child, done, ended, output: () => output };
}

/** The addresses of the text, each replaced by a free one of this machine. Data directories move into the program's folder. */
async function onThisMachine(text: string): Promise<string> {
  let local = text.replaceAll("'/var/lib/", "'./");
  for (const address of new Set(text.match(/\b(?:10|127)\.0\.0\.\d+:\d+/g))) {
    local = local.replaceAll(address, await freeAddress());
  }
  return local;
}

describe('programs', () => {
  test('are there', () => {
    expect(programs.length).toBeGreaterThan(3);
  });

  test.each(programs)('$place runs to its end', { timeout: PROGRAM_TIMEOUT_MS }, async ({ place, text }) => {
    const names = /\bpeers: \{/.test(text) ? ['a', 'b', 'c'] : ['alone'];
    const local = await onThisMachine(text);
    const runs = names.map((name) => run(local, `${fileName(place)}-${name}`, name));
    for (const { child } of runs) child.stdin?.end();
    await Promise.all(runs.map(({ done }) => done));
    if (text.includes("'SIGTERM'")) for (const { child } of runs) child.kill('SIGTERM');
    await Promise.all(runs.map(({ ended }) => ended));
    for (const { child, output } of runs) {
      expect({ exitCode: child.exitCode, signal: child.signalCode }, output()).toEqual({
        exitCode: 0,
        signal: null,
      });
    }
  });

  test('one that throws is noticed', async () => {
    await expect(run("throw new Error('no');", 'throws', 'alone').done).rejects.toThrow('ended early');
  });

  test('are right to the compiler', { timeout: PROGRAM_TIMEOUT_MS }, () => {
    expect(typeErrorsOf(project, programs)).toEqual({ status: 0, stdout: '' });
  });
});

describe('a reader with a new project', { timeout: PROGRAM_TIMEOUT_MS }, () => {
  const firstPages = readPages().filter(({ path }) => /^(README|docs\/(start|deploy)\/)/.test(path));

  /** Returns the programs of a page, each with the file name in the paragraph above it. */
  function namedPrograms(page: string) {
    const lines = page.split('\n');
    return blocksOf(page)
      .filter(({ language }) => /^(m?[jt]s|javascript|typescript)$/.test(language))
      .map(({ line, text }) => ({ text, name: /Save .*?as `([\w./]+)`/.exec(lines[line - 4] ?? '')?.[1] }));
  }

  test.each(firstPages)('learns from $path where to save each program', ({ path, text }) => {
    // The frameworks on that page compile their `.js` files themselves.
    const ofModule = path === 'docs/start/installation.md' ? /\.js$/ : /\.m[jt]s$/;
    for (const { name = '', text: code } of namedPrograms(text))
      expect(name, code).toMatch(/^import /m.test(code) ? ofModule : /\.cjs$/);
  });

  test.each([
    { path: 'README.md', packages: [], names: ['app.mjs'], output: /^ann\n$/ },
    {
      path: 'docs/start/tutorial.md',
      packages: ['ioredis'],
      names: ['store.mjs', 'client.mjs'],
      output: /'bob', '17'/,
    },
  ])('runs $names of $path after the real npm init', ({ path, packages, names, output }) => {
    const cwd = makeProject(packages);
    onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
    rmSync(join(cwd, 'package.json'));
    execFileSync('npm', ['init', '--yes', '--offline'], { cwd });
    for (const { name = '', text } of namedPrograms(readFileSync(join(ROOT, path), 'utf8')))
      writeFileSync(join(cwd, name), text);
    const printed = names.map((name) => execFileSync(process.execPath, [name], { cwd, encoding: 'utf8' }));
    expect(printed.join('')).toMatch(output);
  });
});

/** Tools without a check, or with arguments that are only checked if they are files of this project. */
const OTHER_TOOLS = [
  ...['bash', 'git', 'redis-cli', 'cargo', 'npx vitest', 'node', 'curl', 'openssl'],
  ...['cd', 'chmod', 'cp', 'kill', 'mkdir', 'mv', 'rm', 'sleep', 'sudo', 'docker', 'kubectl', 'pm2', 'ssh'],
];
const NPM_COMMANDS = ['ci', 'init', 'install', 'login', 'trust'];

/** Returns what is wrong with a command line, or `undefined` if it can be run. */
function wrongWith(line: string): string | undefined {
  const { scripts } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const words = line.replace(/^npx holdfast\b/, 'holdfast').split(/\s+/);
  const [tool, verb = '', name = ''] = words;
  if (tool === 'holdfast') {
    const root = program();
    return wrongWithCommand(root, words.slice(1));
  }
  if (tool === 'npm') {
    const script = verb === 'run' ? name : verb;
    return script in scripts || NPM_COMMANDS.includes(verb) ? undefined : `there is no script ${script}`;
  }
  if (!OTHER_TOOLS.some((known) => line.startsWith(`${known} `))) return `${tool} is not expected here`;
  const missing = words.find(
    (word) => /^(src|native|test|bench|deploy)\/[^*]*$/.test(word) && !existsSync(join(ROOT, word)),
  );
  return missing === undefined ? undefined : `there is no file ${missing}`;
}

function wrongWithCommand(command: Command, words: readonly string[]): string | undefined {
  const [first, ...rest] = words;
  const next = command.commands.find((one) => one.name() === first);
  if (next !== undefined) return wrongWithCommand(next, rest);
  if (first === undefined) return undefined;
  if (command.commands.length > 0) return `${command.name()} has no command ${first}`;
  const known = command.options.map(({ long }) => long);
  // The words after `--` belong to the command that `exec` runs.
  const own = words.includes('--') ? words.slice(0, words.indexOf('--')) : words;
  const unknown = own.find((word) => word.startsWith('--') && !known.includes(word));
  return unknown === undefined ? undefined : `${command.name()} has no option ${unknown}`;
}

describe('commands', () => {
  test.each(commandLines)('%s', (line) => {
    expect(wrongWith(line)).toBeUndefined();
  });

  test('that do not exist are noticed', () => {
    const wrong = [
      ...['npm run nothing', 'npx holdfast nothing', 'npx holdfast dev --nothing', 'make'],
      ...['holdfast rdb nothing', 'npx vitest run test/nothing.test.ts'],
    ];
    for (const line of wrong) expect(wrongWith(line), line).toBeDefined();
  });
});
