export default { test: { setupFiles: ['holdfast/testing/vitest'], testTimeout: 120_000 } };
