/** The flags and environment variables that the table of options defines, and the options that their values mean. */
import type { OpenOptions } from './open.ts';
import type { FlagDetails, Row, Rows } from './rows.ts';
import type { Syntax } from './syntax.ts';
import { OPTIONS } from './table.ts';

/** A flag of `holdfast serve` that sets an option of `open()`. */
export interface Flag {
  /** Such as `--resp-port`. */
  readonly name: string;
  /** The path of its option, such as `resp.port`. */
  readonly option: string;
  /** The environment variable that is read if the flag is missing, such as `HOLDFAST_RESP_PORT`. */
  readonly variable: string | undefined;
  /** `undefined` for a switch, which takes no value. */
  readonly syntax: Syntax<unknown> | undefined;
  /** Set if the flag names a file with a secret. Without the flag, this variable contains the secret itself. */
  readonly secretVariable: string | undefined;
  /** Returns plain text with the choices and the default. It is built on demand, because `optionsFromEnv` does not need it. */
  help(): string;
}

/** Returns the environment variable of a flag: `HOLDFAST_HTTP_PORT` for `--http-port`. */
export function variableOf(flag: string): string {
  return `HOLDFAST_${flag.replace(/^--/, '').toUpperCase().replaceAll('-', '_')}`;
}

/** Lists rows with the paths of their options. The rows of an object such as `resp` follow its own row. */
export function rowsByPath(rows: Rows, prefix = ''): [string, Row<unknown>][] {
  return Object.entries(rows).flatMap(([name, row]): [string, Row<unknown>][] => [
    [prefix + name, row],
    ...rowsByPath(row.kind.rows ?? {}, `${prefix}${name}.`),
  ]);
}

const FLAGGED = rowsByPath(OPTIONS).flatMap(([option, row]) => {
  if (row.flag === false) return [];
  const details: FlagDetails<unknown> = typeof row.flag === 'string' ? { name: row.flag } : row.flag;
  return [{ option, row, details }];
});

/** Turns the Markdown of a row into a help text: the names of options become flags, and other code loses its marks. */
function plainText(markdown: string): string {
  return markdown.replaceAll(
    /`'?([^`']*)'?`/g,
    (_, code: string) => FLAGGED.find(({ option }) => option === code)?.details.name ?? code,
  );
}

/** Describes what applies without the flag. Returns `undefined` if there is nothing to add to its help text. */
function defaultOf(row: Row<unknown>, details: FlagDetails<unknown>, syntax: Flag['syntax']) {
  if (syntax === undefined || 'required' in row) return undefined;
  if (details.secretVariable !== undefined) return `the content of ${details.secretVariable}`;
  if (row.defaultText !== undefined || !('default' in row)) return row.defaultText;
  return syntax.format?.(row.default) ?? String(row.default);
}

function flagOf({ option, row, details }: (typeof FLAGGED)[number]): Flag {
  const { name, isSwitch = false, hasVariable = true, help = row.help, secretVariable } = details;
  const syntax = isSwitch ? undefined : (details.syntax ?? row.kind.syntax);
  if (syntax === undefined && !isSwitch)
    throw new TypeError(
      `the kind of ${option} has no text form; add a syntax to ${name}, or set flag: false`,
    );
  return {
    name,
    option,
    variable: hasVariable ? variableOf(name) : undefined,
    syntax,
    secretVariable,
    help() {
      const choices = syntax?.choices === undefined ? '' : `; one of ${syntax.choices.join(', ')}`;
      const fallback = defaultOf(row, details, syntax);
      return plainText(`${help}${choices}${fallback === undefined ? '' : ` (default: ${fallback})`}`);
    },
  };
}

/** All flags that set options, in the order of the table. */
export const FLAGS: readonly Flag[] = FLAGGED.map(flagOf);

/**
 * Builds the options of `open()` from the parsed values of flags, which replace those in a copy of `defaults`. An object
 * such as `resp` is only created if one of its flags has a value. The result is not checked yet.
 */
export function optionsOf(
  values: Iterable<readonly [Flag, unknown]>,
  defaults: OpenOptions = {},
): OpenOptions {
  const options: Record<string, unknown> = { ...defaults };
  for (const [flag, value] of values) {
    if (value !== undefined) setAt(options, flag.option.split('.'), value);
  }
  return options;
}

function setAt(options: Record<string, unknown>, [name = '', ...rest]: string[], value: unknown): void {
  options[name] = rest.length === 0 ? value : { ...(options[name] as object | undefined) };
  if (rest.length > 0) setAt(options[name] as Record<string, unknown>, rest, value);
}
