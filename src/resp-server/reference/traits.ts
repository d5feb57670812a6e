/** Derives the flags and ACL categories that `COMMAND INFO` reports from those that a row or an entry declares. */
import {
  CATEGORIES,
  type Category,
  type CommandFact,
  type CommandFlag,
} from '../../native/addon-commands.ts';
import type { DispatchFlag } from './groups/entry.ts';

/** What a command declares, in its native row or else in its entry. */
export interface Traits extends Pick<CommandFact, 'flags' | 'categories' | 'tips' | 'keyUses'> {
  readonly dispatch: readonly DispatchFlag[];
}

/** Returns the traits of a subcommand together with those of its parent. */
export function inherit(child: Traits, parent: Traits): Traits {
  return {
    flags: [...child.flags, ...parent.flags],
    categories: [...child.categories, ...parent.categories],
    tips: [...child.tips, ...parent.tips],
    keyUses: child.keyUses.length > 0 ? child.keyUses : parent.keyUses,
    dispatch: [...child.dispatch, ...parent.dispatch],
  };
}

/** Returns the flags for the kind of a row. Scripts and messages go through the log, but are no writes for Redis. */
export function rowFlags({ keys, write, grows }: CommandFact, { categories }: Traits): CommandFlag[] {
  const flags: CommandFlag[] = [];
  const usesKeys = keys !== 'none' && !categories.includes('scripting') && !categories.includes('pubsub');
  if (usesKeys) flags.push(write ? 'write' : 'readonly');
  if (grows) flags.push('denyoom');
  return flags;
}

/** Returns all categories of a command, each with its `@`. A flag implies the category with its name. */
export function categoriesOf(declared: readonly Category[], flags: readonly CommandFlag[]): string[] {
  const implied: Partial<Record<Category, boolean>> = {
    // As in Redis, the right to read includes no scripts.
    read: flags.includes('readonly') && !declared.includes('scripting'),
    slow: !flags.includes('fast'),
    dangerous: flags.includes('admin'),
  };
  const names = CATEGORIES.filter(
    (name) => implied[name] || declared.includes(name) || flags.some((flag) => flag === name),
  );
  return names.map((name) => `@${name}`);
}
