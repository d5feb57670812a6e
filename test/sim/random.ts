/** A seeded generator (sfc32): everything random in a schedule comes from one of these. */
export class Random {
  #a: number;
  #b: number;
  #c: number;
  #counter = 1;

  constructor(seed: number) {
    this.#a = seed | 0;
    this.#b = Math.floor(seed / 2 ** 32) | 0;
    this.#c = 0x9e3779b9;
    for (let round = 0; round < 16; round++) this.next();
  }

  /** Uniform in [0, 1). */
  readonly next = (): number => {
    const sum = (this.#a + this.#b + this.#counter) | 0;
    this.#counter = (this.#counter + 1) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = ((this.#c << 21) | (this.#c >>> 11)) + sum;
    this.#c |= 0;
    return (sum >>> 0) / 2 ** 32;
  };

  /** 128 random bits as hex digits. */
  hex32(): string {
    const word = () => Math.floor(this.next() * 2 ** 32).toString(16);
    return Array.from({ length: 4 }, () => word().padStart(8, '0')).join('');
  }

  chance(probability: number): boolean {
    return this.next() < probability;
  }

  between(from: number, to: number): number {
    return from + this.next() * (to - from);
  }

  /** Uniform over the integers of [from, to]. */
  int(from: number, to: number): number {
    return from + Math.floor(this.next() * (to - from + 1));
  }

  /** Exponential with this mean: most are short, a few are long. */
  around(mean: number): number {
    return -Math.log(1 - this.next()) * mean;
  }

  pick<T>(items: readonly T[]): T {
    const item = items[Math.floor(this.next() * items.length)];
    if (item === undefined) throw new RangeError('pick: nothing to pick from');
    return item;
  }

  /** Returns one of `kinds`, each with a chance in proportion to its weight. Undefined if all weights are 0. */
  weighted<T extends string>(
    kinds: readonly T[],
    weights: Readonly<Partial<Record<T, number>>>,
  ): T | undefined {
    let left = this.next() * kinds.reduce((sum, kind) => sum + (weights[kind] ?? 0), 0);
    return kinds.find((kind) => {
      left -= weights[kind] ?? 0;
      return left < 0;
    });
  }

  shuffle<T>(items: readonly T[]): T[] {
    const left = [...items];
    const mixed: T[] = [];
    while (left.length > 0) mixed.push(...left.splice(this.int(0, left.length - 1), 1));
    return mixed;
  }
}
