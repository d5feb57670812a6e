module.exports = { setupFiles: ['holdfast/testing/jest'], testTimeout: 120_000 };
