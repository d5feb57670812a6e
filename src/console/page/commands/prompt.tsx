/** The field for a command, with the history, the completion of names, and the syntax of the typed command. */
import type { TargetedClipboardEvent } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { CommandHelp } from '../../protocol.ts';
import { Badge, Button } from '../parts/controls.tsx';
import { useShortcuts } from '../parts/shortcuts.tsx';
import { useWatched } from '../state/watched.ts';
import { clear, history, promptOf, terminal } from './terminal.ts';

const SUGGESTIONS_MAX = 8;
const RUNNING = 'A command is running. Esc stops it.';

const normalized = (text: string): string => text.trimStart().replaceAll(/\s+/g, ' ').toUpperCase();

/** Returns the commands that start with `text`. A name that is complete comes first, because the list is sorted. */
function suggestionsFor(text: string, commands: readonly CommandHelp[]): CommandHelp[] {
  const start = normalized(text);
  return start === '' ? [] : commands.filter(({ name }) => name.startsWith(start)).slice(0, SUGGESTIONS_MAX);
}

/** Returns the command that `text` calls. A subcommand follows its container in the list, and so takes precedence. */
function commandIn(text: string, commands: readonly CommandHelp[]): CommandHelp | undefined {
  const line = `${normalized(text)} `;
  return commands.findLast(({ name }) => line.startsWith(`${name} `));
}

function Syntax({ command, isWritable }: { command: CommandHelp | undefined; isWritable: boolean }) {
  if (command === undefined) {
    return (
      <p id="syntax" class="syntax row wrap muted">
        <span class="wide-only">
          <kbd>Tab</kbd> completes · <kbd>↑</kbd> earlier commands · <kbd>Ctrl L</kbd> clears
        </span>
      </p>
    );
  }
  return (
    <p id="syntax" class="syntax row wrap">
      <code>
        <b>{command.name}</b> {command.syntax}
      </code>
      <span class="muted">{command.summary}</span>
      {!isWritable && !command.isReadOnly && <Badge tone="warn">Not in a read-only console</Badge>}
    </p>
  );
}

function Suggestions({
  commands,
  chosen,
  onPick,
}: {
  commands: CommandHelp[];
  chosen: number;
  onPick(at: number): void;
}) {
  return (
    <div
      id="suggestions"
      class="suggestions"
      role="listbox"
      aria-label="Commands"
      hidden={commands.length === 0}
    >
      {commands.map(({ name, summary }, i) => (
        // biome-ignore lint/a11y/useFocusableInteractive: the field keeps the focus and handles the keys.
        <div
          key={name}
          id={`suggestion-${i}`}
          role="option"
          aria-selected={i === Math.max(0, chosen)}
          onMouseDown={(event) => {
            event.preventDefault();
            onPick(i);
          }}
        >
          <code>{name}</code> <span class="muted clip">{summary}</span>
        </div>
      ))}
    </div>
  );
}

/** The text of the field, and what the keys do to it. */
function useLine(commands: readonly CommandHelp[]) {
  // `typed` is the user's own text, to which the down arrow returns. `back` counts the steps into the history.
  const [line, setLine] = useState({ text: '', typed: '', back: 0, isSuggesting: false, chosen: -1 });
  const { text, typed, back, chosen } = line;
  const suggestions = line.isSuggesting ? suggestionsFor(text, commands) : [];
  const type = (next: string) =>
    setLine({ text: next, typed: next, back: 0, isSuggesting: true, chosen: -1 });
  const dismiss = () => setLine((earlier) => ({ ...earlier, isSuggesting: false, chosen: -1 }));
  const pick = (at: number) => type(`${suggestions[at]?.name} `);
  const move = (step: number) => {
    const count = suggestions.length;
    if (count > 0) return setLine({ ...line, chosen: (Math.max(0, chosen) + step + count) % count });
    const lines = history();
    const steps = Math.max(0, Math.min(lines.length, back - step));
    setLine({ ...line, text: lines[lines.length - steps] ?? typed, back: steps, isSuggesting: false });
  };
  /** Returns what a key does, or `undefined` if the browser should handle it. */
  const actionFor = ({ key, ctrlKey, shiftKey }: KeyboardEvent): (() => void) | undefined => {
    if (key === 'ArrowUp' || key === 'ArrowDown') return () => move(key === 'ArrowUp' ? -1 : 1);
    if (ctrlKey && key === 'l') return clear;
    if (suggestions.length === 0) return undefined;
    if (key === 'Escape') return dismiss;
    const isPick = (key === 'Tab' && !shiftKey) || (key === 'Enter' && chosen !== -1);
    return isPick ? () => pick(Math.max(0, chosen)) : undefined;
  };
  return { text, suggestions, chosen, type, pick, dismiss, actionFor };
}

const isStopKey = ({ key, ctrlKey }: KeyboardEvent): boolean => key === 'Escape' || (ctrlKey && key === 'c');

/** Shows `message` in the browser's bubble at the field. */
function complain(field: HTMLInputElement | null, message: string): void {
  field?.setCustomValidity(message);
  field?.reportValidity();
}

/** A browser joins pasted lines. `DEL a` and `GET b` would become one command that also deletes `b`. */
function refuseLines(event: TargetedClipboardEvent<HTMLInputElement>): void {
  if (!/[\r\n]/.test(event.clipboardData?.getData('text').trim() ?? '')) return;
  event.preventDefault();
  complain(event.currentTarget, 'Paste one line at a time.');
}

function RunButton({ running }: { running: AbortController | undefined }) {
  if (running === undefined)
    return (
      <Button key="run" look="primary">
        Run
      </Button>
    );
  return (
    <Button key="stop" onClick={() => running.abort()}>
      Stop
    </Button>
  );
}

interface PromptProps {
  commands: readonly CommandHelp[];
  isWritable: boolean;
  onRun(line: string): void;
}

export function Prompt({ commands, isWritable, onRun }: PromptProps) {
  const state = useWatched(terminal);
  const { running } = state;
  const { text, suggestions, chosen, type, pick, dismiss, actionFor } = useLine(commands);
  const input = useRef<HTMLInputElement>(null);
  const focus = () => input.current?.focus();
  useShortcuts({ '/': focus });
  useLayoutEffect(focus, []);
  useLayoutEffect(() => input.current?.setCustomValidity(''), [text, running]);
  const onKeyDown = (event: KeyboardEvent) => {
    const action = running && isStopKey(event) ? () => running.abort() : actionFor(event);
    if (action !== undefined) event.preventDefault();
    action?.();
  };
  const submit = (event: Event) => {
    event.preventDefault();
    if (text.trim() === '') return;
    if (running) return complain(input.current, RUNNING);
    onRun(text.trim());
    type('');
  };
  const shown = Math.max(0, chosen);
  return (
    <form class="prompt" noValidate onSubmit={submit}>
      <Suggestions commands={suggestions} chosen={chosen} onPick={pick} />
      <div class="row line">
        <code class="muted">{promptOf(state)}</code>
        <input
          ref={input}
          class="mono grow"
          role="combobox"
          aria-label="Command"
          aria-controls="suggestions"
          aria-describedby="syntax"
          aria-expanded={suggestions.length > 0}
          aria-activedescendant={suggestions.length > 0 ? `suggestion-${shown}` : undefined}
          placeholder={running ? RUNNING : 'Type a command'}
          autocapitalize="off"
          autocomplete="off"
          spellcheck={false}
          value={text}
          onInput={(event) => type(event.currentTarget.value)}
          onKeyDown={onKeyDown}
          onPaste={refuseLines}
          onBlur={dismiss}
        />
        <RunButton running={running} />
      </div>
      <Syntax command={suggestions[shown] ?? commandIn(text, commands)} isWritable={isWritable} />
    </form>
  );
}
