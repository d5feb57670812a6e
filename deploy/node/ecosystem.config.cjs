/** Two workers that share one store. See "PM2" in docs/operations/deployment.md. */
module.exports = {
  apps: [
    {
      name: 'app',
      script: 'app.mjs',
      exec_mode: 'cluster',
      instances: 2,
      // A reload stops an old worker when the new one listens, or after this time. The new one copies the data first.
      listen_timeout: 60_000,
      // The default of 1.6 seconds can be too short to finish the requests and close the store.
      kill_timeout: 30_000,
      // The directory must be outside the release, which a deploy replaces.
      // For a cluster of machines, add HOLDFAST_NAME, HOLDFAST_PEERS and HOLDFAST_SECRET_FILE.
      env: { HOLDFAST_DIR: process.env.HOLDFAST_DIR ?? `${require('node:os').homedir()}/app-data` },
    },
  ],
};
