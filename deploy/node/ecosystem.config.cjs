/** Two PM2 workers that share one store. */
module.exports = {
  apps: [
    {
      name: 'app',
      script: 'app.mjs',
      exec_mode: 'cluster',
      instances: 2,
      // How long a reload waits for a new worker to load the data and listen before stopping the old one.
      listen_timeout: 900_000,
      // A worker gets 20 s to finish its requests, and 10 s to close the store. PM2's default is only 1.6 s.
      kill_timeout: 30_000,
      // Use an absolute path outside the release directory, which a deploy replaces.
      env: { HOLDFAST_DIR: `${require('node:os').homedir()}/app-data` },
    },
  ],
};
