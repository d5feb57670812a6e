/** Draws actions and failovers on the demo's plot. */
import UPlot from 'uplot';
import { colourOf, FONT_PX, type Overlay } from '../../../src/console/page/parts/plot.tsx';

/** An event that the plot marks with a vertical line. */
export interface Mark {
  readonly atMs: number;
  readonly label: string;
  /** The duration of the outage that this event started. The plot shades it and highlights the label. */
  readonly lengthMs?: number | undefined;
}

function drawMarks({ root, ctx, bbox, valToPos }: UPlot, marks: readonly Mark[]): void {
  const colours = { plain: colourOf(root, 'muted'), outage: colourOf(root, 'bad') };
  // Take the font from the body, because uPlot sets a different one on its own element.
  const font = getComputedStyle(document.body).fontFamily;
  const ratio = UPlot.pxRatio;
  ctx.save();
  ctx.lineWidth = ratio;
  ctx.textBaseline = 'top';
  ctx.setLineDash([3 * ratio, 3 * ratio]);
  for (const [i, { atMs, label, lengthMs }] of marks.entries()) {
    const x = Math.round(valToPos(atMs, 'x', true));
    if (x < bbox.left || x > bbox.left + bbox.width) continue;
    const colour = lengthMs === undefined ? colours.plain : colours.outage;
    ctx.fillStyle = colour.replace(')', ', 0.15)');
    if (lengthMs) ctx.fillRect(x, bbox.top, valToPos(atMs + lengthMs, 'x', true) - x, bbox.height);
    ctx.strokeStyle = colour;
    ctx.fillStyle = colour;
    ctx.font = `${lengthMs === undefined ? 400 : 600} ${FONT_PX * ratio}px ${font}`;
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
    // Stagger labels across both sides and three rows, so that nearby events don't overlap.
    const { width } = ctx.measureText(label);
    const isAfter = (i % 2 === 1 || x - width < bbox.left) && x + width < bbox.left + bbox.width;
    ctx.textAlign = isAfter ? 'left' : 'right';
    ctx.fillText(label, x + (isAfter ? 5 : -5) * ratio, bbox.top + (i % 3) * (FONT_PX + 2) * ratio);
  }
  ctx.restore();
}

/** Returns the overlay that shows `marks` in a plot. */
export function overlayOf(marks: readonly Mark[]): Overlay {
  return { labels: marks.map(({ label }) => label), draw: (plot) => drawMarks(plot, marks) };
}
