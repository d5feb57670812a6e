/** How often tests repeat their steps. `.ci/run` takes a few rounds, and `npm run test:long` takes all. */

/** Whether this is a run of `npm run test:long`. */
export const IS_LONG = process.env.HOLDFAST_TEST_LONG === '1';

/** Returns `long` in `npm run test:long`, and otherwise `usual`: a number of rounds, or a list of seeds or variants. */
export function repetitions<T>(usual: T, long: T): T {
  return IS_LONG ? long : usual;
}
