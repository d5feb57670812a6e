/**
 * Finds the arguments and the results of the command methods.
 *
 * One generic interface describes a command for all variants of the API. So `zrange` is declared to return
 * `Reply<F, Ranged<Scores, F['bulk']>>`, which is all that typedoc could show. This module lets the compiler evaluate
 * calls of a `Keyspace` instead: one with only the required arguments, and one for each optional argument and each
 * option. The calls that change the type of the result become the cases in the reference.
 */
import { alternativesOf, compile, elementsOf, isOfFamily, isOptional, isOwnObject, print } from './types.mjs';

const PRELUDE = `
import type { Keyspace } from './index.ts';
export declare const keyspace: Keyspace;
export declare const anything: never;
export declare const parameters: {
  [Name in keyof Keyspace]: Keyspace[Name] extends (...args: infer Args) => unknown ? Args : never;
};
`;

/**
 * Returns an object for each command method:
 *
 * - `symbol`, with its name, its declaration and its docstring;
 * - `forms`, the lists of parameters that it accepts;
 * - `results`, a list of `{ conditions, type }`. The first has no conditions, and is the result by default.
 *
 * `checker` belongs to the types in `forms`, and `resultChecker` to those in `results`.
 */
export function readCommands() {
  const { checker, types } = compile(PRELUDE);
  const commands = types
    .get('keyspace')
    .getProperties()
    .filter(isOfFamily)
    .map((symbol) => {
      const tuples = checker.getTypeOfSymbol(types.get('parameters').getProperty(symbol.name));
      const forms = alternativesOf(tuples).map((tuple) => elementsOf(checker, tuple));
      return { symbol, forms, calls: callsOf(checker, symbol.name, forms[0]) };
    });

  const lines = commands.flatMap(({ symbol: { name }, calls }) =>
    calls.map(
      ({ args }, index) => `export const ${name}${index} = await keyspace.${name}(${args.join(', ')});`,
    ),
  );
  const evaluated = compile(`${PRELUDE}${lines.join('\n')}`);
  return commands.map(({ symbol, forms, calls }) => {
    const typed = calls.map((call, index) => ({ ...call, type: evaluated.types.get(symbol.name + index) }));
    const results = distinctResults(evaluated.checker, typed);
    return { symbol, checker, forms, resultChecker: evaluated.checker, results };
  });
}

/** Returns the calls to evaluate. `base` is the index of the call that has everything except the last condition. */
function callsOf(checker, method, parameters) {
  const required = parameters.filter((parameter) => !parameter.isOptional);
  const calls = [{ args: required.map(() => 'anything'), conditions: [] }];
  let base = 0;
  for (let index = required.length; index < parameters.length; index++) {
    const { name, type } = parameters[index];
    const declared = `NonNullable<(typeof parameters.${method})[${index}]>`;
    const add = (argument, condition) => {
      const { args, conditions } = calls[base];
      return calls.push({ args: [...args, argument], conditions: [...conditions, condition], base }) - 1;
    };
    const [object] = alternativesOf(type);
    if (!isOwnObject(object) || !object.getProperties().every(isOptional)) {
      base = add(`anything as ${declared}`, name);
      continue;
    }
    for (const option of object.getProperties()) {
      const isFlag = print(checker, checker.getTypeOfSymbol(option)) === 'boolean';
      if (isFlag) add(`{ ${option.name}: true }`, `${option.name}: true`);
      else add(`{ ${option.name}: anything as NonNullable<${declared}['${option.name}']> }`, option.name);
    }
  }
  return calls;
}

/** Keeps the first call, and the calls in which the last condition changes the result. */
function distinctResults(checker, calls) {
  const textOf = ({ type }) => print(checker, type);
  return calls.filter((call) => call.base === undefined || textOf(call) !== textOf(calls[call.base]));
}
