/** The parts of the short suite. Each returns its checks by their names. */
export const PARTS = {
  stores: async () => (await import('./stores.mjs')).CHECKS,
  nesting: async () => (await import('./nesting.mjs')).CHECKS,
  programs: async () => (await import('./programs.mjs')).CHECKS,
  windows: async () => (process.platform === 'win32' ? (await import('./windows.mjs')).CHECKS : {}),
  async failover() {
    const { checkFailover, checkSharedDirectory } = await import('./failover.mjs');
    const here = { command: [process.execPath], cwd: import.meta.dirname };
    return {
      'two processes with one directory': () => checkSharedDirectory(here),
      'the digests, and a failover with killed processes': () => checkFailover([here, here, here]),
    };
  },
};
