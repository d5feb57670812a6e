/** Shows text that a stranger may have chosen. All keys, values, names and messages pass through {@link Text}. */
import type { ComponentChild } from 'preact';
import type { Bytes, Excerpt } from '../../protocol.ts';
import { octetsOf } from './bytes.ts';
import { size } from './format.ts';

/** The characters that are shown of a text on one line. More would not fit, and would slow the layout of long lists. */
const LINE_CHARACTERS_MAX = 300;

/**
 * Characters that are invisible, that change the direction of their neighbours, or that pile up above a letter. With
 * them, two different keys could look the same. The joiner and the selector inside an emoji are harmless.
 */
const HIDDEN = String.raw`(?!(?<=\p{ExtPict}[\p{EMod}\ufe0f]?)\u200d|(?<=\p{ExtPict})\ufe0f)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{DI}]|(?<=\p{M}{4})\p{M}`;
const IN_LINE = new RegExp(`((?:${HIDDEN}|(?! )\\p{Zs})+)`, 'u');
const IN_BLOCK = new RegExp(`((?:(?![\\n\\t])(?:${HIDDEN}))+)`, 'u');
const NOT_ASCII = /([^ -~]+)/;

/** A text with more escapes has them without a mark, because tens of thousands of elements would stall the page. */
const MARKS_MAX = 1_000;

const NAMED: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

function escapeOf(character: string, isByte: boolean): string {
  const code = character.codePointAt(0) ?? 0;
  const digits = code.toString(16);
  return NAMED[character] ?? (isByte || code < 0x80 ? `\\x${digits.padStart(2, '0')}` : `\\u{${digits}}`);
}

/** Returns the text in parts, where each run of `hidden` characters has become a marked escape. */
function withEscapes(text: string, hidden: RegExp): ComponentChild[] {
  const parts = text.split(hidden);
  const shown = parts.map((part, i) => {
    if (i % 2 === 0) return part;
    const escapes = Array.from(part, (character) => escapeOf(character, hidden === NOT_ASCII));
    if (parts.length > 2 * MARKS_MAX) return escapes.join('');
    return (
      <span key={i} class="escape">
        {escapes.join('')}
      </span>
    );
  });
  return parts.length > 2 * MARKS_MAX ? [shown.join('')] : shown;
}

/** Returns `text` with marked escapes, but with its line breaks and tabs. */
export const visibleBlock = (text: string): ComponentChild[] => withEscapes(text, IN_BLOCK);

interface TextProps {
  value: Bytes | Excerpt;
  /** Keeps line breaks and the whole length. For texts that the server has limited. */
  isBlock?: boolean;
  /** Adds quotes as `redis-cli` does, and keeps the whole length. */
  isQuoted?: boolean;
}

export function Text({ value, isBlock, isQuoted }: TextProps) {
  const { data, length }: Excerpt = typeof value === 'object' && 'data' in value ? value : { data: value };
  const isText = typeof data === 'string';
  const all = isText ? data : Array.from(octetsOf(data.hex), (byte) => String.fromCharCode(byte)).join('');
  if (all === '' && !isQuoted) return <i class="muted">empty</i>;
  const cut = isBlock || isQuoted ? all : all.slice(0, LINE_CHARACTERS_MAX);
  const shown = isQuoted ? `"${cut.replaceAll(/["\\]/g, '\\$&')}"` : cut;
  return (
    <span class="data">
      {withEscapes(shown, isText ? (isBlock ? IN_BLOCK : IN_LINE) : NOT_ASCII)}
      {(length !== undefined || cut !== all) && <span class="muted">…{length && ` (${size(length)})`}</span>}
    </span>
  );
}
