/** Keys that work outside of the fields, and the dialog that lists them. */
import { Fragment } from 'preact';
import { useLayoutEffect } from 'preact/hooks';
import { Dialog } from './dialog.tsx';

const SHORTCUTS = [
  ['1 2 3 …', 'Go to a screen'],
  ['/', 'Search the keys, or type a command'],
  ['↑ ↓ ← →', 'Navigate the key tree'],
  ['Enter', 'Open a key or a folder'],
  ['↑ ↓', 'Earlier commands'],
  ['Tab', 'Complete a command'],
  ['Esc', 'Stop a command, or close a dialog'],
  ['Ctrl Enter', 'Save in a dialog'],
  ['?', 'Show this list'],
];

/** Runs the action with the name of a pressed key, unless the user is typing or a dialog is open. */
export function useShortcuts(actions: Readonly<Record<string, () => void>>): void {
  useLayoutEffect(() => {
    const listener = (event: KeyboardEvent) => {
      const isTyping =
        event.target instanceof Element && event.target.closest('input, textarea, select, dialog');
      const action = actions[event.key];
      if (isTyping || event.ctrlKey || event.metaKey || event.altKey || action === undefined) return;
      event.preventDefault();
      action();
    };
    addEventListener('keydown', listener);
    return () => removeEventListener('keydown', listener);
  });
}

export function ShortcutList({ release, onClose }: { release: string | undefined; onClose(): void }) {
  return (
    <Dialog title="Keyboard shortcuts" onClose={onClose}>
      <dl class="shortcuts">
        {SHORTCUTS.map(([keys, effect]) => (
          <Fragment key={effect}>
            <dt>
              <kbd>{keys}</kbd>
            </dt>
            <dd>{effect}</dd>
          </Fragment>
        ))}
      </dl>
      {release && <p class="muted">holdfast {release}</p>}
    </Dialog>
  );
}
