import { Rules } from '../../src/raft/rules.js';
import type { Flavour, Swarm } from './swarm.js';

/** A defect that is built in on purpose. The simulator must find it. */
export interface Defect {
  /** The rule, and what is done instead. */
  readonly text: string;
  /** Decisions of the Raft core. */
  readonly rules?: Rules;
  /** Changes code for all peers. Returns a function that restores it. */
  readonly install?: () => () => void;
  /**
   * A schedule that finds it. `npm run sim -- --break` prints a new one after a change of the protocol. Missing if most
   * schedules find it. Prefer that, because each change of the timing makes a stored seed worthless.
   */
  readonly seed?: number;
  /** The kind of schedule that finds it most often. */
  readonly flavour?: Flavour;
  /** With `seed`: whether all schedules have the flavour, as with `--flavour`. Otherwise a fifth are of any kind. */
  readonly isUnmixed?: boolean;
  /** Narrows the flavour down to the schedules that find it soon. */
  readonly swarm?: Partial<Swarm>;
}

/** Replaces a method of a class. Returns a function that restores it. */
export function replace<T extends object, K extends keyof T>(
  target: T,
  name: K,
  make: (original: T[K]) => T[K],
) {
  const original = target[name];
  target[name] = make(original);
  return () => {
    target[name] = original;
  };
}

/** Changes the result of a getter of a class. Returns a function that restores it. */
export function replaceGetter<T extends object, K extends keyof T>(
  target: T,
  name: K,
  change: (value: T[K], self: T) => T[K],
) {
  const original = Object.getOwnPropertyDescriptor(target, name) ?? {};
  const get = function (this: T) {
    return change(original.get?.call(this), this);
  };
  Object.defineProperty(target, name, { ...original, get });
  return () => void Object.defineProperty(target, name, original);
}

/** Returns the rules of the Raft core with other versions of some decisions. */
export const rules = (methods: Partial<Rules>): Rules => Object.assign(new Rules(), methods);
