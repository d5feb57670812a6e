import type { ClusterView } from '../../protocol.ts';
import type { Tone } from '../parts/controls.tsx';

const STATES: Readonly<Record<Exclude<ClusterView['state'], 'ready'>, { tone: Tone; label: string }>> = {
  opening: { tone: 'warn', label: 'Starting' },
  'no quorum': { tone: 'bad', label: 'No quorum' },
  loading: { tone: 'warn', label: 'Loading' },
  stalled: { tone: 'bad', label: 'Stalled' },
  draining: { tone: 'warn', label: 'Draining' },
  closing: { tone: 'warn', label: 'Closing' },
  faulted: { tone: 'bad', label: 'Faulted' },
};

/** Returns the health of the store in a word. */
export function healthOf({ state, problems }: ClusterView): { tone: Tone; label: string } {
  if (state !== 'ready') return STATES[state];
  if (problems.some(({ severity }) => severity === 'error')) return { tone: 'bad', label: 'Unhealthy' };
  return problems.length > 0 ? { tone: 'warn', label: 'Degraded' } : { tone: 'good', label: 'Healthy' };
}
