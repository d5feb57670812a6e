/** Gives `theme/style.css` what it needs to lay out tables. */

/** A cell with this many words needs a wide column. */
export const PROSE_WORDS = 20;

const textOf = (inline) => inline.children.map(({ content }) => content).join('');

/** A markdown-it rule that labels each cell with its column's heading, and marks the cells that hold prose. */
export function annotateCells({ tokens }) {
  let headings = [];
  let column = 0;
  for (const [at, token] of tokens.entries()) {
    if (token.type === 'table_open') headings = [];
    if (token.type === 'tr_open') column = 0;
    if (token.type === 'th_open') headings.push(textOf(tokens[at + 1]));
    if (token.type !== 'td_open') continue;
    token.attrSet('data-label', headings[column++]);
    if (textOf(tokens[at + 1]).split(' ').length >= PROSE_WORDS) token.attrSet('class', 'prose');
  }
}
