/** The examples in the docstrings: each public method that is no Redis command has one, and all of them compile. */
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { expect, onTestFinished, test } from 'vitest';
import { makeProject, ROOT, typeErrorsOf } from '../support/markdown.ts';

/** The names that an example can use without declaring them. */
const PRELUDE = `
import { formatPrometheus, Health, Keyspace, type Lock, open, openShared, optionsFromEnv, type Store } from 'holdfast';
import { createRedis, redisOptions } from 'holdfast/ioredis';
import { socketOptions } from 'holdfast/node-redis';
import { readRdb, writeRdb } from 'holdfast/rdb';
import { currentRedis, TestClock, type TestRedis, testRedis } from 'holdfast/testing';
declare const redis: TestRedis;
declare const store: Store;
declare const keyspace: Keyspace;
declare const lock: Lock;
`;
/** The language calls these methods, so a program does not. */
const IMPLICIT = ['constructor', 'next', 'return'];
const CLASS = /^export declare class (\w+).*?^\}$/gms;
/** A method in a declaration file, with its docstring if it has one. */
const METHOD = /^(?: {4}\/\*\*((?:(?!\*\/).)*)\*\/\n)? {4}(?:static )?(\w+)[(<]/gms;

/** The declaration files have the docstrings as editors show them, and lack the members that are `@internal`. */
const declarations = readdirSync(join(ROOT, 'dist'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.d.ts'))
  .map((name) => ({ name, text: readFileSync(join(ROOT, 'dist', name), 'utf8') }));

/** The methods of the classes in `text`. Redis commands are not among them, because interfaces declare those. */
function methodsOf(text: string): { owner: string; name: string; hasExample: boolean }[] {
  return [...text.matchAll(CLASS)].flatMap(([body, owner = '']) =>
    [...body.matchAll(METHOD)]
      .map(([, docstring = '', name = '']) => ({ owner, name, hasExample: docstring.includes('@example') }))
      .filter(({ name }) => !IMPLICIT.includes(name)),
  );
}

/** The code of each `@example` in `text`. */
function examplesOf(text: string): string[] {
  const examples = text.matchAll(/\* @example\n(.*?)^ *\*(?:\/| @)/gms);
  return [...examples].map(([, lines = '']) => lines.replaceAll(/^ *\* ?(```.*)?/gm, ''));
}

test('each method of an exported class has an example', () => {
  const index = readFileSync(join(ROOT, 'dist', 'index.d.ts'), 'utf8');
  const exports = [...index.matchAll(/^export (?:type )?\{([^}]*)\} from '\.\/(.*)\.js'/gm)];
  const methods = exports.flatMap(([, names = '', module]) => {
    const text = readFileSync(join(ROOT, 'dist', `${module}.d.ts`), 'utf8');
    return methodsOf(text).filter(({ owner }) => names.split(/\W+/).includes(owner));
  });
  expect(methods.map(({ owner }) => owner)).toEqual(
    expect.arrayContaining(['Store', 'AsyncCommands', 'Keyspace', 'Members', 'Upstream', 'Feed', 'Lock']),
  );
  expect(methods.filter(({ hasExample }) => !hasExample)).toEqual([]);
});

test('a method without an example is noticed', () => {
  const members = ['/** @example a.b() */', 'b(): void;', '/** No example. */', 'c<T>(): T;', 'd(): void;'];
  const text = `export declare class A {\n${members.map((line) => `    ${line}\n`).join('')}}`;
  expect(methodsOf(text).map(({ hasExample }) => hasExample)).toEqual([true, false, false]);
});

test('all examples pass the type check', { timeout: 60_000 }, () => {
  const project = makeProject();
  onTestFinished(() => rmSync(project, { recursive: true, force: true }));
  // The block lets an example declare its own `store`.
  const programs = declarations.flatMap(({ name, text }) =>
    examplesOf(text).map((code, index) => ({ place: `${name}:${index}`, text: `${PRELUDE}{\n${code}}\n` })),
  );
  expect(programs.length).toBeGreaterThan(50);
  expect(typeErrorsOf(project, programs)).toEqual({ status: 0, stdout: '' });
});

test('a library can export the result of each method, which its declarations must name', {
  timeout: 60_000,
}, async () => {
  const project = makeProject();
  onTestFinished(() => rmSync(project, { recursive: true, force: true }));
  await using store = await open();
  const names = new Set<string>();
  for (let owner: object = store; owner !== Object.prototype; owner = Object.getPrototypeOf(owner))
    for (const name of Object.getOwnPropertyNames(owner)) names.add(name);
  const lines = [...names].map((name) => `export const _${name} = result('${name}');`);
  const text = `import type { Store } from 'holdfast';
    type ResultOf<Member> = Member extends (...args: never) => infer Result ? Result : Member;
    declare function result<Name extends string>(name: Name): Name extends keyof Store ? ResultOf<Store[Name]> : never;
    ${lines.join('\n')}`;
  expect(lines.length).toBeGreaterThan(200);
  const errors = typeErrorsOf(project, [{ place: 'results', text }], ['--declaration']);
  expect(errors).toEqual({ status: 0, stdout: '' });
});
