/** What the space for a value shows while no key is open: where the memory goes. */
import type { Folder, Subfolder } from '../../protocol.ts';
import { Meter, State } from '../parts/controls.tsx';
import { counted, size } from '../parts/format.ts';
import { Text } from '../parts/text.tsx';
import type { TreeModel } from './tree-model.ts';

const PREFIXES_MAX = 12;

/** Returns the folders and, with an empty prefix, the keys outside them. One such key can hold most of the memory. */
function sharesOf(pages: readonly Folder[]): Subfolder[] {
  const folders = pages.flatMap((page) => page.folders);
  const rest = (field: 'count' | 'bytes') =>
    folders.reduce((left, folder) => left - folder[field], pages.at(-1)?.[field] ?? 0);
  const outside = { prefix: '', count: rest('count'), bytes: Math.max(0, rest('bytes')) };
  return outside.count > 0 ? [...folders, outside] : folders;
}

export function Overview({ model }: { model: TreeModel }) {
  const { pages } = model.root;
  const last = pages.at(-1);
  if (last?.count === 0) return null;
  // The folders precede the keys. Before the last of them has arrived, a larger one could still follow.
  const hasAllFolders = last !== undefined && (last.next === undefined || last.keys.length > 0);
  const largest = sharesOf(pages).sort((a, b) => b.bytes - a.bytes);
  if (!hasAllFolders || largest.length < 2) {
    return (
      <State icon="key" title="No key is open">
        Select a key to see its value.
      </State>
    );
  }
  return (
    <div class="overview">
      <h2>Memory by prefix</h2>
      <p class="muted">Select a key to see its value.</p>
      <ul>
        {largest.slice(0, PREFIXES_MAX).map(({ prefix, count, bytes }) => (
          <li key={JSON.stringify(prefix)}>
            <div class="row">
              {prefix === '' ? (
                <span>Without a prefix</span>
              ) : (
                <span class="mono clip">
                  <Text value={prefix} />
                </span>
              )}
              <span class="muted number spread">{counted(count, 'key')}</span>
              <span class="number">{size(bytes)}</span>
            </div>
            <Meter share={bytes / last.bytes} />
          </li>
        ))}
      </ul>
    </div>
  );
}
