/** The icons, as strokes on a grid of 16 by 16. */

const CIRCLE = 'M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 0 0 0-12.5';
const ring = (x: number, y: number, r: number) =>
  `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;

const PATHS = {
  key: `${ring(5, 11, 2.75)}M7 9l6.5-6.5M11.5 4.5l2 2`,
  cluster: `${ring(8, 3.75, 2)}${ring(3.5, 12, 2)}${ring(12.5, 12, 2)}M7 5.5l-2.5 4.7M9 5.5l2.5 4.7M5.5 12h5`,
  activity: 'M1.5 8h2.7l2-5.2 3.6 10.4 2-5.2h2.7',
  terminal: 'M2.5 4l4 4-4 4M8.5 12.5h5',
  play: 'M4.5 2.8v10.4l8.5-5.2z',
  pause: 'M5.5 3v10M10.5 3v10',
  search: `${ring(7, 7, 4.5)}M10.5 10.5l3.3 3.3`,
  refresh: 'M13.4 8.8a5.5 5.5 0 1 1-1.2-4.4l1.3 1.4M13.5 2.5v3.3h-3.3',
  plus: 'M8 3v10M3 8h10',
  edit: 'M2.5 13.5l.7-3.2 7.8-7.8 2.5 2.5-7.8 7.8zM9.5 4l2.5 2.5',
  trash: 'M2.5 4.3h11M6 4.3v-2h4v2M3.8 4.3l.7 9.4h7l.7-9.4',
  copy: 'M5.5 5.5h8v8h-8zM2.5 10.5v-8h8',
  clock: `${CIRCLE}M8 4.8v3.4l2.2 1.3`,
  right: 'M6.3 4.5l3.5 3.5-3.5 3.5',
  left: 'M9.7 4.5l-3.5 3.5 3.5 3.5',
  first: 'M11.5 4.5l-3.5 3.5 3.5 3.5M4.8 4.5v7',
  last: 'M4.5 4.5l3.5 3.5-3.5 3.5M11.2 4.5v7',
  down: 'M4.5 6.3l3.5 3.5 3.5-3.5',
  check: 'M3.3 8.5l3 3 6.4-7',
  cross: 'M4 4l8 8M12 4l-8 8',
  alert: 'M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.1',
  info: `${CIRCLE}M8 7.5v3.5M8 5.2v.1`,
  lock: 'M3.5 7h9v6.5h-9zM5.5 7v-2a2.5 2.5 0 0 1 5 0v2',
  theme: `${CIRCLE}M8 2v12M8 5l3-2M8 8.5l5.3-3.5M8 12l6-4`,
  keyboard: 'M1.5 4h13v8.5h-13zM4.5 6.8h.1M8 6.8h.1M11.5 6.8h.1M5 9.8h6',
  message: 'M2 3h12v8h-6.5l-3 2.7v-2.7h-2.5z',
  book: 'M8 4c-1.5-1.2-3.5-1.4-6-1.2v9.5c2.5-.2 4.5 0 6 1.2c1.5-1.2 3.5-1.4 6-1.2v-9.5c-2.5-.2-4.5 0-6 1.2v9.5',
} as const;

export type IconName = keyof typeof PATHS;

/** An icon beside a text or inside a labelled button. Screen readers skip it. */
export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
