/** One store and two workers. See "PM2" in docs/operations/deployment.md. */
module.exports = {
  apps: [
    {
      name: 'store',
      script: 'node_modules/holdfast/dist/cli/main.js',
      args: 'serve',
      // In cluster mode, a reload would start a second process on the same directory.
      exec_mode: 'fork',
      // The default of 1.6 seconds can be too short to finish the calls and transfer the leadership.
      kill_timeout: 30_000,
      restart_delay: 1_000,
      // For a cluster, add HOLDFAST_NAME, HOLDFAST_PEERS and HOLDFAST_SECRET_FILE.
      env: {
        HOLDFAST_DIR: 'data',
        HOLDFAST_RESP_PATH: './holdfast.sock',
        HOLDFAST_OPEN_TIMEOUT_MS: '900000',
      },
    },
    {
      name: 'app',
      script: 'app.mjs',
      exec_mode: 'cluster',
      instances: 2,
      // A reload stops an old worker when the new one listens, or after this time.
      listen_timeout: 60_000,
      kill_timeout: 15_000,
    },
  ],
};
