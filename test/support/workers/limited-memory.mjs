/** For processes with little memory. Imports nothing that needs the addon. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

/** Allows this process `slackKb` more address space than it uses now. */
export function limitMemory(slackKb) {
  const [, usedKb] = /VmSize:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'));
  execFileSync('prlimit', [`--pid=${process.pid}`, `--as=${(Number(usedKb) + slackKb) * 1024}`]);
}

/** Returns the result of `call`, or the code or name of its error. */
export function outcome(call) {
  try {
    return call();
  } catch ({ name, code }) {
    return code ?? name;
  }
}
