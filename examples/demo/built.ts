/** The folder into which `build.mjs` compiles the demo. The path is right from this source file, and from that folder. */
export const BUILT = new URL('../../build/demo/', import.meta.url);
