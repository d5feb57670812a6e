/** Derives the cases of a command from its syntax in `COMMAND DOCS`. */
import type { Description } from '../../../../../dist/resp-server/reference/catalog.js';
import type { Argv } from '../replay.ts';
import { type Form, formsOf, pairedForms, type Word } from './forms.ts';
import { EXPIRED, KEYS, keysOf, MISSING } from './keys.ts';
import { valuesOf } from './values.ts';

/** The kind of key for each group of commands. Default: the name of the group, or else `string`. */
const KINDS: Readonly<Record<string, string>> = { hyperloglog: 'hll', 'sorted-set': 'zset' };

const isToken = (word: Word | undefined) => typeof word === 'string';
const isKey = (word: Word | undefined) => typeof word === 'object' && word.type === 'key';

function distinct(cases: readonly Argv[]): Argv[] {
  return [...new Map(cases.map((argv) => [argv.join(' '), argv])).values()];
}

/** Returns the value of a parameter such as `numkeys`: how often the next parameter occurs. */
const countAfter = (form: Form, at: number) => String(form.filter((word) => word === form[at + 1]).length);

export class CommandCases {
  readonly #command: Description;
  /** Each form starts with the name of the command. */
  readonly #forms: readonly Form[];
  readonly #name: readonly string[];
  /** The keys of the command's own type. */
  readonly #keys: readonly string[];
  /** The small key of that type. */
  readonly #key: string;
  /** Commands check their arguments and their key in some order, so each error is tried with each of these. */
  readonly #keysForErrors: readonly string[];

  constructor(command: Description) {
    const keys = keysOf(command.name.startsWith('sort') ? 'list' : (KINDS[command.group] ?? command.group));
    this.#command = command;
    this.#name = command.name.toUpperCase().split('|');
    this.#forms = formsOf(command.parameters).map((form) => [...this.#name, ...form]);
    this.#keys = keys.length > 0 ? keys : keysOf('string');
    this.#key = this.#keys[0] ?? MISSING;
    this.#keysForErrors = [this.#key, MISSING, command.group === 'set' ? 'list' : 'set'];
  }

  /** Each form with default values, on each key of the command's type and on a missing key. */
  usual(): Argv[] {
    return distinct(
      [...this.#keys, MISSING].flatMap((key) => this.#forms.map((form) => this.#fill(form, key))),
    );
  }

  /** The shortest form on each expired key. */
  expired(): Argv[] {
    return EXPIRED.map((key) => this.#fill(this.#forms[0] ?? [], key));
  }

  all(): Argv[] {
    return distinct([
      ...this.usual(),
      ...this.#otherKeys(),
      ...this.#otherValues(),
      ...this.#ranges(),
      ...this.#optionPairs(),
      ...this.#malformed(),
      ...this.#lowerCase(),
    ]);
  }

  /** `key` is the first source. The other sources are other keys of the command's type. */
  #fill(form: Form, key: string): string[] {
    const sources = [key, ...this.#keys.slice(1), ...this.#keys];
    return form.map((word, at) => {
      if (isToken(word)) return word;
      if (word.name === 'destination') return 'destination';
      if (isKey(word)) return sources.shift() ?? key;
      if (word.name.startsWith('num')) return countAfter(form, at);
      const { usual } = valuesOf(this.#command.name, word.name);
      return usual[form.slice(0, at).includes(word) ? 1 : 0] ?? '';
    });
  }

  /** Returns the first form and position of each parameter, and of the repetition of a key. */
  #slots(): { form: Form; at: number; name: string }[] {
    const seen = new Set<string>();
    return this.#forms.flatMap((form) =>
      form.flatMap((word, at) => {
        if (isToken(word)) return [];
        const id = `${word.token} ${word.name} ${isKey(word) && form.indexOf(word) < at}`;
        if (seen.has(id)) return [];
        seen.add(id);
        return { form, at, name: word.name };
      }),
    );
  }

  #otherKeys(): Argv[] {
    return this.#slots()
      .filter(({ form, at }) => isKey(form[at]))
      .flatMap(({ form, at }) =>
        [this.#key, MISSING].flatMap((first) =>
          [...KEYS, MISSING].map((key) => this.#fill(form, first).with(at, key)),
        ),
      );
  }

  #otherValues(): Argv[] {
    return this.#slots()
      .filter(({ form, at }) => !isKey(form[at]))
      .flatMap(({ form, at, name }) => {
        const { usual, odd } = valuesOf(this.#command.name, name);
        const on = (keys: readonly string[], values: readonly string[]) =>
          keys.flatMap((key) => values.map((value) => this.#fill(form, key).with(at, value)));
        return [
          ...on([...this.#keys.slice(0, 2), MISSING], usual),
          ...on(this.#keysForErrors.slice(0, 2), odd),
          ...on(this.#keysForErrors, odd.slice(0, 1)),
        ];
      });
  }

  /** Both ends of a range vary together. */
  #ranges(): Argv[] {
    const isEnd = (word: Word | undefined) =>
      typeof word === 'object' && /^(start|stop|min|max|from|to)$/.test(word.name);
    const usualAt = (form: Form, at: number) => {
      const word = form[at];
      return typeof word === 'object' ? valuesOf(this.#command.name, word.name).usual : [];
    };
    return this.#forms.flatMap((form) => {
      const at = form.findIndex((word, position) => isEnd(word) && isEnd(form[position + 1]));
      const argv = this.#fill(form, this.#key);
      return usualAt(form, at).flatMap((first) =>
        usualAt(form, at + 1).map((second) => argv.toSpliced(at, 2, first, second)),
      );
    });
  }

  #optionPairs(): Argv[] {
    return pairedForms(this.#command.parameters).map((form) =>
      this.#fill([...this.#name, ...form], this.#key),
    );
  }

  /** Each form cut off after each word, without each word, with a word too many, and with an unknown token. */
  #malformed(): Argv[] {
    const variants = (form: Form, argv: Argv) => [
      ...argv.map((_, at) => argv.slice(0, at + 1)),
      ...argv.map((_, at) => argv.toSpliced(at, 1)).slice(this.#name.length),
      [...argv, '0'],
      argv.with(form.findLastIndex(isToken), 'NOSUCH'),
    ];
    return this.#keysForErrors
      .flatMap((key) => this.#forms.flatMap((form) => variants(form, this.#fill(form, key))))
      .filter(([name]) => name !== 'NOSUCH');
  }

  #lowerCase(): Argv[] {
    return this.#forms.map((form) =>
      this.#fill(form, this.#key).map((word, at) => (isToken(form[at]) ? word.toLowerCase() : word)),
    );
  }
}
