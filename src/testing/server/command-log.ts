/** Above these limits, the oldest commands are dropped. A test with a long loop must not run out of memory. */
const COMMANDS_MAX = 100_000;
const BYTES_MAX = 64 * 1024 * 1024;

/** The commands that a test store has received, oldest first. */
export class CommandLog {
  /** A `Map` keeps the order of insertion, and removes its first entry in constant time. */
  readonly #entries = new Map<number, { readonly words: readonly string[]; readonly bytes: number }>();
  #first = 0;
  #bytes = 0;

  /** `name` is the first argument in upper case. */
  add(name: string, argv: readonly Buffer[]): void {
    const words = argv.map((argument, at) => (at === 0 ? name : argument.toString('utf8', 0, BYTES_MAX)));
    const bytes = argv.reduce((sum, { length }) => sum + length, 0);
    this.#entries.set(this.#first + this.#entries.size, { words, bytes });
    this.#bytes += bytes;
    while (this.#entries.size > COMMANDS_MAX || (this.#bytes > BYTES_MAX && this.#entries.size > 1)) {
      this.#bytes -= this.#entries.get(this.#first)?.bytes ?? 0;
      this.#entries.delete(this.#first++);
    }
  }

  /** Returns copies of the commands with one of these names, or of all commands if `names` is empty. */
  list(names: readonly string[]): string[][] {
    const all = Array.from(this.#entries.values(), ({ words }) => [...words]);
    return names.length === 0 ? all : all.filter(([name = '']) => names.includes(name));
  }

  clear(): void {
    this.#entries.clear();
    this.#bytes = 0;
  }
}
