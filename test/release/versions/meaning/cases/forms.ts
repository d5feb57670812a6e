/** Expands the syntax of a command into forms: lists of tokens and of parameters that still need a value. */
import type { Parameter } from '../../../../../dist/resp-server/reference/syntax.js';

/** A token, or a parameter that takes one word. */
export type Word = string | Parameter;
export type Form = readonly Word[];

/** Returns the forms of a parameter that is present once. */
function singleForms(parameter: Parameter): Form[] {
  const { type, token, children = [] } = parameter;
  const tokens = token === undefined ? [] : [token];
  if (type === 'pure-token') return [tokens];
  if (type === 'oneof') return children.flatMap(presentForms).map((form) => [...tokens, ...form]);
  if (type === 'block') return formsOf(children).map((form) => [...tokens, ...form]);
  return [[...tokens, parameter]];
}

/** Also returns a form with two repetitions, if the parameter allows that. */
function presentForms(parameter: Parameter): Form[] {
  const forms = singleForms(parameter);
  const [first = []] = forms;
  return parameter.multiple ? [...forms, [...first, ...(forms.at(-1) ?? [])]] : forms;
}

/** The first choice is the shortest. */
const choicesOf = (parameter: Parameter): Form[] => [
  ...(parameter.optional ? [[]] : []),
  ...presentForms(parameter),
];

const shortest = (parameters: readonly Parameter[]) => parameters.map((one) => choicesOf(one)[0] ?? []);

/** Returns the shortest form, and then one for each other choice of a single parameter. */
export function formsOf(parameters: readonly Parameter[]): Form[] {
  const base = shortest(parameters);
  const others = parameters.flatMap((parameter, at) =>
    choicesOf(parameter)
      .slice(1)
      .map((choice) => base.with(at, choice).flat()),
  );
  return [base.flat(), ...others];
}

/** Returns a form for each pair of options. Some pairs conflict, such as two alternatives of the same parameter. */
export function pairedForms(parameters: readonly Parameter[]): Form[] {
  const base = shortest(parameters);
  const options = parameters.flatMap((parameter, at) =>
    parameter.optional ? singleForms(parameter).map((form) => ({ at, form })) : [],
  );
  return options.flatMap((first, position) =>
    options.slice(position).map(({ at, form }) => {
      const parts = base.with(first.at, first.form);
      return parts.with(at, [...(parts[at] ?? []), ...form]).flat();
    }),
  );
}
