/** The elements of a hash, list, set, sorted set or stream, as a table in pages. */

import type { ComponentChild } from 'preact';
import { useState } from 'preact/hooks';
import {
  type Bytes,
  type ElementRequest,
  type Excerpt,
  type Failure,
  type KeyDetails,
  type KeyRequest,
  PAGE_ROWS,
  type Row,
  type ValueRequest,
} from '../../protocol.ts';
import { startsWith } from '../parts/bytes.ts';
import { Button, Choice, State, Table } from '../parts/controls.tsx';
import { Dialog } from '../parts/dialog.tsx';
import { counted, whole } from '../parts/format.ts';
import { FailureNotice, Loaded, useLoad } from '../parts/load.tsx';
import { Text } from '../parts/text.tsx';
import { DateOf } from '../parts/time.tsx';
import { call, failureOf } from '../state/api.ts';
import { SearchBox } from './filter-bar.tsx';
import { additionForm, COLLECTIONS, type Collection, invalid } from './forms.ts';
import type { ValueProps } from './key-pane.tsx';
import { Groups, Unavailable, useExpiries } from './metadata.tsx';
import { Pager, usePaging } from './pager.tsx';
import { Chunks } from './string-value.tsx';
import { UNITS } from './type-badge.tsx';

/** A search without a match continues by itself for this number of requests, and then waits for the user. */
const REQUESTS_MAX = 10;

/** A cell, with the place at which the server finds the rest of it. */
interface Cell {
  readonly excerpt: Excerpt;
  readonly place: Omit<ElementRequest, 'offset'>;
}

/** The server finds a cell by its position. If the value has changed, another element can be there by now. */
async function readCell({ excerpt: { data, length }, place }: Cell, offset: number, signal?: AbortSignal) {
  if (length === undefined) {
    const bytes = typeof data === 'string' ? new Blob([data]).size : data.hex.length / 2;
    return { data, offset: 0, end: bytes, length: bytes };
  }
  const chunk = await call('element', { ...place, offset }, signal);
  if (chunk.length !== length || (offset === 0 && !startsWith(chunk.data, data)))
    throw invalid('The element has changed. Refresh the value.');
  return chunk;
}

async function wholeCell(cell: Cell | undefined): Promise<Bytes> {
  const chunk = cell && (await readCell(cell, 0));
  if (chunk === undefined || chunk.end < chunk.length)
    throw invalid('This element is too large to be changed here.');
  return chunk.data;
}

function CellButton({ cell, onView }: { cell: Cell; onView(cell: Cell): void }) {
  return (
    <button type="button" class="cell clip" onClick={() => onView(cell)}>
      <Text value={cell.excerpt} />
      <DateOf value={cell.excerpt.data} />
    </button>
  );
}

interface RowProps {
  collection: Collection;
  cells: readonly Cell[];
  row: Row;
  /** The content of the column "Expires", if the table has it. */
  expiry: ComponentChild;
  onView(cell: Cell): void;
  onEdit: ((make: Collection['remove'], cells: readonly Cell[]) => void) | undefined;
}

function ElementRow({ collection, cells, row: { omitted, rank }, expiry, onView, onEdit }: RowProps) {
  const { columns, change, remove } = collection;
  const contentOf = (cell: Cell, at: number) => {
    if (columns[at]?.isNumber)
      return (
        <>
          <Text value={cell.excerpt} />
          <DateOf value={cell.excerpt.data} />
        </>
      );
    if (cells.length <= columns.length) return <CellButton cell={cell} onView={onView} />;
    // The last column of a stream contains all names and values of the entry.
    return (
      <div class="pairs">
        {cells.slice(at).map((one) => (
          <CellButton key={one.place.cell} cell={one} onView={onView} />
        ))}
        {omitted && <span class="muted">and {counted(omitted / 2, 'more field')}</span>}
      </div>
    );
  };
  return (
    <tr>
      {rank && <td class="number fit muted">{whole(rank)}</td>}
      {cells.slice(0, columns.length).map((cell, at) => (
        <td key={at} class={columns[at]?.isNumber ? 'mono number fit' : 'mono clip'}>
          {contentOf(cell, at)}
        </td>
      ))}
      {expiry && <td class="number fit">{expiry}</td>}
      {onEdit && (
        <td class="fit actions">
          {change && <Button icon="edit" label="Edit" onClick={() => onEdit(change, cells)} />}
          <Button icon="trash" label="Delete" onClick={() => onEdit(remove, cells)} />
        </td>
      )}
    </tr>
  );
}

interface TableProps extends Pick<RowProps, 'collection' | 'onView' | 'onEdit'> {
  target: KeyRequest;
  rows: readonly Row[];
  expiries: readonly ComponentChild[] | undefined;
}

function ElementTable({ target, rows, expiries, ...shared }: TableProps) {
  const { columns } = shared.collection;
  const titles = [
    rows[0]?.rank && 'Rank',
    ...columns.map(({ title }) => title),
    expiries && 'Expires',
    shared.onEdit && <span class="unseen">Actions</span>,
  ];
  const numbers = [
    'Rank',
    'Expires',
    ...columns.filter(({ isNumber }) => isNumber).map(({ title }) => title),
  ];
  return (
    <Table label="Value" look="grow" kind="elements" titles={titles.filter(Boolean)} numbers={numbers}>
      {rows.map((row, at) => {
        const placed = row.cells.map((excerpt, cell) => ({
          excerpt,
          place: { ...target, row: at, ...row.place, cell },
        }));
        return <ElementRow key={at} cells={placed} row={row} expiry={expiries?.[at]} {...shared} />;
      })}
    </Table>
  );
}

interface ElementsProps extends ValueProps {
  type: keyof typeof COLLECTIONS;
  details: KeyDetails;
}

async function readPage(type: ElementsProps['type'], request: ValueRequest, signal: AbortSignal) {
  for (let searched = 0, at = request, requests = 1; ; requests++) {
    const page = await call('value', at, signal);
    if (page.type !== type) throw invalid('The key has a different type now. Refresh the value.');
    searched += page.searched;
    if (page.rows.length > 0 || page.next === undefined || requests === REQUESTS_MAX)
      return { ...page, searched, request };
    at = { ...request, cursor: page.next };
  }
}

/** Loads the page that the order, the search and the pager select. */
function usePage({ type, target, revision }: ElementsProps, onLoad: () => void) {
  const paging = usePaging();
  const [query, setQuery] = useState({ isReversed: true, search: '' });
  const request = {
    ...target,
    ...paging.at,
    isReversed: query.isReversed,
    ...(query.search !== '' && { search: query.search }),
  };
  const load = useLoad(
    async (signal) => {
      onLoad();
      return { ...(await readPage(type, request, signal)), number: paging.page };
    },
    [JSON.stringify(request), revision],
  );
  const select = (part: Partial<typeof query>) => {
    setQuery((earlier) => ({ ...earlier, ...part }));
    paging.reset();
  };
  return { paging, query, select, load };
}

function Toolbar({
  type,
  details,
  onEdit,
  paging,
  query,
  select,
  load,
}: ElementsProps & ReturnType<typeof usePage>) {
  const { orders, hasPositions } = COLLECTIONS[type];
  const { rows = [], next, number = 1, searched = 0, request } = load.value ?? {};
  const last =
    hasPositions && query.search === '' ? Math.max(number, Math.ceil(details.length / PAGE_ROWS)) : undefined;
  return (
    <div class="toolbar row wrap">
      <SearchBox
        label="Search this value"
        placeholder="Search the value"
        applied={query.search}
        onSearch={(search) => select({ search })}
      />
      {orders && (
        <Choice
          label="First"
          options={orders}
          value={orders[query.isReversed ? 0 : 1]}
          onChange={(order) => select({ isReversed: order === orders[0] })}
        />
      )}
      <span class="muted grow nowrap" role="status">
        {query.search !== '' && load.isOutdated
          ? 'Searching…'
          : request?.search && `${whole(rows.length)} of ${whole(searched)}`}
      </span>
      <Pager
        paging={paging}
        next={next}
        last={last}
        isOutdated={load.isOutdated}
        text={`Page ${whole(number)}${last ? ` of ${whole(last)}` : ''}`}
      />
      {onEdit && (
        <Button icon="plus" onClick={() => onEdit(additionForm(type, details.ttlMs))}>
          Add {UNITS[type][0]}
        </Button>
      )}
    </div>
  );
}

function NoElements(props: { request: ValueRequest; next: string | undefined; isStream: boolean }) {
  const { request, next, isStream } = props;
  if (request.search === undefined) return <State icon="info" title="This page has no elements" />;
  if (next !== undefined)
    return (
      <State icon="search" title="No match so far">
        The next page continues the search.
      </State>
    );
  return (
    <State icon="search" title={request.cursor === undefined ? 'No match' : 'No further match'}>
      The search is case-sensitive, and reads the first 64 KiB of each string
      {isStream && ' in the first 32 fields of each entry'}.
    </State>
  );
}

export function Elements(props: ElementsProps) {
  const { type, details, target, revision, onEdit } = props;
  const [viewed, setViewed] = useState<Cell>();
  const [failure, setFailure] = useState<Failure>();
  const page = usePage(props, () => setFailure(undefined));
  const expiries = useExpiries(target, details, page.load);
  const edit: RowProps['onEdit'] = (make, cells) =>
    make((at) => wholeCell(cells[at])).then(onEdit, (error) => setFailure(failureOf(error)));
  return (
    <>
      {type === 'stream' && <Groups target={target} revision={revision} />}
      <Toolbar {...props} {...page} />
      <FailureNotice failure={failure} />
      {expiries.failure && <Unavailable what="field expiries" failure={expiries.failure} />}
      <Loaded load={page.load} what="the value">
        {({ request, rows, next }) =>
          rows.length === 0 ? (
            <NoElements request={request} next={next} isStream={type === 'stream'} />
          ) : (
            <ElementTable
              key={JSON.stringify(request)}
              collection={COLLECTIONS[type]}
              target={target}
              rows={rows}
              expiries={expiries.column}
              onView={setViewed}
              onEdit={onEdit && edit}
            />
          )
        }
      </Loaded>
      {viewed && (
        <Dialog title="Element" onClose={() => setViewed(undefined)}>
          <div class="viewer">
            <Chunks read={(offset, signal) => readCell(viewed, offset, signal)} />
          </div>
        </Dialog>
      )}
    </>
  );
}
