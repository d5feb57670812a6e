/** Moves through the pages of a value. The server has cursors only for the next page, so the page remembers the others. */
import { useState } from 'preact/hooks';
import { PAGE_ROWS } from '../../protocol.ts';
import { Button } from '../parts/controls.tsx';

export interface Paging {
  /** The part of a request that selects the current page. */
  readonly at: { readonly cursor?: string };
  /** The number of the current page, from 1. */
  readonly page: number;
  forward(cursor: string): void;
  /** Opens a page that was open before, or any page of a value in which the cursors are positions. */
  open(page: number): void;
  /** Returns to the first page and forgets the cursors, which are only valid for one order and one search. */
  reset(): void;
}

const START = { page: 1, cursors: {} as Readonly<Record<number, string>> };

/** `pageLength` is the number of elements or bytes on a page, from which {@link Paging.open} computes a cursor. */
export function usePaging(pageLength = PAGE_ROWS): Paging {
  const [{ page, cursors }, setState] = useState(START);
  const cursor = cursors[page] ?? String((page - 1) * pageLength);
  return {
    at: page === 1 ? {} : { cursor },
    page,
    forward(next) {
      if (next !== cursor) setState({ page: page + 1, cursors: { ...cursors, [page + 1]: next } });
    },
    open: (wanted) => setState({ page: wanted, cursors }),
    reset: () => setState(START),
  };
}

interface PagerProps {
  paging: Paging;
  next: string | undefined;
  /** Describes the current page. */
  text: string;
  /** The number of the last page, if it can be opened directly. */
  last?: number | undefined;
  /** Whether `next` still belongs to the previous page, order or search. */
  isOutdated?: boolean;
}

/** A value with only one page has no pager. */
export function Pager({ paging, next, text, last, isOutdated }: PagerProps) {
  if (paging.page === 1 && next === undefined) return null;
  return (
    <div class="row pager">
      <span class="muted number" role="status">
        {text}
      </span>
      <Button icon="first" label="First page" disabled={paging.page === 1} onClick={paging.reset} />
      <Button
        icon="left"
        label="Previous page"
        disabled={paging.page === 1}
        onClick={() => paging.open(paging.page - 1)}
      />
      <Button
        icon="right"
        label="Next page"
        disabled={next === undefined}
        onClick={() => isOutdated || paging.forward(next ?? '')}
      />
      {last !== undefined && (
        <Button
          icon="last"
          label="Last page"
          disabled={paging.page >= last}
          onClick={() => paging.open(last)}
        />
      )}
    </div>
  );
}
