import { checkLimits } from '../native/collection-limits.ts';

/** Limits for the encodings of collections, by name. */
export type BootstrapLimits = Readonly<Record<string, number>>;

/**
 * Returns the first limit of this process (`right`) that differs, or undefined. A limit that an earlier release
 * lacks has its default there. A limit that only a later release has is compared by that release.
 */
export function differingLimit(
  other: BootstrapLimits,
  right: BootstrapLimits,
): { name: string; left: number | undefined; right: number | undefined } | undefined {
  const left: BootstrapLimits = { ...checkLimits(undefined), ...other };
  const name = Object.keys(right).find((name) => left[name] !== right[name]);
  return name === undefined ? undefined : { name, left: left[name], right: right[name] };
}
