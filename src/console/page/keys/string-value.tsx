/** Shows a string or one element, in chunks, as JSON, text or hex. */
import type { ComponentChildren } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import { CHUNK_BYTES, type Chunk } from '../../protocol.ts';
import { Button, Choice, Scroll } from '../parts/controls.tsx';
import { size, whole } from '../parts/format.ts';
import { Loaded, useLoad } from '../parts/load.tsx';
import { Text } from '../parts/text.tsx';
import { DateOf } from '../parts/time.tsx';
import { call } from '../state/api.ts';
import { useWatched, Watched } from '../state/watched.ts';
import { CopyButton } from './copy-button.tsx';
import { invalid, stringForm } from './forms.ts';
import type { ValueProps } from './key-pane.tsx';
import { formatJson, hexDump, isJsonContainer } from './notations.tsx';
import { Pager, type Paging, usePaging } from './pager.tsx';

/** JSON can only be formatted as a whole. Up to this size, the page loads all of its chunks. */
const JSON_BYTES_MAX = 256 * 1024;

/** A phone has room for only half of a line of hex digits. */
const narrowScreen = matchMedia('(width < 640px)');
const phone = new Watched(narrowScreen.matches);
narrowScreen.addEventListener('change', ({ matches }) => {
  phone.value = matches;
});

type ChunkReader = (offset: number, signal: AbortSignal) => Promise<Chunk>;

/** The hex digits of the bytes that can follow the first byte of a character in UTF-8. */
const CONTINUATION = /^[89ab]/;
const CONTINUATION_BYTES_MAX = 3;

/** A jump to the last page can land within a character, and text would then look binary. Such a chunk starts at that character. */
async function readAligned(read: ChunkReader, offset: number, signal: AbortSignal): Promise<Chunk> {
  const exact = await read(offset, signal);
  const earliest = Math.max(0, offset - CONTINUATION_BYTES_MAX);
  let chunk = exact;
  for (let at = offset - 1; typeof chunk.data !== 'string'; at--) {
    if (at < earliest || !CONTINUATION.test(chunk.data.hex)) return exact;
    chunk = await read(at, signal);
  }
  return chunk;
}

/** Returns the chunk at `offset`, or all chunks as one if they are JSON. */
async function readShown(read: ChunkReader, offset: number, signal: AbortSignal): Promise<Chunk> {
  const first = await readAligned(read, offset, signal);
  let { data, end } = first;
  if (offset > 0 || end === first.length || first.length > JSON_BYTES_MAX) return first;
  if (typeof data !== 'string' || !/^\s*[[{]/.test(data)) return first;
  while (end < first.length) {
    const next = await read(end, signal);
    if (typeof next.data !== 'string' || next.length !== first.length) return first;
    data += next.data;
    end = next.end;
  }
  return isJsonContainer(data) ? { ...first, data, end } : first;
}

function ChunkView({
  chunk,
  paging,
  children,
}: {
  chunk: Chunk;
  paging: Paging;
  children: ComponentChildren;
}) {
  const { data, offset, end, length } = chunk;
  const isWhole = offset === 0 && end === length;
  const json = useMemo(() => (isWhole && typeof data === 'string' ? formatJson(data) : undefined), [chunk]);
  const notations = [...(json ? ['JSON'] : []), 'Text', 'Hex'];
  const [chosen, setChosen] = useState('');
  const isBinary = typeof data !== 'string' || data.includes('\0');
  const notation = notations.includes(chosen) ? chosen : json ? 'JSON' : isBinary ? 'Hex' : 'Text';
  const isPhone = useWatched(phone);
  const content = useMemo(() => {
    if (notation === 'Hex') return <pre class="dump">{hexDump(data, offset, isPhone ? 8 : 16)}</pre>;
    return (
      <pre class="data">
        {notation === 'JSON' ? json : <Text value={data} isBlock />}
        {isWhole && <DateOf value={data} />}
      </pre>
    );
  }, [chunk, notation, isPhone]);
  const text = `Bytes ${whole(offset)} to ${whole(end)} of ${size(length)}`;
  return (
    <>
      <div class="toolbar row wrap">
        <Choice label="Notation" options={notations} value={notation} onChange={setChosen} />
        <span class="grow" />
        <Pager
          paging={paging}
          next={end < length ? String(end) : undefined}
          last={Math.ceil(length / CHUNK_BYTES)}
          text={text}
        />
        <CopyButton label={isWhole ? 'Copy the value' : 'Copy this page'} bytes={data} />
        {children}
      </div>
      <Scroll key={offset} label="Value" look="value">
        {content}
      </Scroll>
    </>
  );
}

interface ChunksProps extends Partial<Omit<ValueProps, 'target'>> {
  read: ChunkReader;
}

/** Shows the bytes that `read` returns. */
export function Chunks({ read, revision, onEdit }: ChunksProps) {
  const paging = usePaging(CHUNK_BYTES);
  const offset = Number(paging.at.cursor ?? 0);
  const load = useLoad((signal) => readShown(read, offset, signal), [offset, revision]);
  return (
    <Loaded load={load} what="the value">
      {(chunk) => (
        <ChunkView chunk={chunk} paging={paging}>
          {onEdit && chunk.end - chunk.offset < chunk.length && (
            <span class="muted wide-only">Too large to edit</span>
          )}
          {onEdit && chunk.end - chunk.offset === chunk.length && (
            <Button icon="edit" disabled={load.isOutdated} onClick={() => onEdit(stringForm(chunk.data))}>
              Edit
            </Button>
          )}
        </ChunkView>
      )}
    </Loaded>
  );
}

export function StringValue({ target, revision, onEdit }: ValueProps) {
  const read: ChunkReader = async (offset, signal) => {
    const page = await call('value', { ...target, cursor: String(offset) }, signal);
    if (page.type !== 'string') throw invalid('The key has a different type now. Refresh the value.');
    return page.chunk;
  };
  return <Chunks read={read} revision={revision} onEdit={onEdit} />;
}
