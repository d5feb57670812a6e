/** Liveness and readiness probes. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Container, Probe } from '../objects.ts';

/** Probes a container until `signal` is aborted. Yields true after a success, and false when the failures reach the threshold. */
export async function* probeResults(
  probe: Probe | undefined,
  { ports = [] }: Container,
  ip: string,
  signal: AbortSignal,
): AsyncGenerator<boolean> {
  if (probe === undefined) return;
  const { httpGet, periodSeconds, timeoutSeconds, failureThreshold } = probe;
  const port = ports.find(({ name }) => name === httpGet.port)?.containerPort ?? httpGet.port;
  for (let failures = 0; ;) {
    await sleep(periodSeconds * 1_000);
    const isOk = await succeeds(`http://${ip}:${port}${httpGet.path}`, timeoutSeconds);
    if (signal.aborted) return;
    failures = isOk ? 0 : failures + 1;
    if (isOk || failures === failureThreshold) yield isOk;
  }
}

async function succeeds(url: string, timeoutSeconds: number): Promise<boolean> {
  try {
    const signal = AbortSignal.timeout(timeoutSeconds * 1_000);
    const response = await fetch(url, { signal, headers: { connection: 'close' } });
    await response.arrayBuffer();
    return response.ok;
  } catch {
    return false;
  }
}
