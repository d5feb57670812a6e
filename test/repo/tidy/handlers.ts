/** The rule that no error handler hides a bug. See `src/base/bugs.ts`. */
import { parseAst } from 'rolldown/parseAst';
import type { SourceFile } from './tree.ts';

/** A node of an ESTree syntax tree. */
interface Node {
  readonly type: string;
  readonly start: number;
  readonly end: number;
  // biome-ignore lint/suspicious/noExplicitAny: each type of node has its own fields.
  readonly [field: string]: any;
}

/** The functions that tell a bug from an expected error, or hand any error to someone who reports it. */
const SINKS: ReadonlySet<string> = new Set([
  'isBug',
  'rethrowBug',
  'logBug',
  'internalError',
  'ioError',
  'fileError',
  'toHoldfastError',
  'failureReplyOf',
  'replyError',
  'failure',
  'throwWithCaller',
  'asFailure',
  'unlessDamaged',
  'withRemedy',
  'damageOrThrow',
  'isProbeBug',
  'throwUncaught',
  'reject',
  'fail',
  'failSoon',
  'fault',
]);
/** The functions that return a handler which rethrows any error. */
const HANDLER_MAKERS: ReadonlySet<string> = new Set(['failureOf', 'failureOfAll']);
/** Runs in a browser, without `src/base/bugs.ts`. Its `failureOf` shows a bug to the user as `INTERNAL`. */
const PAGE = 'src/console/page/';
const REASON = /\/\/ Catch-all: \S/;

function* descendantsOf(value: unknown): Generator<Node> {
  if (typeof value !== 'object' || value === null) return;
  if ('type' in value) yield value as Node;
  for (const child of Object.values(value)) yield* descendantsOf(child);
}

/** Returns `name` for `name`, `a.name` and `this.#name`. */
const nameOf = (node: Node): string =>
  node.type === 'ChainExpression' ? nameOf(node.expression) : (node.property ?? node).name;

const mentions = (node: unknown, name: string): boolean =>
  [...descendantsOf(node)].some((each) => each.type === 'Identifier' && each.name === name);

/** Whether the value of the expression can be the variable itself. */
function canBe(node: Node, name: string): boolean {
  if (node.type === 'ConditionalExpression')
    return canBe(node.consequent, name) || canBe(node.alternate, name);
  return node.type === 'Identifier' && node.name === name;
}

/** Whether a `catch` clause or a callback rethrows its error, or passes it to one of the {@link SINKS}. */
function passesOn(handler: Node): boolean {
  if (handler.type === 'CallExpression') return HANDLER_MAKERS.has(nameOf(handler.callee));
  if (handler.body === undefined) return SINKS.has(nameOf(handler));
  const error = (handler.param ?? handler.params?.[0])?.name;
  return [...descendantsOf(handler.body)].some(
    (node) =>
      (node.type === 'ThrowStatement' && canBe(node.argument, error)) ||
      (node.type === 'CallExpression' && SINKS.has(nameOf(node.callee)) && mentions(node.arguments, error)),
  );
}

/** Returns the part of `node` that handles errors without passing them on, if there is one. */
function catchAllIn(node: Node): Node | undefined {
  if (node.type === 'CatchClause') return passesOn(node) ? undefined : node;
  if (node.type !== 'CallExpression' || node.callee.property === undefined) return undefined;
  const method = nameOf(node.callee);
  if (method === 'allSettled') return node.callee;
  const handler = method === 'catch' ? node.arguments[0] : method === 'then' ? node.arguments[1] : undefined;
  return handler === undefined || passesOn(handler) ? undefined : handler;
}

/** Whether the reason is inside the handler, or in the comment right above the line on which the handler starts. */
function hasReason(text: string, { start, end }: Node): boolean {
  const above = text.slice(0, start).split('\n').slice(0, -1);
  const comment = above.slice(above.findLastIndex((line) => !line.trim().startsWith('//')) + 1);
  return REASON.test(comment.join('\n') + text.slice(start, end));
}

/** Finds the handlers that take every error, and do not say why. */
export function catchAlls({ path, text }: SourceFile): string[] {
  if (!/^src\/.*\.tsx?$/.test(path) || !/catch|\.then\(|allSettled/.test(text)) return [];
  if (path.startsWith(PAGE)) return [];
  const tree = parseAst(text, { lang: path.endsWith('x') ? 'tsx' : 'ts' });
  return [...descendantsOf(tree)]
    .flatMap((node) => catchAllIn(node) ?? [])
    .filter((handler) => !hasReason(text, handler))
    .map(({ start }) => text.slice(0, start).split('\n').length)
    .map((line) => `${path}:${line}: this handler would hide a bug; see src/base/bugs.ts`);
}
