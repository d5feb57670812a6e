/**
 * Returns Lua code that uses about `millions` million steps in a few milliseconds: `format` counts the bytes of
 * arguments that it does not read.
 */
export const spendSteps = (millions: number): string =>
  `local mb = ('x'):rep(1e6) for _ = 1, ${millions} do (''):format(mb) end `;

/** Returns Lua code that uses all but about `millions` million steps of a script that does not write. */
export const leaveSteps = (millions: number): string => spendSteps(499 - millions);

/** Like {@link leaveSteps}, for a script that writes. The code starts with a write that changes nothing. */
export const leaveStepsAfterWrite = (millions: number): string =>
  `redis.call('del', 'no such key') ${spendSteps(4999 - millions)}`;
