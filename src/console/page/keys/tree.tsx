/** The tree of keys. Only the rows in view exist as elements, so the number of loaded keys does not slow the page. */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Bytes } from '../../protocol.ts';
import { counted, roughPeriod, size } from '../parts/format.ts';
import { Icon } from '../parts/icon.tsx';
import { Text } from '../parts/text.tsx';
import { keyRowId, type Listing, type TreeModel, type TreeRow } from './tree-model.ts';
import { TypeBadge } from './type-badge.tsx';

const ROW_PX = matchMedia('(pointer: coarse)').matches ? 38 : 28;
const INDENT_PX = 14;
/** Deeper folders are not indented further, so that their names stay visible. */
const INDENTS_MAX = 10;
/** The rows that exist above and below the view, so that fast scrolling shows no gap. */
const SPARE_ROWS = 10;

/** Stands for the entries that have not arrived, and requests them as soon as it comes into view. */
function Rest({ model, listing }: { model: TreeModel; listing: Listing }) {
  const { failure, progress } = listing;
  useEffect(() => {
    if (listing.failure === undefined) model.loadMore(listing);
  });
  if (failure === undefined)
    return <span class="muted">Reading the keys… {Math.round(100 * (progress ?? 0))} %</span>;
  return (
    <span class="clip toned" data-tone="bad">
      Failed, select to retry: <Text value={failure.message} />
    </span>
  );
}

function RowContent({ model, row }: { model: TreeModel; row: TreeRow }) {
  if (row.kind === 'rest') return <Rest model={model} listing={row.listing} />;
  if (row.kind === 'folder') {
    return (
      <>
        <Icon name={row.isOpen ? 'down' : 'right'} />
        <span class="mono clip folder">
          <Text value={row.name} />
        </span>{' '}
        <span class="count number spread">{counted(row.folder.count, 'key')}</span>{' '}
        <span class="size number">{size(row.folder.bytes)}</span>
      </>
    );
  }
  const { type, ttlMs, bytes, keyLength } = row.entry;
  return (
    <>
      <TypeBadge type={type} />{' '}
      <span class="mono clip grow">
        <Text value={keyLength === undefined ? row.name : { data: row.name, length: keyLength }} />
      </span>{' '}
      {ttlMs !== undefined && (
        <span class="ttl number">
          <Icon name="clock" />
          <span class="unseen">expires in</span> {roughPeriod(ttlMs)}
        </span>
      )}{' '}
      <span class="size number">{size(bytes)}</span>
    </>
  );
}

/** Returns the row to which a key of the keyboard moves, `'activate'` to open or close the row, or `undefined`. */
function moveFor(
  key: string,
  rows: readonly TreeRow[],
  at: number,
  pageRows: number,
): number | 'activate' | undefined {
  const row = rows[at];
  const isOpen = row?.kind === 'folder' ? row.isOpen : undefined;
  const parent = () => rows.findLastIndex(({ depth }, i) => i < at && depth < (row?.depth ?? 0));
  if (key === 'Enter' || key === ' ') return 'activate';
  if (key === 'ArrowRight') return isOpen === false ? 'activate' : at + Number(isOpen === true);
  if (key === 'ArrowLeft') return isOpen ? 'activate' : row?.depth ? parent() : at;
  const steps = {
    ArrowDown: 1,
    ArrowUp: -1,
    PageDown: pageRows,
    PageUp: -pageRows,
    End: rows.length,
    Home: -at,
  };
  const step = (steps as Record<string, number>)[key];
  return step === undefined ? undefined : Math.max(0, Math.min(rows.length - 1, at + step));
}

/** Returns the rows that a scrolling element shows, and a function that scrolls to a row. */
function useWindow() {
  const ref = useRef<HTMLDivElement>(null);
  const [first, setFirst] = useState(0);
  const [count, setCount] = useState(0);
  const measure = () => {
    setFirst(Math.floor((ref.current?.scrollTop ?? 0) / ROW_PX));
    setCount(Math.ceil((ref.current?.clientHeight ?? 0) / ROW_PX));
  };
  useLayoutEffect(() => {
    const sizes = new ResizeObserver(measure);
    if (ref.current !== null) sizes.observe(ref.current);
    return () => sizes.disconnect();
  }, []);
  const scrollTo = (at: number) => {
    const view = ref.current;
    if (view === null || at === -1) return;
    view.scrollTop = Math.min(at * ROW_PX, Math.max(view.scrollTop, (at + 1) * ROW_PX - view.clientHeight));
    measure();
  };
  return {
    ref,
    measure,
    scrollTo,
    count,
    from: Math.max(0, first - SPARE_ROWS),
    to: first + count + SPARE_ROWS,
  };
}

/** Returns the index of the row that the keyboard acts on, and a function that sets this row by its id. */
function useActiveRow(rows: readonly TreeRow[], selectedId: string | undefined) {
  const [id, setId] = useState(selectedId);
  useLayoutEffect(() => setId((earlier) => selectedId ?? earlier), [selectedId]);
  const found = rows.findIndex((row) => row.id === id);
  // The row disappears when its key is deleted, or when the next page replaces it. Its successor takes over.
  const last = useRef(0);
  last.current = found === -1 ? Math.min(last.current, rows.length - 1) : found;
  return [last.current, setId] as const;
}

interface ItemProps {
  model: TreeModel;
  row: TreeRow;
  at: number;
  isActive: boolean;
  isSelected: boolean;
  onClick(): void;
}

function Item({ model, row, at, isActive, isSelected, onClick }: ItemProps) {
  const indent = 8 + Math.min(row.depth, INDENTS_MAX) * INDENT_PX;
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents lint/a11y/useFocusableInteractive: the tree has the focus and handles the keys.
    <div
      id={`row-${at}`}
      class={isActive ? 'item row active' : 'item row'}
      role="treeitem"
      aria-level={row.depth + 1}
      aria-expanded={row.kind === 'folder' ? row.isOpen : undefined}
      aria-selected={isSelected}
      style={{ top: `${at * ROW_PX}px`, height: `${ROW_PX}px`, paddingLeft: `${indent}px` }}
      onClick={onClick}
    >
      <RowContent model={model} row={row} />
    </div>
  );
}

interface TreeProps {
  model: TreeModel;
  rows: readonly TreeRow[];
  selected: Bytes | undefined;
  onSelect(key: Bytes): void;
}

export function Tree({ model, rows, selected, onSelect }: TreeProps) {
  const selectedId = selected === undefined ? undefined : keyRowId(selected);
  const [active, setActiveId] = useActiveRow(rows, selectedId);
  const { ref, measure, scrollTo, count, from, to } = useWindow();
  const selectedAt = rows.findIndex(({ id }) => id === selectedId);
  useLayoutEffect(() => scrollTo(selectedAt), [selectedId, selectedAt === -1]);

  const activate = (row: TreeRow) => {
    setActiveId(row.id);
    if (row.kind === 'folder') model.toggle(row.folder.prefix);
    else if (row.kind === 'key' && row.entry.keyLength === undefined) onSelect(row.entry.key);
    else if (row.kind === 'rest' && row.listing.failure !== undefined) model.refresh(row.listing.prefix);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const move = event.altKey || event.metaKey ? undefined : moveFor(event.key, rows, active, count - 1);
    const row = rows[typeof move === 'number' ? move : active];
    if (move === undefined || row === undefined) return;
    event.preventDefault();
    scrollTo(rows.indexOf(row));
    if (move === 'activate') activate(row);
    else setActiveId(row.id);
  };
  return (
    <div
      ref={ref}
      class="tree scroll"
      role="tree"
      aria-label="Keys"
      aria-activedescendant={active >= from && active < to ? `row-${active}` : undefined}
      tabIndex={0}
      onScroll={measure}
      onKeyDown={onKeyDown}
    >
      <div style={{ height: `${rows.length * ROW_PX}px` }}>
        {rows.slice(from, to).map((row, i) => (
          <Item
            key={row.id}
            model={model}
            row={row}
            at={from + i}
            isActive={from + i === active}
            isSelected={row.id === selectedId}
            onClick={() => activate(row)}
          />
        ))}
      </div>
    </div>
  );
}
