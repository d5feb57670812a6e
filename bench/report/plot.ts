/** Static SVG from Observable Plot. Text uses `currentColor`, so a plot follows the colour scheme of its page. */
import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import { type Content, html, Markup } from './page.ts';

/** The width of a plot in pixels, which fills a card of the page. */
export const WIDTH = 960;
/** The opacity of secondary text. */
export const MUTED = 0.68;
/** The colour of faults on a timeline. */
export const FAULT_COLOUR = '#e5484d';

const FONT = 'system-ui, sans-serif';
const CHARACTER_WIDTH = 6.7;
const OTHER_COLOUR = '#8792a2';
/** Medium tones, which are visible on white and on black. */
const COLOURS: Readonly<Record<string, string>> = {
  holdfast: '#12a594',
  redis: '#e5654d',
  valkey: '#8e6fe0',
  etcd: '#3e8fe0',
  map: '#d99a14',
  'lru-cache': '#d864a8',
  lmdb: '#6779d6',
};

/** Returns the colour of a system, which depends on the first word of its name. */
export function colourOf(name: string): string {
  return COLOURS[/^[\w-]*/.exec(name.toLowerCase())?.[0] ?? ''] ?? OTHER_COLOUR;
}

/** Estimates the width of the longest text, because there is no browser that could measure it. */
export function widthOf(texts: readonly string[]): number {
  return Math.ceil(CHARACTER_WIDTH * Math.max(0, ...texts.map((text) => text.length)));
}

/** A part of a picture, with its size in pixels. */
export interface Drawing {
  readonly width: number;
  readonly height: number;
  readonly content: Content;
}

/** Draws a plot. Don't pass `title`, `caption` or legends, because Plot renders those as HTML. */
export function plot(options: Plot.PlotOptions & { readonly height: number }): Drawing {
  const { document } = parseHTML('<!doctype html><html></html>');
  const { width = WIDTH, height } = options;
  const svg = Plot.plot({ width, ...options, document });
  // The style sheet of Plot assumes a white page, and would be repeated for each plot.
  svg.querySelector('style')?.remove();
  svg.setAttribute('font-size', '12');
  svg.setAttribute('font-family', FONT);
  svg.setAttribute('overflow', 'visible');
  // Keep two decimals. Further digits are invisible and would double the file size.
  const shorten = (attribute: string) => attribute.replace(/(\.\d\d)\d+/g, '$1');
  return { width, height, content: new Markup(String(svg).replace(/ (?:d|transform)="[^"]*"/g, shorten)) };
}

/** Arranges drawings in rows of `columns`. */
export function grid(drawings: readonly Drawing[], columns = 1): Drawing {
  const content: Content[] = [];
  let [width, height] = [0, 0];
  for (let first = 0; first < drawings.length; first += columns) {
    const row = drawings.slice(first, first + columns);
    let x = 0;
    for (const drawing of row) {
      content.push(html`<g transform="translate(${x},${height})">${drawing.content}</g>`);
      x += drawing.width;
    }
    width = Math.max(width, x);
    height += Math.max(...row.map((drawing) => drawing.height));
  }
  return { width, height, content };
}

/** Returns a line of text: `strong` in bold, followed by `muted`. */
export function heading(strong: string, muted = '', size = 12.5): Drawing {
  const rest = html`<tspan dx="${strong === '' ? 0 : 8}" fill-opacity="${MUTED}">${muted}</tspan>`;
  const content = html`<text y="${size + 3}" font-size="${size}"><tspan font-weight="600">${strong}</tspan>${rest}</text>`;
  return { width: 0, height: size + 10, content };
}

/** Returns a drawing for a page. `label` is read by screen readers. */
export function inline({ width, height, content }: Drawing, label: string): Markup {
  return html`<div class="scroll"><svg viewBox="0 0 ${width} ${height}" role="img" aria-label="${label}" fill="currentColor" font-family="${FONT}">${content}</svg></div>`;
}

/** Returns the text of an SVG file. It has its own background, because the page that shows it may have any colour. */
export function svgFile(drawing: Drawing, title: string): string {
  const margin = 20;
  const { content, ...inner } = grid([heading(title, '', 16), drawing]);
  const [width, height] = [inner.width + 2 * margin, inner.height + 2 * margin];
  return html`<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img" fill="currentColor" font-family="${FONT}">
<title>${title}</title>
<style>:root{color:#1c2330}.card{fill:#fff}@media(prefers-color-scheme:dark){:root{color:#e3e8ef}.card{fill:#171c25}}</style>
<rect class="card" width="${width}" height="${height}" rx="10"/>
<g transform="translate(${margin},${margin})">${content}</g>
</svg>
`.text;
}
