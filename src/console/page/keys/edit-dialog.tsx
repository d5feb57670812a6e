/** The dialogs that change a key or create one. */
import { useId, useState } from 'preact/hooks';
import { type Bytes, type Edit, KEY_TYPES, type KeyRequest, type KeyType } from '../../protocol.ts';
import { hexOf, parseHex } from '../parts/bytes.ts';
import { Choice } from '../parts/controls.tsx';
import { Dialog } from '../parts/dialog.tsx';
import { Text } from '../parts/text.tsx';
import { call } from '../state/api.ts';
import { ADD, type Field, type Form, invalid } from './forms.ts';

/** The content of a field. */
interface Draft {
  readonly text: string;
  readonly notation: 'Text' | 'Hex';
}

const asHex = (bytes: Bytes): Draft => ({
  text: hexOf(bytes).replaceAll(/..(?!$)/g, '$& '),
  notation: 'Hex',
});

/** A browser removes line breaks from an `input`, and carriage returns from a `textarea`. Hex keeps each byte. */
function draftOf(bytes: Bytes, { kind }: Field): Draft {
  const isSafe = typeof bytes === 'string' && !(kind === 'block' ? /[^\P{Cc}\n\t]/u : /\p{Cc}/u).test(bytes);
  return isSafe ? { text: bytes, notation: 'Text' } : asHex(bytes);
}

function bytesOf({ text, notation }: Draft, { label, kind }: Field): Bytes {
  const bytes = notation === 'Hex' ? parseHex(text) : kind === 'number' ? text.trim() : text;
  if (bytes === undefined) throw invalid(`${label} must have two hex digits for each byte.`);
  return bytes;
}

function Input({ field, draft, onChange }: { field: Field; draft: Draft; onChange(draft: Draft): void }) {
  const id = useId();
  const [isStuck, setStuck] = useState(false);
  const convert = (notation: Draft['notation']) => {
    const bytes = draft.notation === 'Hex' ? parseHex(draft.text) : draft.text;
    const next = bytes === undefined ? draft : notation === 'Hex' ? asHex(bytes) : draftOf(bytes, field);
    setStuck(next.notation !== notation);
    onChange(next);
  };
  const hint = isStuck ? 'These bytes cannot be edited as text.' : field.hint;
  const shared = {
    id,
    class: 'input mono',
    value: draft.text,
    spellcheck: false,
    autocapitalize: 'off',
    autocomplete: 'off',
    onInput: (event: Event) => onChange({ ...draft, text: (event.target as HTMLInputElement).value }),
  } as const;
  return (
    <div class="field">
      <label for={id}>{field.label}</label>
      {field.kind === 'block' ? <textarea rows={8} {...shared} /> : <input {...shared} />}
      {field.kind !== 'number' && (
        <Choice label="Notation" options={['Text', 'Hex']} value={draft.notation} onChange={convert} />
      )}
      {hint && <small role="status">{hint}</small>}
    </div>
  );
}

/** Returns the inputs for `fields`, and a function that reads them. It throws if one of them is invalid. */
function useFields(fields: readonly Field[]) {
  const [drafts, setDrafts] = useState<Readonly<Record<string, Draft>>>({});
  const current = (field: Field) => drafts[field.label] ?? draftOf(field.initial ?? '', field);
  const inputs = fields.map((field) => (
    <Input
      key={field.label}
      field={field}
      draft={current(field)}
      onChange={(draft) => setDrafts((earlier) => ({ ...earlier, [field.label]: draft }))}
    />
  ));
  return { inputs, read: () => fields.map((field) => bytesOf(current(field), field)) };
}

interface EditDialogProps {
  target: KeyRequest;
  form: Form;
  onDone(edit: Edit): void;
  onClose(): void;
}

export function EditDialog({ target, form, onDone, onClose }: EditDialogProps) {
  const { inputs, read } = useFields(form.fields);
  const run = async () => {
    const edit = form.edit(...read());
    await call('edit', { ...target, ...edit });
    return () => onDone(edit);
  };
  return (
    <Dialog
      title={form.title}
      action={{ label: form.verb, isDangerous: form.warning !== undefined, run }}
      onClose={onClose}
    >
      <p class="subject mono">
        <Text value={target.key} />
        {form.subject !== undefined && (
          <b>
            <Text value={form.subject} />
          </b>
        )}
      </p>
      {form.warning && <p>{form.warning}</p>}
      {inputs}
    </Dialog>
  );
}

export function NewKeyDialog({
  db,
  onDone,
  onClose,
}: {
  db: number;
  onDone(key: Bytes): void;
  onClose(): void;
}) {
  const [type, setType] = useState<KeyType>('string');
  const { inputs, read } = useFields([{ label: 'Name', kind: 'line' }, ...ADD[type].fields]);
  const run = async () => {
    const [key = '', ...values] = read();
    if (key === '') throw invalid('Enter a name.');
    await call('edit', { db, key, ...ADD[type].edit(...values), absent: 'key' });
    return () => onDone(key);
  };
  return (
    <Dialog title="New key" action={{ label: 'Create', run }} onClose={onClose}>
      <div>
        <Choice label="Type" options={KEY_TYPES} value={type} onChange={setType} />
      </div>
      {inputs}
    </Dialog>
  );
}
