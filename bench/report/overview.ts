/** The overview plot: for each bar chart, how much better or worse holdfast is than the best rival. */
import * as Plot from '@observablehq/plot';
import type { Result } from '../harness/result.ts';
import { LEVEL, type Standing, standingsIn } from './comparison.ts';
import { formatFactor } from './format.ts';
import { colourOf, type Drawing, FAULT_COLOUR, grid, heading, MUTED, plot, widthOf } from './plot.ts';

/** The title of the plot. */
export const OVERVIEW_TITLE = 'holdfast vs. the best rival in each case';

/** The axis limit. Larger factors are clamped to it, but their labels show the true value. */
const LIMIT = 30;
const ROW_HEIGHT = 19;
const AXIS_HEIGHT = 24;
const INDENT = 14;

/** Returns a string such as "2.5× worse". */
export function describeAdvantage(advantage: number): string {
  const factor = Math.max(advantage, 1 / advantage);
  if (factor < LEVEL) return 'tied';
  return `${formatFactor(factor)} ${advantage > 1 ? 'better' : 'worse'}`;
}

/** How holdfast compares with its rivals in one bar chart. */
export interface Compared {
  readonly question: { readonly id: string; readonly title: string };
  readonly title: string;
  readonly standings: readonly Standing[];
}

/** Returns every bar chart that has both holdfast and a rival, whether holdfast wins or loses. */
export function comparedIn({ answers }: Result): Compared[] {
  return answers.flatMap((question) =>
    question.figures.flatMap((figure) => {
      const standings = figure.kind === 'bars' ? standingsIn(figure) : [];
      return standings.length === 0 ? [] : [{ question, title: figure.title, standings }];
    }),
  );
}

/** Returns the lines from top to bottom: the title of each question, and then its plots. */
function linesOf(all: readonly Compared[]) {
  const headings: { y: number; text: string; href: string }[] = [];
  let y = -0.4;
  const lines = all.map(({ question, title, standings }, at) => {
    if (question !== all[at - 1]?.question) {
      headings.push({ y: y + 0.4, text: question.title, href: `#${question.id}` });
      y += 1.4;
    }
    const advantages = standings.map(({ advantage }) => advantage);
    const [low, high] = [Math.min(...advantages), Math.max(...advantages)];
    const range = [...new Set([low, high].map(describeAdvantage))].join(' to ');
    return { y: y++, title, standings, low, high, range };
  });
  return { headings, lines, count: y };
}

/** Draws the result of {@link comparedIn}, which must not be empty. */
export function drawOverview(all: readonly Compared[]): Drawing {
  const { headings, lines, count } = linesOf(all);
  const dots = lines.flatMap(({ y, standings }) => standings.map((standing) => ({ y, ...standing })));
  type Dot = (typeof dots)[number];
  const marginLeft = widthOf(lines.map(({ title }) => title)) + 2 * INDENT;
  const marginRight = widthOf(lines.map(({ range }) => range)) + 2 * INDENT;
  const left = { y: 'y', frameAnchor: 'left', dx: -marginLeft } as const;
  const x: Plot.ScaleOptions = { type: 'log', domain: [1 / LIMIT, LIMIT], clamp: true, label: null };
  const tickFormat = (at: number) => (at === 1 ? 'tied' : describeAdvantage(at));
  const ticks = [0.1, 1, 10];
  const marks = [
    Plot.axisX(ticks, { anchor: 'top', tickSize: 0, tickFormat }),
    Plot.gridX(ticks),
    Plot.ruleX([1], { strokeOpacity: 0.3 }),
    Plot.ruleY(lines, {
      y: 'y',
      x1: (line) => Math.min(1, line.low),
      x2: (line) => Math.max(1, line.high),
      strokeOpacity: 0.3,
    }),
    Plot.dot(dots, {
      x: 'advantage',
      y: 'y',
      r: 4.5,
      fill: ({ advantage }: Dot) =>
        advantage < 1 / LEVEL ? FAULT_COLOUR : colourOf(advantage < LEVEL ? '' : 'holdfast'),
      fillOpacity: 0.85,
      title: ({ group, advantage, rival }: Dot) =>
        `${group}\n${describeAdvantage(advantage)}\n${rival.system.name}`.trim(),
    }),
    Plot.text(headings, { ...left, text: 'text', href: 'href', fontWeight: 600 }),
    Plot.text(lines, { ...left, dx: INDENT - marginLeft, text: 'title', fillOpacity: MUTED }),
    Plot.text(lines, { y: 'y', text: 'range', frameAnchor: 'right', textAnchor: 'start', dx: INDENT }),
  ];
  const height = Math.ceil(count * ROW_HEIGHT) + AXIS_HEIGHT;
  const y = { domain: [count - 0.5, -0.5], axis: null };
  return grid([
    heading('', "Each dot is one case: holdfast's median relative to the best rival's"),
    plot({
      height,
      marginLeft,
      marginRight,
      marginTop: AXIS_HEIGHT,
      marginBottom: 0,
      x,
      y,
      color: { type: 'identity' },
      marks,
    }),
  ]);
}
