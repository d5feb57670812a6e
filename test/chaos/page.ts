/** The report of a run: one HTML page with the verdict, the faults and the latencies. */
import { arch, availableParallelism, release, type } from 'node:os';
import * as Plot from '@observablehq/plot';
import { formatNumber } from '../../bench/report/format.ts';
import {
  type Content,
  callout,
  card,
  facts,
  html,
  page,
  type Section,
  table,
} from '../../bench/report/page.ts';
import { type Drawing, FAULT_COLOUR, grid, heading, inline, plot } from '../../bench/report/plot.ts';
import type { Verdict } from './judge.ts';
import type { RoundOptions } from './run.ts';
import { commandOf, digestOf, findingsOf, SLICE_MS, type Summary, type WayTotals } from './summary.ts';

/** The file beside the page with the calls of the keys that did not pass. */
export const REJECTED_FILE = 'rejected.jsonl';

/** All rounds of a run. */
export interface Run {
  readonly target: RoundOptions['target'];
  readonly verdict: Verdict;
  readonly interrupted: boolean;
  /** Whether networks, disks and clocks could be disturbed. */
  readonly hasMachines: boolean;
  readonly rounds: readonly Summary[];
  readonly totals: ReadonlyMap<string, WayTotals>;
}

const TONES = { passed: 'good', failed: 'bad', undecided: 'warning' } as const;
const MEANINGS = {
  passed: 'Both checkers found that a single copy of the data could have produced every reply.',
  failed: 'At least one promise was broken. The last round lists what was found.',
  undecided:
    'This is no pass: the last round has tested too little, or porcupine-rs ran out of time for a key.',
};
const COLOURS = { read: '#3e8fe0', write: '#d99a14' };
const LEGEND = `Red: faults, which last until the machine runs again. Blue: reads. Yellow: writes. A dot is the median of the
calls that began within ${SLICE_MS} ms, and its line ends at the longest one. A cross marks calls that failed or had no reply.
A client without a connection makes no calls.`;
const MARGINS = { marginLeft: 100, marginRight: 10 };

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

function introductionOf({ target, verdict, interrupted, hasMachines, rounds }: Run): Content {
  const total = (of: (round: Summary) => number) => formatNumber(sum(rounds.map(of)));
  return [
    callout(TONES[verdict], html`<strong>Verdict: ${verdict}.</strong> ${MEANINGS[verdict]}`),
    interrupted && callout('warning', 'The run was interrupted. The verdict covers the calls until then.'),
    !hasMachines &&
      callout('warning', 'This machine has no network namespaces, so only processes had faults.'),
    facts({
      Faults: total((round) => round.faults.length),
      'Acknowledged writes': total((round) => round.replies.write),
      'Reads with a reply': total((round) => round.replies.read),
      'Reads that overlapped a slow write': total((round) => round.readsBehindSlowWrites),
      ...(target === 'holdfast' && {
        'Calls that read under a read lease': total((round) => round.leaseReads ?? 0),
        'Calls that read through a commit page': total((round) => round.pageReads ?? 0),
      }),
      ...(rounds[0]?.moves !== undefined && { 'Completed moves': total((round) => round.moves ?? 0) }),
      'Keys, each checked separately': total((round) => round.judgement.keys),
      Machine: `${type()} ${release()}, ${arch()}, ${availableParallelism()} processors`,
      'Node.js, date': `${process.version}, ${new Date().toISOString().slice(0, 10)}`,
    }),
    html`<p>Callers on each machine append unique ids to keys and read them, while the machines suffer faults.
Two independent checkers then examine each reply: porcupine-rs, which searches for a valid order of all calls, and
our own checker, which names lost writes and stale reads. A call with two keys counts twice.</p>`,
  ];
}

function overviewOf({ rounds }: Run): Content {
  const rows = rounds.map(({ options, judgement, faults, elections, healMs }, at) => {
    const { own, porcupine } = findingsOf(judgement);
    const verdict = html`<strong class="${TONES[judgement.verdict]}">${judgement.verdict}</strong>`;
    const numbers = [options.seed, faults.length, elections ?? '–', healMs ?? '–'];
    return [html`<a href="#round-${at + 1}">${at + 1}</a>`, verdict, porcupine, own, ...numbers];
  });
  const head = [
    'round',
    'verdict',
    'porcupine-rs',
    'own checker',
    'seed',
    'faults',
    'elections',
    'recovery (ms)',
  ];
  const note = 'The recovery lasts from the end of the last fault until the system serves calls again.';
  return card('Rounds', table(head, rows, [4, 5, 6, 7]), note);
}

function latenciesOf({ totals }: Run): Content {
  const rows = [...totals]
    .sort(([wayA, a], [wayB, b]) => a.kind.localeCompare(b.kind) || wayA.localeCompare(wayB))
    .map(([way, { kind, microseconds, refused, unknown }]) => {
      const ms = (percent: number) =>
        microseconds.count > 0 ? microseconds.percentile(percent) / 1_000 : NaN;
      return [
        kind,
        way,
        ...[microseconds.count, refused, unknown, ms(50), ms(99), ms(100)].map(formatNumber),
      ];
    });
  const head = ['kind', 'call', 'replies', 'failed', 'unknown', 'median (ms)', '99 % (ms)', 'longest (ms)'];
  const note = `The times include all faults, also the pauses of the caller's own process, so they are no benchmark.
A write with an unknown outcome has timed out, or its process was killed. It may take effect once, or never.`;
  return card('Calls of all rounds', table(head, rows, [2, 3, 4, 5, 6, 7]), note);
}

function faultsPlot({ faults }: Summary, peer: string, domain: readonly number[]): Drawing {
  const own = faults.filter((fault) => fault.peer === peer);
  const kinds = [...new Set(own.map(({ kind }) => kind))].sort();
  if (kinds.length === 0) return { width: 0, height: 0, content: '' };
  // A transfer takes milliseconds, and would be invisible.
  const x2 = ({ from, to }: (typeof own)[number]) => Math.max(to, from + (domain[1] ?? 0) / 300);
  return plot({
    ...MARGINS,
    height: 15 * kinds.length,
    marginTop: 0,
    marginBottom: 0,
    x: { domain, axis: null },
    y: { domain: kinds, label: null, tickSize: 0, padding: 0.3, grid: true },
    marks: [Plot.barX(own, { x1: 'from', x2, y: 'kind', fill: FAULT_COLOUR, rx: 2 })],
  });
}

function latencyPlot({ faults, slices }: Summary, peer: string, domain: readonly number[]): Drawing {
  const own = slices.filter((slice) => slice.peer === peer);
  const disturbed = faults.filter((fault) => fault.peer === peer);
  const failed = own.filter((slice) => slice.failed > 0);
  // Reads and writes of a slice stand side by side.
  const x = ({ seconds, kind }: (typeof own)[number]) =>
    seconds + (SLICE_MS / 1_000) * (kind === 'read' ? 0.25 : 0.75);
  return plot({
    ...MARGINS,
    height: 160,
    marginTop: 10,
    marginBottom: 34,
    x: { domain, label: null, tickFormat: (seconds) => `${seconds} s` },
    y: { type: 'log', domain: [0.01, 20_000], clamp: true, label: null },
    color: { domain: Object.keys(COLOURS), range: Object.values(COLOURS) },
    marks: [
      Plot.gridY([0.01, 1, 100, 10_000]),
      Plot.axisY([0.01, 1, 100, 10_000], {
        tickFormat: (ms) => (ms < 1_000 ? `${ms} ms` : `${ms / 1_000} s`),
      }),
      Plot.rect(disturbed, { x1: 'from', x2: 'to', fill: FAULT_COLOUR, fillOpacity: 0.12 }),
      Plot.ruleX(own, { x, y1: 'medianMs', y2: 'longestMs', stroke: 'kind', strokeOpacity: 0.45 }),
      Plot.dot(own, { x, y: 'medianMs', fill: 'kind', r: 1.6 }),
      Plot.dot(failed, { x, frameAnchor: 'top', symbol: 'times', stroke: FAULT_COLOUR, r: 3 }),
    ],
  });
}

function roundSection(round: Summary, at: number): Section {
  const { judgement, faults, slices, problems, gaps } = round;
  const end = Math.max(
    1,
    ...faults.map(({ to }) => to),
    ...slices.map(({ seconds }) => seconds + SLICE_MS / 1_000),
  );
  const timeline = grid(
    round.names.flatMap((peer) => [
      heading(`Machine ${peer}`),
      faultsPlot(round, peer, [0, end]),
      latencyPlot(round, peer, [0, end]),
    ]),
  );
  const found = [...problems, ...digestOf(judgement, 3).first];
  const hasFile = judgement.violations.length + judgement.illegal.length + judgement.undecided.length > 0;
  const content = [
    html`<p>${round.setup}<br>Errors of calls: ${round.errors}<br><code>${commandOf(round)}</code></p>`,
    found.length > 0 && callout('bad', html`<ul>${found.map((text) => html`<li>${text}</li>`)}</ul>`),
    gaps.length > 0 && callout('warning', `Too little was tested: ${gaps.join('; ')}.`),
    hasFile &&
      html`<p><a href="${REJECTED_FILE}">${REJECTED_FILE}</a> contains all calls of the keys that did not pass.</p>`,
    !round.isComplete &&
      callout(
        'warning',
        'The final values were not read, so a lost write shows only if a later call has missed it.',
      ),
    card('Faults and latencies', inline(timeline, 'Faults and latencies over time'), LEGEND),
  ];
  return { id: `round-${at + 1}`, title: `Round ${at + 1}: ${judgement.verdict}`, content };
}

/** Returns the HTML document. */
export function renderPage(run: Run): string {
  const system = run.target === 'sentinel' ? 'Redis with Sentinel' : 'holdfast';
  return page(`Torture test of ${system}`, introductionOf(run), [
    { id: 'results', title: 'Results', content: [overviewOf(run), latenciesOf(run)] },
    ...run.rounds.map(roundSection),
  ]);
}
