/** Selects how much a test does. `npm test` and `.ci/run` run a few rounds and variants, and `npm run test:long` runs all. */

/** Whether this is a run of `npm run test:long`. */
export const IS_LONG = process.env.HOLDFAST_TEST_LONG === '1';

/** Returns `long` in `npm run test:long`, and otherwise `usual`: a number of rounds, or a list of seeds or variants. */
export function repetitions<T>(usual: T, long: T): T {
  return IS_LONG ? long : usual;
}

/** Returns the `usual` cases of a table, and in `npm run test:long` also the `further` ones. */
export function variants<const A, const B>(usual: readonly A[], further: readonly B[]): (A | B)[] {
  return IS_LONG ? [...usual, ...further] : [...usual];
}
