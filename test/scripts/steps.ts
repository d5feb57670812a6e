/**
 * Returns Lua code that uses all but about `millions` million steps of a script, in a few milliseconds: `format` counts
 * the bytes of arguments that it does not read.
 */
export const leaveSteps = (millions: number): string =>
  `local mb = ('x'):rep(1e6) for _ = 1, ${499 - millions} do (''):format(mb) end `;
