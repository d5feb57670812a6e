/** The changes that the page offers: for each, the fields that the user fills in, and the request that results. */
import type { Bytes, Edit, Expectation, KeyType } from '../../protocol.ts';
import { FailureError } from '../state/api.ts';

export interface Field {
  readonly label: string;
  /** `line` and `block` accept any bytes. `number` is a short text, such as a score. */
  readonly kind: 'line' | 'block' | 'number';
  readonly initial?: Bytes;
  readonly hint?: string;
}

export interface Form {
  readonly title: string;
  /** The text of the button. */
  readonly verb: string;
  /** The element that the change affects. The dialog shows it below the key. */
  readonly subject?: Bytes;
  /** Set if data is lost. */
  readonly warning?: string;
  readonly fields: readonly Field[];
  /** Receives one value for each field. */
  edit(...values: Bytes[]): Edit & Expectation;
}

export const invalid = (message: string): FailureError => new FailureError({ code: 'BAD_REQUEST', message });

const line = (label: string, initial: Bytes = ''): Field => ({ label, kind: 'line', initial });
const valueField = (initial: Bytes = ''): Field => ({ label: 'Value', kind: 'block', initial });
const scoreField = (initial: Bytes = '0'): Field => ({ label: 'Score', kind: 'number', initial });

function removal(title: string, edit: Edit, subject?: Bytes, warning = 'This cannot be undone.'): Form {
  return {
    title,
    verb: 'Delete',
    warning,
    fields: [],
    edit: () => edit,
    ...(subject !== undefined && { subject }),
  };
}

export const DELETE_KEY = removal('Delete this key?', { action: 'delete' });

export function renameForm(key: Bytes): Form {
  return {
    title: 'Rename the key',
    verb: 'Rename',
    fields: [line('New name', key)],
    edit: (to) => ({ action: 'rename', to }),
  };
}

/** Proposes what is left of `ttlMs`, which the page has received at `loadedAtMs`. The whole time would extend the life of the key. */
export function expiryForm(ttlMs: number | undefined, loadedAtMs: number): Form {
  const ageMs = Date.now() - loadedAtMs;
  const initial = ttlMs === undefined ? '' : String(Math.max(0, Math.ceil((ttlMs - ageMs) / 1_000)));
  return {
    title: 'Set the expiry',
    verb: 'Save',
    fields: [
      {
        label: 'Seconds from now',
        kind: 'number',
        initial,
        hint: 'Leave empty for no expiry.',
      },
    ],
    edit(seconds) {
      if (seconds === '') return { action: 'expire', ttlMs: null };
      // An expiry of 0 would delete the key without the confirmation.
      if (!(Number(seconds) > 0 && Number.isFinite(Number(seconds))))
        throw invalid('Enter a number of seconds above 0.');
      return { action: 'expire', ttlMs: Math.ceil(Number(seconds) * 1_000) };
    },
  };
}

export function stringForm(initial: Bytes): Form {
  return {
    title: 'Edit the value',
    verb: 'Save',
    fields: [valueField(initial)],
    edit: (value) => ({ action: 'setString', value, old: initial }),
  };
}

const addition = (title: string, fields: Field[], edit: Form['edit']): Form => ({
  title,
  verb: 'Add',
  fields,
  edit,
});

/** Adds an element to a key, or creates the key with it. */
export const ADD: Readonly<Record<KeyType, Form>> = {
  string: addition('Set the value', [valueField()], (value) => ({ action: 'setString', value })),
  hash: addition('Add a field', [line('Field'), valueField()], (field, value) => ({
    action: 'setField',
    field,
    value,
    absent: 'element',
  })),
  list: addition('Add an item', [valueField()], (value) => ({ action: 'pushItem', value })),
  set: addition('Add a member', [line('Member')], (member) => ({ action: 'addMember', member })),
  zset: addition('Add a member', [line('Member'), scoreField()], (member, score) => ({
    action: 'setScore',
    member,
    score: String(score),
    absent: 'element',
  })),
  stream: addition('Add an entry', [line('Field'), valueField()], (...fields) => ({
    action: 'addEntry',
    fields,
  })),
};

/** Returns the form that adds an element to the open key, which has the time to live `ttlMs`. */
export function additionForm(type: KeyType, ttlMs: number | undefined): Form {
  return {
    ...ADD[type],
    edit: (...values) => ({ ...ADD[type].edit(...values), hadExpiry: ttlMs !== undefined }),
  };
}

/** Returns a cell of a row in full. */
export type CellReader = (cell: number) => Promise<Bytes>;

/** How the table of a type looks, and the forms for one of its rows. */
export interface Collection {
  /** `isNumber` columns are narrow, and their cells need no viewer. */
  readonly columns: readonly { readonly title: string; readonly isNumber?: true }[];
  /** The names of the two orders, if the type has them. A value opens in the descending one. */
  readonly orders?: readonly [descending: string, ascending: string];
  /** Whether a cursor is the position of an element, so that any page can be requested. */
  readonly hasPositions?: true;
  change?(cell: CellReader): Promise<Form>;
  remove(cell: CellReader): Promise<Form>;
}

function change(title: string, subject: Bytes, field: Field, set: (value: Bytes) => Edit): Form {
  return {
    title,
    verb: 'Save',
    subject,
    fields: [field],
    edit: (value) => ({ ...set(value), old: field.initial ?? '' }),
  };
}

export const COLLECTIONS: Readonly<Record<Exclude<KeyType, 'string'>, Collection>> = {
  hash: {
    columns: [{ title: 'Field' }, { title: 'Value' }],
    async change(cell) {
      const field = await cell(0);
      return change('Edit the field', field, valueField(await cell(1)), (value) => ({
        action: 'setField',
        field,
        value,
      }));
    },
    async remove(cell) {
      const field = await cell(0);
      return removal('Delete this field?', { action: 'deleteField', field }, field);
    },
  },
  list: {
    hasPositions: true,
    columns: [{ title: 'Index', isNumber: true }, { title: 'Value' }],
    async change(cell) {
      const index = Number(await cell(0));
      return change('Edit the item', `Index ${index}`, valueField(await cell(1)), (value) => ({
        action: 'setItem',
        index,
        value,
      }));
    },
    async remove(cell) {
      const value = await cell(1);
      const warning = 'This deletes the first item with this value, and cannot be undone.';
      return removal('Delete this item?', { action: 'deleteItem', value }, value, warning);
    },
  },
  set: {
    columns: [{ title: 'Member' }],
    async remove(cell) {
      const member = await cell(0);
      return removal('Delete this member?', { action: 'deleteMember', member }, member);
    },
  },
  zset: {
    orders: ['Highest', 'Lowest'],
    hasPositions: true,
    columns: [{ title: 'Member' }, { title: 'Score', isNumber: true }],
    async change(cell) {
      const member = await cell(0);
      return change('Edit the score', member, scoreField(await cell(1)), (score) => ({
        action: 'setScore',
        member,
        score: String(score),
      }));
    },
    async remove(cell) {
      const member = await cell(0);
      return removal('Delete this member?', { action: 'deleteScored', member }, member);
    },
  },
  stream: {
    orders: ['Newest', 'Oldest'],
    columns: [{ title: 'ID', isNumber: true }, { title: 'Fields' }],
    async remove(cell) {
      const id = String(await cell(0));
      return removal('Delete this entry?', { action: 'deleteEntry', id }, id);
    },
  },
};
