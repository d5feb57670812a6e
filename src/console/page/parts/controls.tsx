/** Small elements that all screens share. Their classes are in `styles/controls.css`. */
import type { ComponentChild, ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';
import { Icon, type IconName } from './icon.tsx';

/** The meaning of a colour. Text or an icon always carries the same meaning, for readers that cannot see colours. */
export type Tone = 'plain' | 'accent' | 'good' | 'warn' | 'bad';

interface Parent {
  children?: ComponentChildren;
}

interface ButtonProps extends Parent {
  icon?: IconName | undefined;
  /** Replaces the text for screen readers. A button without text needs it, and shows it as a tooltip. */
  label?: string | undefined;
  look?: 'primary' | 'danger' | undefined;
  disabled?: boolean | undefined;
  /** Without it, the button submits its form. */
  onClick?: (() => void) | undefined;
}

export function Button({ icon, label, look, disabled, onClick, children }: ButtonProps) {
  const hasText = children !== undefined;
  return (
    <button
      type={onClick === undefined ? 'submit' : 'button'}
      class={`button ${look ?? (hasText ? '' : 'quiet')}`}
      aria-label={label}
      title={hasText ? undefined : label}
      disabled={disabled}
      onClick={onClick}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

interface ChoiceProps<T> {
  label: string;
  options: readonly T[];
  value: T;
  onChange(value: NoInfer<T>): void;
}

/** A row of buttons, of which exactly one is pressed. */
export function Choice<T extends string>({ label, options, value, onChange }: ChoiceProps<T>) {
  return (
    <fieldset class="choice" aria-label={label}>
      {options.map((option) => (
        <button key={option} type="button" aria-pressed={option === value} onClick={() => onChange(option)}>
          {option}
        </button>
      ))}
    </fieldset>
  );
}

export function Badge({ tone = 'plain', children }: Parent & { tone?: Tone }) {
  return (
    <span class="badge" data-tone={tone}>
      {children}
    </span>
  );
}

export function Dot({ tone }: { tone: Tone }) {
  return <span class="dot" data-tone={tone} />;
}

/** A titled part of a screen. `aside` appears at the end of the title's line. */
export function Card({ title, aside, children }: Parent & { title: string; aside?: ComponentChildren }) {
  const id = useId();
  return (
    <section class="card" aria-labelledby={id}>
      <header class="row wrap">
        <h2 id={id} class="spread">
          {title}
        </h2>
        {aside}
      </header>
      {children}
    </section>
  );
}

/** An area that scrolls. It can take the focus, because the arrow keys could not reach its content otherwise. */
export function Scroll({ label, look = '', children }: Parent & { label: string; look?: string }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: WCAG 2.1.1 requires it for an area that scrolls.
    <section class={`scroll ${look}`} aria-label={label} tabIndex={0}>
      {children}
    </section>
  );
}

/** A list of limited height that scrolls. Its children are the items. */
export function List({ label, children }: Parent & { label: string }) {
  return (
    <Scroll label={label} look="limited">
      <ol class="feed">{children}</ol>
    </Scroll>
  );
}

interface TableProps extends Parent {
  label: string;
  look?: string;
  /** A further class of the table. */
  kind?: string;
  titles: readonly ComponentChild[];
  /** The titles of the columns that contain numbers. */
  numbers?: readonly ComponentChild[];
}

const nameOf = (title: ComponentChild) => (typeof title === 'string' ? title : undefined);

/** A table that scrolls. Its children are the rows. Styles find the head of a column by its `data-title`. */
export function Table({ label, look = '', kind = '', titles, numbers = [], children }: TableProps) {
  return (
    <Scroll label={label} look={look}>
      <table class={`table ${kind}`}>
        <thead>
          <tr>
            {titles.map((title, at) => (
              <th key={at} class={numbers.includes(title) ? 'number' : undefined} data-title={nameOf(title)}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </Scroll>
  );
}

/** One figure in a `<dl class="stats">`. */
export function Stat({
  label,
  note,
  tone,
  children,
}: Parent & { label: string; note?: string; tone?: Tone | undefined }) {
  return (
    <div>
      <dt>{label}</dt>
      <dd data-tone={tone}>
        <strong class={tone && 'toned'}>{children}</strong>
        {note && <small>{note}</small>}
      </dd>
    </div>
  );
}

/** A bar for a share between 0 and 1. With `label` it is a progress bar, and otherwise it illustrates a number. */
export function Meter({ share, label }: { share: number; label?: string }) {
  const percent = Math.round(100 * Math.min(1, share || 0));
  const role = { role: 'progressbar', 'aria-label': label, 'aria-valuenow': percent } as const;
  return (
    <span class="meter" {...(label !== undefined && role)}>
      <span style={{ width: `${percent}%` }} />
    </span>
  );
}

/** A message in the flow of a screen. Screen readers announce it at once if its tone is `bad`. */
export function Notice({ tone, children }: Parent & { tone: Tone }) {
  return (
    <div class="notice row" data-tone={tone} role={tone === 'bad' ? 'alert' : 'status'}>
      <Icon name={tone === 'bad' || tone === 'warn' ? 'alert' : 'info'} />
      <div class="grow">{children}</div>
    </div>
  );
}

interface StateProps extends Parent {
  icon: IconName;
  title: string;
  tone?: Tone;
  action?: ComponentChildren;
}

/** Fills an area that has no content, with the reason and the next step. */
export function State({ icon, title, tone = 'plain', action, children }: StateProps) {
  return (
    <div class="state" data-tone={tone} role={tone === 'bad' ? 'alert' : undefined}>
      <Icon name={icon} />
      <strong>{title}</strong>
      {children && <p>{children}</p>}
      {action}
    </div>
  );
}

export function Loading({ what }: { what: string }) {
  return (
    <div class="state" role="status">
      <span class="spinner" />
      <span class="unseen">Loading {what}</span>
    </div>
  );
}
