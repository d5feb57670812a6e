/** Four workers sharing the store in ~/service-data. Start them with `pm2 start ecosystem.config.cjs`. */
module.exports = {
  apps: [
    {
      name: 'orders',
      script: 'main.js',
      exec_mode: 'cluster',
      instances: 4,
      // On reload, PM2 stops the old worker once its replacement is listening, or after this timeout. The
      // replacement has to copy the data first.
      listen_timeout: 900_000,
      // Must exceed the sum of the shutdown timeouts in main.js.
      kill_timeout: 60_000,
      env: { HOLDFAST_DIR: `${require('node:os').homedir()}/service-data` },
    },
  ],
};
