/**
 * The output directory of `build.mjs`. The relative path works from both the source and the compiled file.
 */
export const BUILT = new URL('../../build/demo/', import.meta.url);
