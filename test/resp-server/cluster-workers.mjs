// Two workers of node:cluster open a store for each address. Prints all outcomes.
import cluster from 'node:cluster';
import { open } from 'holdfast';

if (cluster.isPrimary) {
  const outcomes = [];
  const workers = [cluster.fork(), cluster.fork()];
  for (const worker of workers) {
    worker.on('message', (outcome) => {
      if (outcomes.push(outcome) < workers.length) return;
      console.log(outcomes.join());
      for (const { process } of workers) process.kill('SIGKILL');
    });
  }
} else {
  const outcomes = JSON.parse(process.argv[2]).map((resp) =>
    open({ resp }).then(
      () => 'open',
      ({ code }) => code,
    ),
  );
  process.send((await Promise.all(outcomes)).join());
}
