/** The screen "Activity": what this process has done in the last minutes, and what it does now. */
import { SAMPLES_MAX, type Sample, STATE_EVERY_MS } from '../../protocol.ts';
import { Scroll, type Tone } from '../parts/controls.tsx';
import { compact, latency, size, whole } from '../parts/format.ts';
import { Plot } from '../parts/plot.tsx';
import { live } from '../state/connection.ts';
import { useWatched } from '../state/watched.ts';
import { LiveCommands, PubSub, SlowLog } from './lists.tsx';

/** A young process fills the plots sooner, because they start with this period and grow with the samples. */
const SPAN_MS_MIN = 60_000;

interface Chart {
  readonly title: string;
  /** The title with partial replication, where this process has only a part of the keys. */
  readonly spreadTitle?: string;
  format(value: number): string;
  readonly isCount?: true;
  readonly lines: readonly (readonly [label: string, field: keyof Sample, tone: Tone])[];
}

const CALLS: readonly Chart[] = [
  {
    title: 'Commands per second',
    format: compact,
    lines: [
      ['Reads', 'readsPerSecond', 'accent'],
      ['Writes', 'writesPerSecond', 'good'],
      ['Errors', 'errorsPerSecond', 'bad'],
    ],
  },
  {
    title: 'Latency',
    format: latency,
    lines: [
      ['Median', 'p50Ms', 'accent'],
      ['99th percentile', 'p99Ms', 'warn'],
    ],
  },
];

const LEVELS: readonly Chart[] = [
  {
    title: 'Keys',
    spreadTitle: 'Keys in this process',
    format: whole,
    isCount: true,
    lines: [['Stored', 'keys', 'accent']],
  },
  {
    title: 'Data memory',
    spreadTitle: 'Data in this process',
    format: size,
    lines: [
      ['Used', 'memoryBytes', 'accent'],
      ['Limit', 'maxMemory', 'bad'],
    ],
  },
  { title: 'Process memory', format: size, lines: [['Resident', 'residentBytes', 'accent']] },
  { title: 'Redis clients', format: whole, isCount: true, lines: [['Connected', 'clients', 'accent']] },
];

function Charts({ charts, look }: { charts: readonly Chart[]; look: string }) {
  const samples = useWatched(live)?.samples ?? [];
  const times = samples.map(({ atMs }) => atMs);
  const coveredMs = (times.at(-1) ?? 0) - (times[0] ?? 0);
  const spanMs = Math.min(SAMPLES_MAX * STATE_EVERY_MS, Math.max(SPAN_MS_MIN, coveredMs));
  const newest = samples.at(-1);
  const isPartialMode = useWatched(live)?.cluster.placement !== undefined;
  return (
    <div class={look}>
      {charts.map(({ lines, title, spreadTitle = title, ...chart }) => {
        const shown = lines
          .filter(([, field]) => field !== 'maxMemory' || newest?.maxMemory)
          .map(([label, field, tone]) => ({ label, tone, values: samples.map((sample) => sample[field]) }));
        return (
          <Plot
            key={title}
            title={isPartialMode ? spreadTitle : title}
            {...chart}
            times={times}
            lines={shown}
            spanMs={spanMs}
          />
        );
      })}
    </div>
  );
}

/** Says which parts of the screen cover all processes of a shared directory. */
function Scope() {
  const cluster = useWatched(live)?.cluster;
  const processes = cluster?.peers.find(({ isSelf }) => isSelf)?.processes;
  if (processes === undefined) return null;
  return (
    <p class="muted">
      The charts add up the calls, the clients and the resident memory of all {processes.length} processes.
      The lists below are those of process {cluster?.pid}.
    </p>
  );
}

export function ActivityScreen() {
  return (
    <Scroll label="Activity of this process" look="grow">
      <div class="screen">
        <Scope />
        <Charts charts={CALLS} look="columns" />
        <Charts charts={LEVELS} look="columns four" />
        <div class="columns">
          <SlowLog />
          <LiveCommands />
        </div>
        <PubSub />
      </div>
    </Scroll>
  );
}
