import type { ReplicatedLog } from '../../src/cluster/shard/replicated-log.ts';
import { StateMachine } from '../../src/cluster/shard/state-machine.ts';
import { encodeMessage } from '../../src/net/codec/message-codec.ts';
import { Log } from '../../src/raft/log.ts';
import type { Raft } from '../../src/raft/raft.ts';
import { Rules } from '../../src/raft/rules.ts';
import type { Milliseconds } from '../../src/raft/types.ts';
import { type FullMessage, packMessage, unpackMessage } from '../support/log-messages.ts';
import type { Flavour } from './flavours.ts';
import { Process } from './process.ts';
import type { Scenario } from './stage.ts';
import type { Swarm } from './swarm.ts';

/** A defect that is built in on purpose. The simulator must find it. */
export interface Defect {
  /** The rule, and what is done instead. */
  readonly text: string;
  /** Matches the violation by which it has to be found. A defect that crashes in its own code proves nothing about the checkers. */
  readonly symptom: RegExp;
  /** Decisions of the Raft core. */
  readonly rules?: Rules;
  /** Changes code for all peers. Returns a function that restores it. */
  readonly install?: () => () => void;
  /** Takes the place of the random faults, if these find the defect too rarely. */
  readonly scenario?: Scenario;
  /** The kind of schedule that finds it most often. Default: `randomFaults`. */
  readonly flavour?: Flavour;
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

/** Returns a function that undoes several replacements. */
export function together(...restores: readonly (() => void)[]): () => void {
  return () => {
    for (const restore of restores) restore();
  };
}

/** Runs a method or getter of `target` with a defect that is not installed at other times. */
export function during<T extends object>(target: T, name: keyof T, install: () => () => void): () => void {
  const original = Object.getOwnPropertyDescriptor(target, name) ?? {};
  const kind = original.get === undefined ? 'value' : 'get';
  function broken(this: T, ...args: unknown[]) {
    const restore = install();
    try {
      return original[kind].apply(this, args);
    } finally {
      restore();
    }
  }
  Object.defineProperty(target, name, { ...original, [kind]: broken });
  return () => void Object.defineProperty(target, name, original);
}

/** Changes each message as it arrives. `Raft.step` would miss the ones that the native log takes. */
export function receives(change: (message: FullMessage, raft: Raft, now: Milliseconds) => FullMessage) {
  return () =>
    replace(Process.prototype, 'message', (original) => {
      return function (this: Process, shard, message, frame) {
        const raft = this.worker.driver(shard)?.raft;
        const changed = raft ? packMessage(change(unpackMessage(message), raft, this.now)) : message;
        original.call(this, shard, changed, frame && encodeMessage(shard, changed));
      };
    });
}

/** Passes the log of each shard that opens to `change`, which can replace its methods and those of its native part. */
export function eachLog(change: (log: ReplicatedLog) => void): () => () => void {
  return () =>
    replace(StateMachine.prototype, 'follow', (original) => {
      return function (this: StateMachine, log) {
        change(log);
        original.call(this, log);
      };
    });
}

/** The native log never learns of this `Condition`. `onSet` is told instead. */
export function withoutCondition(hidden: number, onSet = (_log: Log, _holds: boolean) => {}) {
  return () =>
    replace(Log.prototype, 'set', (original) => {
      return function (this: Log, condition, holds) {
        if (condition === hidden) onSet(this, holds);
        else original.call(this, condition, holds);
      };
    });
}
