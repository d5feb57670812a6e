const { opening, close } = require('./redis.cjs');

/** On SIGTERM or SIGINT, waits for `finishWork`, and then closes the store. */
exports.onShutdown = (finishWork) => {
  let isStopping = false;
  const stop = async () => {
    if (isStopping) return;
    isStopping = true;
    // If the other peers have stopped too, BullMQ would wait for a majority forever. Closing the store ends that wait.
    const store = await opening;
    setInterval(() => store?.health.state === 'no quorum' && close(), 500).unref();
    await finishWork();
    await close();
  };
  process.once('SIGTERM', stop);
  process.once('SIGINT', stop);
};
