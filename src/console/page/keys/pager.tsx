/** Moves through the pages of a value. The server has cursors only for the next page, so the page remembers the others. */
import { useState } from 'preact/hooks';
import { Button } from '../parts/controls.js';

export interface Paging {
  /** The part of a request that selects the current page. */
  readonly at: { readonly cursor?: string };
  /** The number of the current page, from 1. */
  readonly page: number;
  forward(cursor: string): void;
  back(): void;
}

export function usePaging(): Paging {
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const cursor = cursors.at(-1);
  return {
    at: cursor === undefined ? {} : { cursor },
    page: cursors.length + 1,
    forward: (next) => setCursors(next === cursor ? cursors : [...cursors, next]),
    back: () => setCursors(cursors.slice(0, -1)),
  };
}

/** `text` describes the current page. A value with only one page has no pager. */
export function Pager({ paging, next, text }: { paging: Paging; next: string | undefined; text: string }) {
  if (paging.page === 1 && next === undefined) return null;
  return (
    <div class="row pager">
      <span class="muted number" role="status">
        {text}
      </span>
      <Button icon="left" label="Previous page" disabled={paging.page === 1} onClick={paging.back} />
      <Button
        icon="right"
        label="Next page"
        disabled={next === undefined}
        onClick={() => paging.forward(next ?? '')}
      />
    </div>
  );
}
