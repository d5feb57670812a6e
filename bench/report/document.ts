/** Renders a result as an HTML page. */
import type { Answer, Bar, Bars, Curves, Figure, Gap, Result, System, Table } from '../harness/result.ts';
import { median } from '../harness/statistics.ts';
import {
  byFigure,
  CHANGE_HEADS,
  cellsOf,
  changesBetween,
  describeComparison,
  LEVEL,
  type Standing,
} from './comparison.ts';
import { answersByOutcome, conclusionOf, verdictOn } from './conclusion.ts';
import { drawFigure } from './figures.ts';
import { formatDuration, formatNumber } from './format.ts';
import { comparedIn, describeAdvantage, drawOverview, OVERVIEW_TITLE } from './overview.ts';
import { type Content, callout, card, facts, folded, html, page, type Section, table } from './page.ts';
import { colourOf, inline } from './plot.ts';
import { circumstancesOf, numbersOf, systemsIn, warningsOf } from './summary.ts';

const nameOf = ({ name }: System): Content =>
  html`<span class="system"><span class="swatch" style="background:${colourOf(name)}"></span>${name}</span>`;

function tableOf(figure: Bars | Curves | Table): Content {
  const { heads, groups } = numbersOf(figure);
  const rows = [...groups].flatMap(([group, members]) => [
    ...(group === '' ? [] : [[html`<strong>${group}</strong>`]]),
    ...members.map(({ system, cells }) => [
      html`${nameOf(system)}<span class="promise">${system.acknowledged}</span>`,
      ...cells,
    ]),
  ]);
  const corner = 'System and write guarantee';
  const labelled = heads.map((head) =>
    figure.kind === 'curves' ? `${head} ${figure.x.unit || figure.x.name}` : head,
  );
  return table(
    [corner, ...labelled],
    rows,
    heads.map((_, at) => at + 1),
  );
}

function figureCard(figure: Figure): Content {
  if (figure.kind === 'table') return card(figure.title, tableOf(figure), figure.note);
  const numbers = figure.kind !== 'timeline' && folded('Numbers', tableOf(figure));
  return card(figure.title, [inline(drawFigure(figure), figure.title), numbers], figure.note);
}

function gapsOf(tone: 'warning' | 'bad', label: string, gaps: readonly Gap[]): Content {
  const items = gaps.map(({ name, reason }) => html`<li>${name}: ${reason}</li>`);
  return gaps.length > 0 && callout(tone, html`<strong>${label}</strong><ul>${items}</ul>`);
}

function answerSection(answer: Answer): Section {
  const { id, title, method, seconds, figures, missing, failures } = answer;
  const verdict = verdictOn(answer);
  const details = [
    html`<p class="method">${method}</p><p class="note"><code>npm run bench -- ${id}</code> took ${formatDuration(seconds)}.</p>`,
    gapsOf('warning', 'Not measured', missing),
    figures.map(figureCard),
  ];
  const content = [
    verdict !== undefined && html`<p>${verdict}</p>`,
    gapsOf('bad', 'Failed', failures),
    folded('Method, plots and numbers', details),
  ];
  return { id, title, content };
}

/** A table with more cases is folded, or it would push the verdicts out of sight. */
const OPEN_CASES_MAX = 20;

function caseCells({ group, quantity, own, rival, advantage }: Standing): Content[] {
  const medianOf = ({ samples }: Bar) => `${formatNumber(median(samples))} ${quantity.unit}`;
  const result = describeAdvantage(advantage);
  return [group, nameOf(own.system), medianOf(own), nameOf(rival.system), medianOf(rival), result];
}

function overview(result: Result): Content {
  const compared = comparedIn(result);
  if (compared.length === 0) return undefined;
  const rows = compared.flatMap(({ question, title, standings }) => [
    [html`<strong>${question.id}: ${title}</strong>`],
    ...standings.map(caseCells),
  ]);
  const cases = table(['', 'Measured', 'Median', 'Best rival', 'Median', 'Result'], rows, [2, 4, 5]);
  const isShort = compared.flatMap(({ standings }) => standings).length <= OPEN_CASES_MAX;
  const note =
    'holdfast is represented by the first configuration in each plot, not by its best. The systems give different ' +
    'guarantees for an acknowledged write, which are listed in each plot below.';
  const plot = inline(drawOverview(compared), OVERVIEW_TITLE);
  return card(OVERVIEW_TITLE, [plot, isShort ? cases : folded('All cases, with their medians', cases)], note);
}

function changesSection(before: Result, after: Result): Section {
  const [what, ...doubts] = describeComparison(before, after);
  const cards = [...byFigure(changesBetween(before, after))].map(([figure, changes]) => {
    const rows = changes.map((change) => {
      const tone = change.verdict === 'better' ? 'good' : change.verdict === 'worse' ? 'bad' : 'muted';
      return [...cellsOf(change).slice(0, -1), html`<span class="${tone}">${change.verdict}</span>`];
    });
    return card(figure, table(CHANGE_HEADS, rows, [1, 2, 4]));
  });
  const content = [
    html`<p>${what} A value counts as better or worse only if its sample ranges do not overlap.
If the rivals have changed too, the cause is probably the machine.</p>`,
    doubts.map((doubt) => callout('warning', doubt)),
    folded('All values', cards),
  ];
  return { id: 'changes-since', title: 'What has changed?', content };
}

function systemsSection(result: Result): Section {
  const rows = systemsIn(result).map((system) => [
    nameOf(system),
    system.version,
    system.setup,
    system.acknowledged,
  ]);
  const content = folded(
    'Versions and settings',
    card('Systems', table(['', 'Version', 'Setup', 'An acknowledged write is'], rows)),
  );
  return { id: 'systems-and-setups', title: 'How was each system set up?', content };
}

/** Returns the questions with their verdicts, sorted into wins, losses and the rest. */
function verdictLists(result: Result): Content {
  const lists = answersByOutcome(result).map(([heading, answers]) => {
    const items = answers.map(
      (answer) => html`<li><a href="#${answer.id}">${answer.title}</a> ${verdictOn(answer)}</li>`,
    );
    return html`<h3>${heading}</h3><ul class="verdicts">${items}</ul>`;
  });
  const rule = html`<p class="note">A case is one group of bars in a plot. It counts as better or worse only if the sample
ranges do not overlap and the medians differ by at least ${LEVEL}×. The best rival may offer weaker guarantees than holdfast.
Only the first holdfast configuration in each group counts, usually the in-memory one. See the plots for those with <code>dir</code>.</p>`;
  return lists.length > 0 && [rule, lists];
}

/** Returns the HTML of a result, with its changes since `before` if there is an earlier result. */
export function documentOf(result: Result, before?: Result): string {
  const failed = result.answers.filter(({ failures }) => failures.length > 0);
  const introduction = [
    conclusionOf(result).map((paragraph) => html`<p>${paragraph}</p>`),
    warningsOf(result).map((warning) => callout('warning', warning)),
    failed.length > 0 &&
      callout(
        'bad',
        html`Measurements failed in:${failed.map(({ id }) => html` <a href="#${id}">${id}</a>`)}`,
      ),
    overview(result),
    verdictLists(result),
    html`<h3>How it was measured</h3><p>holdfast and its rivals were measured in one run. All servers and clients shared one machine, so there is no
network latency, and they competed for its ${result.machine.cores} cores. A bar or dot is the median of its samples, and
its whisker runs from the minimum to the maximum. All samples are in <a href="result.json">result.json</a>.</p>`,
    facts(circumstancesOf(result)),
  ];
  return page('holdfast benchmarks', introduction, [
    ...result.answers.map(answerSection),
    ...(before === undefined ? [] : [changesSection(before, result)]),
    systemsSection(result),
  ]);
}
