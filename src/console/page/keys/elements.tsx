/** The elements of a hash, list, set, sorted set or stream, as a table in pages. */
import { useState } from 'preact/hooks';
import type { Bytes, Excerpt, Failure, Row, ValueRequest } from '../../protocol.js';
import { startsWith } from '../parts/bytes.js';
import { Button, Notice, Scroll, State } from '../parts/controls.js';
import { Dialog } from '../parts/dialog.js';
import { counted, whole } from '../parts/format.js';
import { Loaded, Reason, useLoad } from '../parts/load.js';
import { Text } from '../parts/text.js';
import { call, failureOf } from '../shell/api.js';
import { ADD, COLLECTIONS, type Collection, invalid } from './forms.js';
import type { ValueProps } from './key-pane.js';
import { Pager, usePaging } from './pager.js';
import { Chunks } from './string-value.js';
import { UNITS } from './type-badge.js';

/** A cell, with the place at which the server finds the rest of it. */
interface Cell {
  readonly excerpt: Excerpt;
  readonly place: ValueRequest & { readonly row: number; readonly cell: number };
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
    </button>
  );
}

interface RowProps {
  collection: Collection;
  cells: readonly Cell[];
  omitted: number | undefined;
  onView(cell: Cell): void;
  onEdit: ((make: Collection['remove'], cells: readonly Cell[]) => void) | undefined;
}

function ElementRow({ collection: { columns, change, remove }, cells, omitted, onView, onEdit }: RowProps) {
  const contentOf = (cell: Cell, at: number) => {
    if (columns[at]?.isNumber) return <Text value={cell.excerpt} />;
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
      {cells.slice(0, columns.length).map((cell, at) => (
        <td key={at} class={columns[at]?.isNumber ? 'mono number fit' : 'mono clip'}>
          {contentOf(cell, at)}
        </td>
      ))}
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
  request: ValueRequest;
  rows: readonly Row[];
}

function Table({ request, rows, ...shared }: TableProps) {
  if (rows.length === 0) return <State icon="info" title="This page has no elements" />;
  return (
    <Scroll key={request.cursor} label="Value" look="grow">
      <table class="table elements">
        <thead>
          <tr>
            {shared.collection.columns.map(({ title, isNumber }) => (
              <th key={title} class={`${isNumber ? 'number' : ''} ${title.toLowerCase()}`}>
                {title}
              </th>
            ))}
            {shared.onEdit && (
              <th>
                <span class="unseen">Actions</span>
              </th>
            )}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ cells, omitted }, row) => {
            const placed = cells.map((excerpt, cell) => ({ excerpt, place: { ...request, row, cell } }));
            return <ElementRow key={row} cells={placed} omitted={omitted} {...shared} />;
          })}
        </tbody>
      </table>
    </Scroll>
  );
}

interface ElementsProps extends ValueProps {
  type: keyof typeof COLLECTIONS;
  length: number;
}

export function Elements({ type, length, target, revision, onEdit }: ElementsProps) {
  const paging = usePaging();
  const [viewed, setViewed] = useState<Cell>();
  const [failure, setFailure] = useState<Failure>();
  const load = useLoad(
    async (signal) => {
      setFailure(undefined);
      const request = { ...target, ...paging.at };
      const page = await call('value', request, signal);
      if (page.type !== type) throw invalid('The key has another type now. Refresh the value.');
      return { request, rows: page.rows, next: page.next, number: paging.page };
    },
    [paging.at.cursor, revision],
  );
  const edit: RowProps['onEdit'] = (make, cells) =>
    make((at) => wholeCell(cells[at])).then(onEdit, (error) => setFailure(failureOf(error)));
  const { rows = [], next, number = 1 } = load.value ?? {};
  return (
    <>
      <div class="toolbar">
        <span class="muted wide-only">
          {load.value &&
            `${rows.length < length ? `${whole(rows.length)} of ` : ''}${counted(length, ...UNITS[type])}`}
        </span>
        <span class="grow" />
        <Pager paging={paging} next={next} text={`Page ${whole(number)}`} />
        {onEdit && (
          <Button icon="plus" onClick={() => onEdit(ADD[type])}>
            Add {UNITS[type][0]}
          </Button>
        )}
      </div>
      {failure && (
        <Notice tone="bad">
          <Reason failure={failure} />
        </Notice>
      )}
      <Loaded load={load} what="the value">
        {({ request }) => (
          <Table
            collection={COLLECTIONS[type]}
            request={request}
            rows={rows}
            onView={setViewed}
            onEdit={onEdit && edit}
          />
        )}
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
