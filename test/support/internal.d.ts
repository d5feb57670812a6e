/** The members that tests use, and that the declarations of the package omit because they are `@internal`. */
import '../../dist/store/store.js';

declare module '../../dist/store/store.js' {
  interface Store {
    transfer(shard?: number, to?: string): Promise<boolean>;
  }
}
