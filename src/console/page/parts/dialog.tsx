/** A modal dialog. The element of the browser traps the focus, closes at Escape, and then returns the focus. */
import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Failure } from '../../protocol.ts';
import { failureOf, OFFLINE } from '../state/api.ts';
import { Button, Notice } from './controls.tsx';
import { Reason } from './load.tsx';

/** The main button of a dialog. The dialog closes when `run` resolves, and shows the reason when it rejects. */
export interface Action {
  readonly label: string;
  readonly isDangerous?: boolean | undefined;
  /** Returns the next step, which is left out if the user has closed the dialog and moved on in the meantime. */
  run(): Promise<() => void>;
}

interface DialogProps {
  title: string;
  /** Without it, the dialog only shows something. */
  action?: Action | undefined;
  onClose(): void;
  children: ComponentChildren;
}

export function Dialog({ title, action, onClose, children }: DialogProps) {
  const id = useId();
  const dialog = useRef<HTMLDialogElement>(null);
  const [failure, setFailure] = useState<Failure>();
  const [isBusy, setBusy] = useState(false);
  useLayoutEffect(() => {
    dialog.current?.showModal();
    dialog.current?.querySelector<HTMLElement>('.input:not([readonly]), footer button')?.focus();
  }, []);
  const submit = async (event: Event) => {
    event.preventDefault();
    if (isBusy) return;
    setBusy(true);
    setFailure(undefined);
    try {
      const next = await action?.run();
      if (!dialog.current?.open) return;
      dialog.current.close();
      next?.();
    } catch (error) {
      setFailure(failureOf(error));
      setBusy(false);
    }
  };
  const submitByKey = (event: KeyboardEvent) => {
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey))
      dialog.current?.querySelector('form')?.requestSubmit();
  };
  return (
    <dialog
      ref={dialog}
      class={action ? '' : 'large'}
      aria-labelledby={id}
      onClose={onClose}
      onKeyDown={submitByKey}
    >
      <form onSubmit={submit}>
        <h2 id={id}>{title}</h2>
        {children}
        {failure && (
          <Notice tone="bad">
            <Reason failure={failure} /> {failure.code === OFFLINE.code && 'The change may have been made.'}
          </Notice>
        )}
        <footer class="row">
          {isBusy && (
            <span class="waiting muted grow">Waiting for the store. Closing does not cancel the change.</span>
          )}
          <Button onClick={() => dialog.current?.close()}>{action && !isBusy ? 'Cancel' : 'Close'}</Button>
          {action && (
            <Button look={action.isDangerous ? 'danger' : 'primary'} disabled={isBusy}>
              {action.label}
            </Button>
          )}
        </footer>
      </form>
    </dialog>
  );
}
