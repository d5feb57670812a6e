/** A plot of values over time, with a legend that shows the newest values, or those under the pointer. */
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import UPlot from 'uplot';
import { useTheme } from '../state/theme.ts';
import { Card, Dot, type Tone } from './controls.tsx';
import { clock, compact } from './format.ts';

export interface Line {
  readonly label: string;
  readonly tone: Tone;
  /** One value for each time. `null` leaves a gap. */
  readonly values: readonly (number | null)[];
}

/** What a caller draws over the lines. The plot leaves room for it above them. */
export interface Overlay {
  /** What screen readers say instead. */
  readonly labels: readonly string[];
  draw(plot: UPlot): void;
}

interface PlotProps {
  title: string;
  /** Unix times in milliseconds, ascending. */
  times: readonly number[];
  lines: readonly Line[];
  format(value: number): string;
  /** The period that is shown, up to the newest time. */
  spanMs: number;
  overlay?: Overlay;
  /** Whether the values are whole numbers. The axis then has no fractions, and abbreviates large numbers. */
  isCount?: boolean;
}

export const FONT_PX = 11;
const TIME_STEPS_MS = [5, 10, 15, 30, 60, 120, 300].map((seconds) => seconds * 1_000);

function tickOf(value: number, { format, isCount }: PlotProps): string {
  if (!isCount) return format(value);
  return Number.isInteger(value) ? compact(value) : '';
}

/** Returns the colour that a CSS variable has in the current theme, because a canvas cannot use variables. */
export function colourOf(host: HTMLElement, variable: string): string {
  host.style.color = `var(--${variable})`;
  return getComputedStyle(host).color;
}

/** Returns the values between two gaps, which no line reaches. The latencies of a quiet store are mostly such values. */
function lonePoints({ data }: UPlot, series: number): number[] {
  const isGap = (at: number) => (data[series]?.[at] ?? null) === null;
  return Array.from(data[0].keys()).filter((at) => !isGap(at) && isGap(at - 1) && isGap(at + 1));
}

/** `props` returns the newest properties, because the plot outlives the call of the component that has created it. */
function createPlot(
  host: HTMLElement,
  props: () => PlotProps,
  onPoint: (at: number | undefined) => void,
): UPlot {
  const family = getComputedStyle(host).fontFamily;
  const muted = colourOf(host, 'muted');
  const axis = { stroke: muted, font: `${FONT_PX}px ${family}`, ticks: { show: false } };
  const series = props().lines.map(({ tone }, i): UPlot.Series => {
    const stroke = colourOf(host, tone === 'plain' ? 'muted' : tone);
    const fill = stroke.replace(')', ', 0.08)');
    return {
      stroke,
      width: 1.5,
      points: { show: false, size: 4, fill: stroke, filter: lonePoints },
      ...(i === 0 && { fill }),
    };
  });
  const options: UPlot.Options = {
    width: host.clientWidth,
    height: host.clientHeight,
    ms: 1,
    padding: [10, 26, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false }, points: { size: 6 } },
    scales: {
      x: { range: (_plot, _min, max) => [max - props().spanMs, max] },
      y: { range: (_plot, _min, max) => [0, max > 0 ? max * (props().overlay ? 1.35 : 1.1) : 1] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 80,
        incrs: TIME_STEPS_MS,
        grid: { show: false },
        values: (_plot, ticks) => ticks.map(clock),
      },
      {
        ...axis,
        size: 58,
        space: 24,
        grid: { stroke: colourOf(host, 'line'), width: 1 },
        values: (_plot, ticks) => ticks.map((tick) => tickOf(tick, props())),
      },
    ],
    series: [{}, ...series],
    hooks: {
      setCursor: [({ cursor }) => onPoint(cursor.idx ?? undefined)],
      draw: [(plot) => props().overlay?.draw(plot)],
    },
  };
  return new UPlot(options, dataOf(props()), host);
}

function dataOf({ times, lines }: PlotProps): UPlot.AlignedData {
  return [[...times], ...lines.map(({ values }) => [...values])];
}

export function Plot(props: PlotProps) {
  const { title, times, lines, format, overlay } = props;
  const host = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(null);
  const newest = useRef(props);
  newest.current = props;
  const [pointed, setPointed] = useState<number>();
  const theme = useTheme();

  useLayoutEffect(() => {
    const element = host.current;
    if (element === null) return;
    const created = createPlot(element, () => newest.current, setPointed);
    plot.current = created;
    const sizes = new ResizeObserver(() =>
      created.setSize({ width: element.clientWidth, height: element.clientHeight }),
    );
    sizes.observe(element);
    return () => {
      sizes.disconnect();
      created.destroy();
    };
  }, [theme, lines.length]);
  useEffect(() => plot.current?.setData(dataOf(props)), [props]);

  const at = pointed ?? times.length - 1;
  const legend = (
    <ul class="legend">
      {pointed !== undefined && <li>{clock(times[at] ?? 0)}</li>}
      {lines.map(({ label, tone, values }) => {
        const value = values[at] ?? null;
        return (
          <li key={label} class="row">
            <Dot tone={tone} />
            {label} <b>{value === null ? '–' : format(value)}</b>
          </li>
        );
      })}
    </ul>
  );
  return (
    <Card title={title} aside={legend}>
      <div
        ref={host}
        class="plot"
        role="img"
        aria-label={[`Plot: ${title}`, ...(overlay?.labels ?? [])].join('; ')}
      />
    </Card>
  );
}
