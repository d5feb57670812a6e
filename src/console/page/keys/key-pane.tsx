/** The open key: its name, its facts, its value, and the buttons that change it. */
import { useState } from 'preact/hooks';
import type { Bytes, Edit, KeyDetails, KeyRequest } from '../../protocol.ts';
import { Button, State } from '../parts/controls.tsx';
import { counted, size } from '../parts/format.ts';
import { Loaded, useLoad } from '../parts/load.tsx';
import { Text } from '../parts/text.tsx';
import { Age, Expiry } from '../parts/time.tsx';
import { call } from '../state/api.ts';
import { CopyButton } from './copy-button.tsx';
import { EditDialog } from './edit-dialog.tsx';
import { Elements } from './elements.tsx';
import { DELETE_KEY, expiryForm, type Form, renameForm } from './forms.ts';
import { StringValue } from './string-value.tsx';
import { isKeyType, TypeBadge, UNITS } from './type-badge.tsx';

interface LoadedKey {
  details: KeyDetails;
  loadedAtMs: number;
}

function Facts({ details, loadedAtMs }: LoadedKey) {
  const { type, length, bytes, encoding } = details;
  const facts = [
    ['Length', isKeyType(type) ? counted(length, ...UNITS[type]) : '–'],
    ['Memory', size(bytes)],
    ['Encoding', <Text key="encoding" value={encoding} />],
    ['Expires', <Expiry key="expiry" ttlMs={details.ttlMs} loadedAtMs={loadedAtMs} />],
    ['Loaded', <Age key="age" atMs={loadedAtMs} />],
  ] as const;
  return (
    <dl class="facts">
      {facts.map(([label, value]) => (
        <div key={label}>
          <dt class="muted">{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** What the views of values have in common. */
export interface ValueProps {
  target: KeyRequest;
  /** Changes when the value must be loaded again. */
  revision: number;
  /** Opens a dialog. Missing in a read-only console. */
  onEdit: ((form: Form) => void) | undefined;
}

function Value({ details, ...props }: ValueProps & { details: KeyDetails }) {
  const { type } = details;
  if (type === 'string') return <StringValue {...props} />;
  if (isKeyType(type))
    return <Elements key={type} type={type as Exclude<typeof type, 'string'>} details={details} {...props} />;
  return <State icon="info" title="The console cannot show this type" />;
}

function KeyActions({ details, loadedAtMs, onEdit }: LoadedKey & { onEdit(form: Form): void }) {
  return (
    <>
      <Button
        icon="clock"
        label="Set the expiry"
        onClick={() => onEdit(expiryForm(details.ttlMs, loadedAtMs))}
      />
      <Button icon="edit" label="Rename the key" onClick={() => onEdit(renameForm(details.key))} />
      <Button icon="trash" label="Delete the key" onClick={() => onEdit(DELETE_KEY)} />
    </>
  );
}

interface KeyPaneProps {
  target: KeyRequest;
  isWritable: boolean;
  /** Receives the new name of the key, or `undefined` if it was deleted. */
  onMoved(key: Bytes | undefined): void;
  /** Called after any other change. */
  onEdited(): void;
  onBack(): void;
}

export function KeyPane({ target, isWritable, onMoved, onEdited, onBack }: KeyPaneProps) {
  const [revision, setRevision] = useState(0);
  const [form, setForm] = useState<Form>();
  const load = useLoad((signal) => call('key', target, signal), [revision]);
  const reload = () => setRevision((earlier) => earlier + 1);
  const onDone = (edit: Edit) => {
    if (edit.action === 'delete') return onMoved(undefined);
    if (edit.action === 'rename') return onMoved(edit.to);
    reload();
    onEdited();
  };
  return (
    <>
      <header class="row">
        <span class="row narrow-only">
          <Button icon="left" label="Back to the keys" onClick={onBack} />
        </span>
        {load.value && <TypeBadge type={load.value.type} />}
        <h2 class="mono grow">
          <Text value={target.key} />
        </h2>
        <div class="actions">
          <CopyButton label="Copy the name" bytes={target.key} />
          <Button icon="refresh" label="Refresh the value" onClick={reload} />
          {isWritable && load.value && (
            <KeyActions details={load.value} loadedAtMs={load.loadedAtMs} onEdit={setForm} />
          )}
        </div>
      </header>
      {load.failure?.code === 'NOT_FOUND' ? (
        <State icon="search" title="This key does not exist">
          It may have expired, or it was deleted.
        </State>
      ) : (
        <Loaded load={load} what="this key">
          {(details) => (
            <>
              <Facts details={details} loadedAtMs={load.loadedAtMs} />
              <Value
                details={details}
                target={target}
                revision={revision}
                onEdit={isWritable ? setForm : undefined}
              />
            </>
          )}
        </Loaded>
      )}
      {form && <EditDialog target={target} form={form} onDone={onDone} onClose={() => setForm(undefined)} />}
    </>
  );
}
