import { check } from './violation.ts';

/** An `RPUSH` of one unique element. */
export interface Push {
  readonly element: string;
  readonly start: number;
  /** When its outcome was known; infinite if it never was. */
  end: number;
  /** `executed`, with the length of the list after it; `refused`: the caller was told that it takes no effect. */
  outcome: 'unknown' | 'executed' | 'refused';
  length: number;
}

/** An `LLEN`. */
export interface Read {
  readonly start: number;
  readonly end: number;
  readonly length: number;
}

/** Everything that clients did with one key. Elements are only added, so a length names a state. */
export class ListHistory {
  readonly #name: string;
  /** The number of elements that must remain. It is finite after a recovery has ended the generation of this list. */
  readonly #kept: () => number;
  readonly pushes: Push[] = [];
  reads: Read[] = [];
  /** Acknowledged lengths, with the time of the acknowledgement. Both ascend. */
  #acknowledged: { readonly at: number; readonly length: number }[] = [];

  constructor(name: string, kept = () => Number.POSITIVE_INFINITY) {
    this.#kept = kept;
    this.#name = name;
  }

  begin(element: string, now: number): Push {
    const push: Push = {
      element,
      start: now,
      end: Number.POSITIVE_INFINITY,
      outcome: 'unknown',
      length: 0,
    };
    this.pushes.push(push);
    return push;
  }

  executed(push: Push, length: number, now: number): void {
    Object.assign(push, { end: now, outcome: 'executed', length });
    if (length > this.acknowledgedBefore(now)) this.#acknowledged.push({ at: now, length });
  }

  /** L6: a roll call has given up the elements after `length`. The calls that have seen one of them no longer count. */
  truncate(length: number): void {
    for (const push of this.pushes)
      if (push.length > length)
        Object.assign(push, { end: Number.POSITIVE_INFINITY, outcome: 'unknown', length: 0 });
    this.reads = this.reads.filter((read) => read.length <= length);
    this.#acknowledged = this.#acknowledged.map(({ at, length: own }) => ({
      at,
      length: Math.min(own, length),
    }));
  }

  /** The length that any linearizable read has to return that begins now or later. */
  acknowledgedBefore(time: number): number {
    return this.#acknowledged.findLast(({ at }) => at <= time)?.length ?? 0;
  }

  /** A read of what was acknowledged before `since` is never shorter. */
  read(kind: string, since: number, now: number, length: number): void {
    const needed = Math.min(this.acknowledgedBefore(since), this.#kept());
    check(
      length >= needed,
      `fresh ${kind} read`,
      () => `${this.#name} has ${length} elements, ${needed} were acknowledged`,
    );
    if (kind !== 'local') this.reads.push({ start: since, end: now, length });
  }

  /** Whether all calls can be explained by the elements that the list has in the end. */
  check(elements: readonly string[]): void {
    const pushes = new Map(this.pushes.map((push) => [push.element, push]));
    const fail = (holds: boolean, rule: string, text: string) =>
      check(holds, rule, () => `${this.#name}: ${text}`);
    fail(new Set(elements).size === elements.length, 'exactly once', 'an element was pushed twice');
    for (const { element, outcome, length } of this.pushes) {
      const isThere = elements.includes(element);
      if (outcome === 'refused') fail(!isThere, 'refused write', `${element} took effect`);
      if (outcome === 'executed' && length <= this.#kept())
        fail(elements[length - 1] === element, 'lost write', `${element} is not number ${length}`);
    }
    const ordered = elements.map((element) => {
      const push = pushes.get(element);
      check(push !== undefined, 'known element', () => `${this.#name}: nobody pushed ${element}`);
      return push;
    });
    fail(inOrder(this.pushes, elements), 'order of a process', 'a write overtook an earlier one');
    if (Number.isFinite(this.#kept())) return;
    fail(linearizable(ordered, this.reads), 'linearizability', 'no order explains all calls');
  }
}

/** Whether the elements of each process are in the order of its calls. Elements start with `peer.run.`. */
function inOrder(pushes: readonly Push[], elements: readonly string[]): boolean {
  const orders = new Map(pushes.map(({ element }, order) => [element, order]));
  const newest = new Map<string, number>();
  return elements.every((element) => {
    const process = element.split('.', 2).join('.');
    const order = orders.get(element) ?? 0;
    const isLater = order > (newest.get(process) ?? -1);
    newest.set(process, order);
    return isLater;
  });
}

/**
 * Returns whether each call can have taken effect between its start and its end. `pushes` are in the order of
 * the list. A read of length n lies between push n and push n + 1. So it is sufficient to choose the earliest
 * time of each call.
 */
export function linearizable(pushes: readonly Push[], reads: readonly Read[]): boolean {
  const readsOf = new Map<number, Read[]>();
  for (const read of reads) {
    const same = readsOf.get(read.length);
    if (same === undefined) readsOf.set(read.length, [read]);
    else same.push(read);
  }
  let earliest = Number.NEGATIVE_INFINITY;
  for (let length = 0; length <= pushes.length; length++) {
    const push = pushes[length - 1];
    if (push !== undefined) {
      earliest = Math.max(earliest, push.start);
      if (earliest > push.end) return false;
    }
    const same = readsOf.get(length) ?? [];
    if (same.some(({ end }) => earliest > end)) return false;
    earliest = Math.max(earliest, ...same.map(({ start }) => start));
    readsOf.delete(length);
  }
  return readsOf.size === 0;
}
