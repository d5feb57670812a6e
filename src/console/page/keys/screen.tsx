/** The screen "Keys": the tree, and beside it the open key. A phone shows one of them at a time. */
import { useEffect, useState } from 'preact/hooks';
import type { Bytes, Session } from '../../protocol.ts';
import { StorageSummary } from '../cluster/storage.tsx';
import { parseHex } from '../parts/bytes.ts';
import { Button, Meter, State } from '../parts/controls.tsx';
import { counted, size } from '../parts/format.ts';
import { Failed, useLoad } from '../parts/load.tsx';
import { Age } from '../parts/time.tsx';
import { call } from '../state/api.ts';
import { connection, live } from '../state/connection.ts';
import { hrefOf, navigate, route } from '../state/route.ts';
import { useWatched } from '../state/watched.ts';
import { NewKeyDialog } from './edit-dialog.tsx';
import { Filters, filterOf, NO_SEARCH, SearchField, search } from './filter-bar.tsx';
import { KeyPane } from './key-pane.tsx';
import { Overview } from './overview.tsx';
import { Tree } from './tree.tsx';
import { type Filter, TreeModel } from './tree-model.ts';

/** The model outlives the screen, so that the folders are still open after a look at another screen. */
let kept: TreeModel | undefined;

function useModel(filter: Filter): TreeModel {
  if (kept === undefined || JSON.stringify(kept.filter) !== JSON.stringify(filter)) {
    kept?.close();
    kept = new TreeModel(filter);
  }
  const model = kept;
  useEffect(() => {
    if (model.root.progress === undefined) model.refreshIfSmall();
    let { recoveries } = connection.value;
    return connection.listen((next) => {
      if (next.recoveries !== recoveries) model.refresh();
      recoveries = next.recoveries;
    });
  }, [model]);
  // A hidden tab still receives the state. Scans run on the application's thread, so a forgotten tab must not repeat them for days.
  useEffect(() => live.listen(() => document.hidden || model.followStore()), [model]);
  return model;
}

function open(db: number, key?: Bytes): void {
  const name = typeof key === 'string' ? { key } : key;
  navigate(hrefOf('keys', { ...(db !== 0 && { db: String(db) }), ...name }));
}

function useAddress(): { db: number; key: Bytes | undefined } {
  const { query } = useWatched(route);
  const hex = query.get('hex');
  return {
    db: Number(query.get('db')) || 0,
    key: query.get('key') ?? (hex === null ? undefined : parseHex(hex)),
  };
}

/** What replaces the tree while it has no entries. */
function NoRows({ model, onAdd }: { model: TreeModel; onAdd: (() => void) | undefined }) {
  const { failure, pages, progress = 0 } = model.root;
  if (failure !== undefined)
    return <Failed what="the keys" failure={failure} retry={() => model.refresh()} />;
  if (pages.length === 0) {
    return (
      <div class="state muted">
        <span class="spinner" />
        {progress > 0 && `Reading the keys… ${Math.round(100 * progress)} %`}
      </div>
    );
  }
  if (model.filter.match !== undefined || model.filter.type !== undefined) {
    const clear = () => {
      search.value = NO_SEARCH;
    };
    return (
      <State icon="search" title="No key matches" action={<Button onClick={clear}>Clear the search</Button>}>
        The search is case-sensitive.
      </State>
    );
  }
  const add = onAdd && (
    <Button look="primary" onClick={onAdd}>
      Add the first key
    </Button>
  );
  return (
    <State icon="key" title="No keys yet" action={add}>
      The keys that your application writes appear here.
    </State>
  );
}

function Totals({ model }: { model: TreeModel }) {
  const { pages, progress, failure } = model.root;
  const totals = pages.at(-1);
  return (
    <footer>
      {progress !== undefined && <Meter share={progress} label="Reading the keys" />}
      <span role="status">{totals && `${counted(totals.count, 'key')} · ${size(totals.bytes)}`}</span>
      {totals && !failure && (
        <span>
          {' '}
          · loaded <Age atMs={model.loadedAtMs} />
        </span>
      )}
      {totals && failure && (
        <span class="toned" data-tone="bad">
          {' '}
          · may be outdated, because loading has failed
        </span>
      )}
    </footer>
  );
}

function Tools({ model, onAdd }: { model: TreeModel; onAdd: (() => void) | undefined }) {
  // The list is loaded with the tree. Otherwise an application that starts to fill another database would seem to have no keys.
  const databases = useLoad((signal) => call('databases', {}, signal), [model.root.loadedAtMs]);
  const refresh = () => {
    model.refresh();
    databases.reload();
  };
  return (
    <header>
      <div class="row">
        <SearchField />
        <Button icon="refresh" label="Refresh the keys" onClick={refresh} />
        {onAdd && (
          <Button icon="plus" onClick={onAdd}>
            New key
          </Button>
        )}
      </div>
      <Filters db={model.filter.db} databases={databases.value?.databases ?? []} onDatabase={open} />
    </header>
  );
}

export function KeysScreen({ session: { isWritable } }: { session: Session }) {
  const { db, key } = useAddress();
  const model = useModel(filterOf(db, useWatched(search)));
  const rows = useWatched(model.rows);
  const [isAdding, setAdding] = useState(false);
  const add = isWritable ? () => setAdding(true) : undefined;
  const keyId = JSON.stringify([db, key]);
  useEffect(() => {
    if (key !== undefined) model.reveal(key);
  }, [model, keyId]);
  /** `next` is the key to show after a change of `changed`. */
  const onChange = (changed: Bytes, next: Bytes | undefined) => {
    model.refresh(changed, next ?? changed);
    open(db, next);
  };
  return (
    <div class={key === undefined ? 'keys' : 'keys has-key'}>
      <section class="browser stack" aria-label="List of keys">
        <Tools model={model} onAdd={add} />
        {rows.some(({ kind }) => kind !== 'rest') ? (
          <Tree model={model} rows={rows} selected={key} onSelect={(next) => open(db, next)} />
        ) : (
          <NoRows model={model} onAdd={add} />
        )}
        <Totals model={model} />
      </section>
      <section class="pane stack" aria-label="Open key">
        {key === undefined ? (
          <>
            <StorageSummary />
            <Overview model={model} />
          </>
        ) : (
          <KeyPane
            key={keyId}
            target={{ db, key }}
            isWritable={isWritable}
            onMoved={(next) => onChange(key, next)}
            onEdited={() => model.refreshIfSmall(key)}
            onBack={() => open(db)}
          />
        )}
      </section>
      {isAdding && (
        <NewKeyDialog db={db} onDone={(added) => onChange(added, added)} onClose={() => setAdding(false)} />
      )}
    </div>
  );
}
