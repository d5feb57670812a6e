/** On Bun, `socket-io.ts` leaves all reads and writes to the streams. */
export const HAS_FAST_PATH = !('bun' in process.versions);
