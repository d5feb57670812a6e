/** Four workers on one machine, which share the store in `data`. Start them with `pm2 start ecosystem.config.cjs`. */
module.exports = {
  apps: [
    {
      name: 'orders',
      script: 'main.js',
      exec_mode: 'cluster',
      instances: 4,
      // A reload stops an old worker when the new one listens, or after this time. The new one copies the data first.
      listen_timeout: 60_000,
      // Longer than the time limits in main.js together.
      kill_timeout: 60_000,
      env: { HOLDFAST_DIR: `${require('node:os').homedir()}/service-data` },
    },
  ],
};
