/** The shell of a report: one HTML file without scripts or links to other files, in light and dark. */
import { readFileSync } from 'node:fs';

/** Markup that is safe to insert. {@link html} escapes all other values. */
export class Markup {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** What a template may contain. `undefined` and `false` insert nothing, which allows `condition && html`...``. */
export type Content = Markup | string | number | undefined | false | readonly Content[];

function textOf(content: Content): string {
  if (content === undefined || content === false) return '';
  if (content instanceof Markup) return content.text;
  if (typeof content === 'object') return content.map(textOf).join('');
  return String(content).replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}

/**
 * A template tag for HTML or SVG. It escapes values, since errors and imported results can contain anything.
 */
export function html(parts: TemplateStringsArray, ...values: readonly Content[]): Markup {
  return new Markup(parts.map((part, at) => part + textOf(values[at])).join(''));
}

/** Returns a grid of short facts, such as the machine and the versions. */
export function facts(entries: Readonly<Record<string, Content>>): Markup {
  const items = Object.entries(entries).map(
    ([name, value]) => html`<div><dt>${name}</dt><dd>${value}</dd></div>`,
  );
  return html`<dl class="facts">${items}</dl>`;
}

/** Returns a box that stands out from the text, such as a verdict or a warning. */
export function callout(tone: 'good' | 'warning' | 'bad', content: Content): Markup {
  return html`<div class="callout ${tone}">${content}</div>`;
}

/** Returns a table. `numeric` lists the columns that are aligned to the right. A single cell fills its row. */
export function table(
  head: readonly Content[],
  rows: readonly (readonly Content[])[],
  numeric: readonly number[] = [],
): Markup {
  const style = (column: number) => numeric.includes(column) && html` class="number"`;
  const body = rows.map((cells) =>
    cells.length === 1
      ? html`<tr><td colspan="${head.length}">${cells}</td></tr>`
      : html`<tr>${cells.map((cell, at) => html`<td${style(at)}>${cell}</td>`)}</tr>`,
  );
  return html`<div class="scroll"><table>
<thead><tr>${head.map((cell, at) => html`<th${style(at)}>${cell}</th>`)}</tr></thead>
<tbody>${body}</tbody></table></div>`;
}

/** Returns a card with a plot or a table. */
export function card(title: string, content: Content, note?: string): Markup {
  return html`<figure><figcaption>${title}</figcaption>${content}${
    note !== undefined && html`<p class="note">${note}</p>`
  }</figure>`;
}

/** Wraps `content` in a collapsed section. */
export function folded(label: string, content: Content): Markup {
  return html`<details><summary>${label}</summary>${content}</details>`;
}

/** A part of a page, with an entry in its table of contents. */
export interface Section {
  /** The section's URL fragment. */
  readonly id: string;
  readonly title: string;
  readonly content: Content;
}

/** Returns a complete HTML document. `introduction` stands between the title and the first section. */
export function page(title: string, introduction: Content, sections: readonly Section[]): string {
  const style = new Markup(readFileSync(new URL('./page.css', import.meta.url), 'utf8'));
  return html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}</title>
<style>${style}</style>
</head>
<body>
<nav aria-label="Contents"><ol>${sections.map(({ id, title }) => html`<li><a href="#${id}">${title}</a></li>`)}</ol></nav>
<main>
<header><h1>${title}</h1>${introduction}</header>
${sections.map(({ id, title, content }) => html`<section id="${id}"><h2>${title}</h2>${content}</section>\n`)}
</main>
</body>
</html>
`.text;
}
