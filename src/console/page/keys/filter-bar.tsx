/** The search, and the choice of a type and a database. */
import type { Ref } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type Database, KEY_TYPES, type KeyType } from '../../protocol.ts';
import { literalPattern } from '../parts/bytes.ts';
import { Choice } from '../parts/controls.tsx';
import { Icon } from '../parts/icon.tsx';
import { useShortcuts } from '../parts/shortcuts.tsx';
import { useWatched, Watched } from '../state/watched.ts';
import type { Filter } from './tree-model.ts';

/** Each search reads all keys, so it starts only after a pause in the typing. */
const TYPING_MS = 250;

export interface Search {
  readonly text: string;
  readonly type: KeyType | '';
  readonly layout: 'Tree' | 'List';
}

export const NO_SEARCH: Search = { text: '', type: '', layout: 'Tree' };
export const search = new Watched(NO_SEARCH);

/** Text with `*` or `?` is a glob pattern for the whole name. Other text may occur anywhere in the name. */
export function filterOf(db: number, { text, type, layout }: Search): Filter {
  const match = /[*?]/.test(text) ? text : `*${literalPattern(text)}*`;
  return { db, ...(text !== '' && { match }), ...(type !== '' && { type }), isFlat: layout === 'List' };
}

/** The matches of a search are shown as a list, because closed folders would hide them. */
function searchFor(text: string): void {
  const { text: earlier, layout } = search.value;
  if (text === earlier) return;
  search.value = { ...search.value, text, layout: text === '' ? 'Tree' : earlier === '' ? 'List' : layout };
}

interface SearchBoxProps {
  label: string;
  placeholder: string;
  /** The text of the search that is in effect. */
  applied: string;
  onSearch(text: string): void;
  input?: Ref<HTMLInputElement>;
  onArrowDown?(): void;
}

/** A field that calls `onSearch` after a pause in the typing, or at Enter. */
export function SearchBox({
  label,
  placeholder,
  applied,
  onSearch,
  input = null,
  onArrowDown,
}: SearchBoxProps) {
  const [text, setText] = useState(applied);
  // A passive effect can run after the next keystroke, and would then replace the text with an older one.
  useLayoutEffect(() => setText(applied), [applied]);
  useLayoutEffect(() => {
    if (text === applied) return;
    const timer = setTimeout(() => onSearch(text), TYPING_MS);
    return () => clearTimeout(timer);
  }, [text, applied]);
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === 'Enter') onSearch(text);
    if (event.key === 'ArrowDown') onArrowDown?.();
  };
  return (
    <div class="search grow">
      <Icon name="search" />
      <input
        ref={input}
        class="input mono"
        type="search"
        aria-label={label}
        placeholder={placeholder}
        autocapitalize="off"
        spellcheck={false}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
        onKeyDown={onKeyDown}
      />
    </div>
  );
}

export function SearchField() {
  const input = useRef<HTMLInputElement>(null);
  useShortcuts({ '/': () => input.current?.select() });
  return (
    <SearchBox
      label="Search keys"
      placeholder="Search, or user:*"
      applied={useWatched(search).text}
      onSearch={searchFor}
      input={input}
      onArrowDown={() => document.querySelector<HTMLElement>('.tree')?.focus()}
    />
  );
}

interface FiltersProps {
  db: number;
  databases: readonly Database[];
  onDatabase(db: number): void;
}

export function Filters({ db, databases, onDatabase }: FiltersProps) {
  const { type, layout } = useWatched(search);
  const change = (part: Partial<Search>) => {
    search.value = { ...search.value, ...part };
  };
  const numbers = [...new Set([db, ...databases.map((one) => one.db)])].sort((a, b) => a - b);
  return (
    <div class="row">
      {numbers.length > 1 && (
        <select
          class="input"
          aria-label="Database"
          value={db}
          onChange={(event) => onDatabase(Number(event.currentTarget.value))}
        >
          {numbers.map((number) => (
            <option key={number} value={number}>
              Database {number}
            </option>
          ))}
        </select>
      )}
      <select
        class="input spread"
        aria-label="Type"
        value={type}
        onChange={(event) => change({ type: event.currentTarget.value as Search['type'] })}
      >
        <option value="">All types</option>
        {KEY_TYPES.map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
      <Choice
        label="Layout"
        options={['Tree', 'List']}
        value={layout}
        onChange={(next) => change({ layout: next })}
      />
    </div>
  );
}
