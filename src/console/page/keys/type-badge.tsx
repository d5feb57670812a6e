import type { KeyType } from '../../protocol.ts';
import { Text } from '../parts/text.tsx';

/** For each type: what its `length` counts, in the singular and the plural. */
export const UNITS: Readonly<Record<KeyType, readonly [string, string]>> = {
  string: ['byte', 'bytes'],
  hash: ['field', 'fields'],
  list: ['item', 'items'],
  set: ['member', 'members'],
  zset: ['member', 'members'],
  stream: ['entry', 'entries'],
};

/** Returns whether the page can show values of this type. A Redis server can also have the types of modules. */
export const isKeyType = (type: string): type is KeyType => Object.hasOwn(UNITS, type);

/** The name of a type in its colour. */
export function TypeBadge({ type }: { type: string }) {
  return (
    <span class="type clip" data-type={type}>
      <Text value={type} />
    </span>
  );
}
