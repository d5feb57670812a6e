/** Bar charts, curves and timelines. Each lists its systems and how durable their acknowledged writes are. */
import * as Plot from '@observablehq/plot';
import type { Bar, Bars, Curve, Curves, Lane, Point, Quantity, System, Timeline } from '../harness/result.ts';
import { median, worstOf } from '../harness/statistics.ts';
import { byGroup, describeQuantity, formatNumber, formatTick, nameWithUnit } from './format.ts';
import { html } from './page.ts';
import { colourOf, type Drawing, FAULT_COLOUR, grid, heading, MUTED, plot, WIDTH, widthOf } from './plot.ts';

const ROW_HEIGHT = 23;
const AXIS_HEIGHT = 26;
const ACKNOWLEDGED = 'An acknowledged write is';
/** Bars are easier to read than dots, so use a log axis only if the values span more than this ratio. */
const LINEAR_RATIO = 40;
/** Distinguishes the curves of systems with the same colour. */
const DASHES = ['none', '7 4', '2 3', '10 3 2 3'];
/** The ticks in each decade of a logarithmic axis, if its ends differ by more than `ratio`. */
const LOG_STEPS = [
  { ratio: 300, steps: [1] },
  { ratio: 30, steps: [1, 3] },
  { ratio: 5, steps: [1, 2, 5] },
  { ratio: 0, steps: [1, 1.5, 2, 3, 5, 7] },
];

/** Returns a scale for `values`. A logarithmic scale has no place for 0, so such values make it linear. */
function scaleOf(quantity: Quantity, values: readonly number[], ticks: number): Plot.ScaleOptions {
  const low = values.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
  const high = values.reduce((a, b) => Math.max(a, b), 0);
  const axis = { label: null, grid: true, tickSize: 0, tickFormat: formatTick };
  if (quantity.log !== true || !(low > 0 && high > 0))
    return { ...axis, ticks, domain: [Math.min(0, low), high || 1] };
  const domain = [low / 1.25, high * 1.25] as const;
  const steps = LOG_STEPS.find(({ ratio }) => high / low > ratio)?.steps ?? [1];
  const marks: number[] = [];
  for (let power = Math.floor(Math.log10(domain[0])); 10 ** power <= domain[1]; power++)
    marks.push(...steps.map((step) => step * 10 ** power));
  return { ...axis, type: 'log', domain, ticks: marks.filter((at) => at >= domain[0] && at <= domain[1]) };
}

/** Returns a bar chart's rows from top to bottom: each group's heading, followed by its bars. */
function linesOf({ rows, quantity, worst }: Bars) {
  const headings: { y: number; text: string }[] = [];
  let y = 0;
  const place = ({ system, samples }: Bar) => {
    const middle = median(samples);
    // A long unit would take space from the bars. The heading has it, too.
    const unit = quantity.unit.length <= 2 ? ` ${quantity.unit}`.trimEnd() : '';
    const suffix = worst === true ? `, worst ${formatNumber(worstOf(samples, quantity))}` : '';
    const label = `${formatNumber(middle)}${unit}${suffix}`;
    return { y: y++, system, middle, low: Math.min(...samples), high: Math.max(...samples), label };
  };
  const bars = [...byGroup(rows)].flatMap(([text, members]) => {
    if (y > 0) y += 0.4;
    if (text !== '') headings.push({ y: y++, text });
    return members.map(place);
  });
  return { headings, bars, count: y };
}

function drawBars(figure: Bars): Drawing {
  const { headings, bars, count } = linesOf(figure);
  const marginLeft = widthOf(bars.map(({ system }) => system.name)) + 18;
  const labelWidth = widthOf(bars.map(({ label }) => label)) + 28;
  const marginRight = labelWidth + widthOf([ACKNOWLEDGED, ...bars.map(({ system }) => system.acknowledged)]);
  const ends = bars.flatMap(({ low, high }) => [low, high]);
  const isWide = Math.max(...ends) > LINEAR_RATIO * Math.min(...ends);
  const x = scaleOf({ ...figure.quantity, log: figure.quantity.log === true && isWide }, ends, 5);
  type Line = (typeof bars)[number];
  const fill = ({ system }: Line) => colourOf(system.name);
  const left = { y: 'y', frameAnchor: 'left', dx: -marginLeft } as const;
  const right = { frameAnchor: 'right', textAnchor: 'start', dx: labelWidth, fillOpacity: MUTED } as const;
  const marks = [
    // The length of a bar means nothing on a logarithmic axis, so a dot replaces it there.
    x.type === 'log'
      ? Plot.dot(bars, { x: 'middle', y: 'y', r: 6, fill })
      : Plot.rect(bars, {
          x1: 0,
          x2: 'middle',
          y1: ({ y }) => y - 0.34,
          y2: ({ y }) => y + 0.34,
          fill,
          rx: 2,
        }),
    Plot.ruleY(bars, { y: 'y', x1: 'low', x2: 'high', strokeWidth: 1.3, strokeOpacity: 0.75 }),
    Plot.text(bars, { x: 'high', y: 'y', text: 'label', textAnchor: 'start', dx: 10, fontWeight: 600 }),
    Plot.text(headings, { ...left, text: 'text', fontWeight: 600, fontSize: 12.5 }),
    Plot.text(bars, { ...left, text: ({ system }: Line) => system.name }),
    Plot.text(bars, { ...right, y: 'y', text: ({ system }: Line) => system.acknowledged }),
    Plot.text([ACKNOWLEDGED], { ...right, frameAnchor: 'top-right', dy: -17, fontWeight: 600 }),
  ];
  const y = { domain: [count - 0.5, -0.5], axis: null };
  const height = Math.ceil(count * ROW_HEIGHT) + AXIS_HEIGHT;
  return grid([
    heading('', `${describeQuantity(figure.quantity)}${x.type === 'log' ? ', log scale' : ''}`),
    plot({ height, marginLeft, marginRight, marginTop: 0, marginBottom: AXIS_HEIGHT, x, y, marks }),
  ]);
}

function systemsOf(rows: readonly Curve[]): System[] {
  return [...new Map(rows.map(({ system }) => [system.name, system])).values()];
}

function dashesOf(name: string, systems: readonly System[]): string {
  const alike = systems.filter((system) => colourOf(system.name) === colourOf(name));
  return DASHES[alike.findIndex((system) => system.name === name) % DASHES.length] ?? 'none';
}

function legendOf(systems: readonly System[]): Drawing {
  const column = 60 + widthOf(systems.map(({ name }) => name));
  const lines = systems.map(({ name, acknowledged }) => ({
    width: WIDTH,
    height: 19,
    content: html`<path d="M0,9h30" stroke="${colourOf(name)}" stroke-width="2.5" stroke-dasharray="${dashesOf(name, systems)}"/><g font-size="12"><text x="40" y="13">${name}</text><text x="${column}" y="13" fill-opacity="${MUTED}">${acknowledged}</text></g>`,
  }));
  const head = html`<text x="${column}" y="17" font-size="12" font-weight="600" fill-opacity="${MUTED}">${ACKNOWLEDGED}</text>`;
  return grid([{ width: WIDTH, height: 23, content: head }, ...lines]);
}

const coordinates = (rows: readonly { points: readonly Point[] }[], axis: 0 | 1): number[] =>
  rows.flatMap(({ points }) => points.map((point) => point[axis])).filter(Number.isFinite);

function drawCurves(figure: Curves): Drawing {
  const systems = systemsOf(figure.rows);
  const groups = [...byGroup(figure.rows)];
  const columns = groups.length % 3 === 0 ? 3 : Math.min(2, groups.length);
  const x = { ...scaleOf(figure.x, coordinates(figure.rows, 0), 5), label: nameWithUnit(figure.x) };
  const y = scaleOf(figure.y, coordinates(figure.rows, 1), 6);
  const panels = groups.map(([group, curves]) => {
    const marks = curves.flatMap(({ system: { name }, points }) => [
      Plot.line(points, { stroke: colourOf(name), strokeWidth: 2, strokeDasharray: dashesOf(name, systems) }),
      Plot.dot(points, { fill: colourOf(name), r: 3 }),
    ]);
    const panel = plot({
      width: WIDTH / columns,
      height: 290,
      marginLeft: 46,
      marginRight: 24,
      marginTop: 10,
      marginBottom: 42,
      x: { ...x, labelAnchor: 'center', labelArrow: 'none' },
      y,
      marks,
    });
    return group === '' ? panel : grid([heading(group), panel]);
  });
  return grid([heading('', describeQuantity(figure.y)), grid(panels, columns), legendOf(systems)]);
}

function drawLane(
  { system, group, points, marks }: Lane,
  width: number,
  x: Plot.ScaleOptions,
  y: Plot.ScaleOptions,
) {
  const colour = colourOf(system.name);
  const bands = marks.filter(({ untilSeconds }) => untilSeconds !== undefined);
  const label = { x: 'atSeconds', text: 'label', frameAnchor: 'top', textAnchor: 'start', dy: -13 } as const;
  const panel = plot({
    width,
    height: 100,
    marginLeft: 46,
    marginRight: 24,
    marginTop: 16,
    marginBottom: AXIS_HEIGHT,
    x: { ...x, grid: false, tickSize: 3, tickFormat: (seconds: number) => `${formatTick(seconds)} s` },
    y,
    marks: [
      Plot.rect(bands, { x1: 'atSeconds', x2: 'untilSeconds', fill: FAULT_COLOUR, fillOpacity: 0.1 }),
      y.type === 'log' ? null : Plot.areaY(points, { x: '0', y: '1', fill: colour, fillOpacity: 0.22 }),
      Plot.line(points, { stroke: colour, strokeWidth: 1.5 }),
      Plot.ruleX(marks, { x: 'atSeconds', strokeDasharray: '3 2' }),
      Plot.text(marks, { ...label, fontSize: 11 }),
    ],
  });
  const name = group === undefined ? system.name : `${system.name}: ${group}`;
  if (width === WIDTH) return grid([heading(name, system.acknowledged), panel]);
  return grid([{ ...heading(name), height: 16 }, heading('', system.acknowledged, 11), panel]);
}

function drawTimeline({ rows: lanes, y: quantity, ceiling = Number.POSITIVE_INFINITY }: Timeline): Drawing {
  const rows = lanes.map((lane) => ({
    ...lane,
    points: lane.points.map(([x, y]): Point => [x, Math.min(y, ceiling)]),
  }));
  const columns = rows.length > 6 ? 2 : 1;
  const x = scaleOf({ name: 'time', unit: 's' }, coordinates(rows, 0), 12 / columns);
  const y = scaleOf(quantity, coordinates(rows, 1), 2);
  const groups = [...byGroup(rows).values()].map((lanes) =>
    lanes.map((lane) => drawLane(lane, WIDTH / columns, x, y)),
  );
  return grid([heading('', describeQuantity(quantity)), ...groups.map((lanes) => grid(lanes, columns))]);
}

/** Draws a figure that has at least one row. */
export function drawFigure(figure: Bars | Curves | Timeline): Drawing {
  if (figure.kind === 'bars') return drawBars(figure);
  return figure.kind === 'curves' ? drawCurves(figure) : drawTimeline(figure);
}
