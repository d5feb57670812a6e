/** Bytes as indented JSON, and as a hex dump. */
import type { ComponentChild } from 'preact';
import type { Bytes } from '../../protocol.ts';
import { hexOf, octetsOf } from '../parts/bytes.ts';
import { visibleBlock } from '../parts/text.tsx';

/** The indentation of 30,000 nested arrays would need gigabytes. */
const DEPTH_MAX = 40;
/** Each colour is an element, and a browser needs about a second for 100,000 of them. Later tokens have no colour. */
const COLOURED_MAX = 10_000;
/** The most characters of indentation, which a long list of digits at a great depth would exceed. */
const INDENTATION_MAX = 1_000_000;
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;

/** Returns whether `text` is an object or an array of JSON. */
export function isJsonContainer(text: string): boolean {
  try {
    return /^\s*[[{]/.test(text) && JSON.parse(text) !== null;
  } catch {
    return false;
  }
}

/** Returns the class of a name, a string or a literal. */
function colourOf(token: string, next: string | undefined): string {
  if (next === ':') return 'json-name';
  return token.startsWith('"') ? 'json-string' : 'json-literal';
}

/**
 * Returns `text` with indentation and colours, or `undefined` unless it is an object or an array of JSON. It keeps the
 * tokens as they are, because `JSON.stringify` would round large integers and drop repeated names.
 */
export function formatJson(text: string): ComponentChild[] | undefined {
  if (!isJsonContainer(text)) return undefined;
  const tokens = text.match(TOKEN) ?? [];
  const parts: ComponentChild[] = [];
  let plain = '';
  let depth = 0;
  let indentation = 0;
  const lineBreak = () => `\n${'  '.repeat(depth)}`;
  for (const [i, token] of tokens.entries()) {
    depth += Number(token === '{' || token === '[') - Number(token === '}' || token === ']');
    indentation += depth;
    if (depth > DEPTH_MAX || indentation > INDENTATION_MAX) return undefined;
    if (token === '{' || token === '[' || token === ',') plain += token + lineBreak();
    else if (token === '}' || token === ']') plain += lineBreak() + token;
    else if (token === ':') plain += ': ';
    else if (i > COLOURED_MAX || /^[[{]/.test(token)) plain += token;
    else {
      parts.push(plain, <span class={colourOf(token, tokens[i + 1])}>{visibleBlock(token)}</span>);
      plain = '';
    }
  }
  return [...parts, ...visibleBlock(plain)];
}

/** Returns lines with an offset, the hex digits of `width` bytes, and their ASCII characters. */
export function hexDump(bytes: Bytes, offset: number, width: number): string {
  const lines = hexOf(bytes).match(new RegExp(`.{1,${2 * width}}`, 'g')) ?? [];
  const dumped = lines.map((hex, i) => {
    const place = (offset + i * width).toString(16).padStart(8, '0');
    const ascii = String.fromCharCode(...octetsOf(hex)).replaceAll(/[^ -~]/g, '.');
    return `${place}  ${hex.replaceAll(/../g, '$& ').padEnd(3 * width)} ${ascii}`;
  });
  return dumped.join('\n');
}
