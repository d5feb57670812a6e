/** The members that tests use, and that the declarations of the package omit because they are `@internal`. */
import '../../dist/store.js';

declare module '../../dist/store.js' {
  interface Store {
    transfer(shard?: number, to?: string): Promise<boolean>;
  }
}
