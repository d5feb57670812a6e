/** What a value has besides its elements: the expiries of the fields of a hash, and the consumer groups of a stream. */
import { useState } from 'preact/hooks';
import type { Failure, Group, KeyDetails, KeyRequest, Row } from '../../protocol.ts';
import { Notice, Table } from '../parts/controls.tsx';
import { Dialog } from '../parts/dialog.tsx';
import { counted, period, whole } from '../parts/format.ts';
import { type Load, Reason, useLoad } from '../parts/load.tsx';
import { Text } from '../parts/text.tsx';
import { DateOf, Expiry } from '../parts/time.tsx';
import { call } from '../state/api.ts';
import type { ValueProps } from './key-pane.tsx';

export function Unavailable({ what, failure }: { what: string; failure: Failure }) {
  return (
    <Notice tone="warn">
      The {what} cannot be shown. <Reason failure={failure} />
    </Notice>
  );
}

/** Returns the cells of the column "Expires" for the rows of `page`, unless none of them expires. */
export function useExpiries(
  target: KeyRequest,
  { type, encoding }: KeyDetails,
  page: Load<{ rows: readonly Row[] }>,
) {
  // A small hash changes its encoding when a field gets an expiry, so most hashes need no request.
  const rows = (type === 'hash' && encoding !== 'listpack' && page.value?.rows) || [];
  const fields = rows.map(({ cells }) => cells[0]?.data ?? '');
  const {
    value = [],
    failure,
    isOutdated,
    loadedAtMs,
  } = useLoad(
    async (signal) =>
      fields.length === 0 ? [] : (await call('expiries', { ...target, fields }, signal)).ttlsMs,
    [page.loadedAtMs, fields.length],
  );
  if (value.every((ttlMs) => ttlMs < 0)) return { failure };
  // `HPTTL` returns -2 for a field that is gone by now, or of which the page has only the start of the name.
  const column = rows.map((_, at) =>
    isOutdated || value[at] === -2 ? '–' : <Expiry key={at} ttlMs={value[at]} loadedAtMs={loadedAtMs} />,
  );
  return { column };
}

function Pending({ name, pending, oldest }: Group) {
  const numbers = ['Idle', 'Deliveries'];
  return (
    <>
      <p>
        <b>
          <Text value={name} />
        </b>{' '}
        has not acknowledged {counted(pending, 'entry', 'entries')}.
        {oldest.length < pending && ` These are the oldest ${oldest.length}.`}
      </p>
      <Table
        label="Table of pending entries"
        look="viewer"
        titles={['ID', 'Consumer', ...numbers]}
        numbers={numbers}
      >
        {oldest.map(({ id, consumer, idleMs, deliveries }) => (
          <tr key={id}>
            <td class="mono nowrap">
              {id}
              <DateOf value={id} />
            </td>
            <td class="mono nowrap">
              <Text value={consumer} />
            </td>
            <td class="number nowrap">{period(idleMs)}</td>
            <td class="number">{whole(deliveries)}</td>
          </tr>
        ))}
      </Table>
    </>
  );
}

function GroupRow({ group, onView }: { group: Group; onView(group: Group): void }) {
  const { name, consumers, lag, pending, oldest, lastDeliveredId } = group;
  return (
    <tr>
      <td class="mono nowrap">
        <Text value={name} />
      </td>
      <td class="number">{lag === null ? 'unknown' : whole(lag)}</td>
      <td class="number">
        {oldest.length === 0 ? (
          whole(pending)
        ) : (
          <button
            type="button"
            class="cell"
            aria-label={`${whole(pending)} pending`}
            onClick={() => onView(group)}
          >
            {whole(pending)}
          </button>
        )}
      </td>
      <td class="number">{whole(consumers)}</td>
      <td class="mono fit">
        {lastDeliveredId}
        <DateOf value={lastDeliveredId} />
      </td>
    </tr>
  );
}

/** Shows nothing for a stream without groups. */
export function Groups({ target, revision }: Omit<ValueProps, 'onEdit'>) {
  const { value, failure } = useLoad((signal) => call('groups', target, signal), [revision]);
  const [viewed, setViewed] = useState<Group>();
  if (failure !== undefined) return <Unavailable what="consumer groups" failure={failure} />;
  if (!value?.groups.length) return null;
  const numbers = ['Lag', 'Pending', 'Consumers'];
  const titles = ['Group', ...numbers, 'Last delivered'];
  return (
    <>
      <Table label="Consumer groups" look="groups" kind="elements" titles={titles} numbers={numbers}>
        {value.groups.map((group, at) => (
          <GroupRow key={at} group={group} onView={setViewed} />
        ))}
        {value.omitted > 0 && (
          <tr>
            <td class="muted" colSpan={5}>
              and {counted(value.omitted, 'more group')}
            </td>
          </tr>
        )}
      </Table>
      {viewed && (
        <Dialog title="Pending entries" onClose={() => setViewed(undefined)}>
          <Pending {...viewed} />
        </Dialog>
      )}
    </>
  );
}
