/** An S3 bucket that pods can reach. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { S3_ENV, S3Server } from '../../support/s3.ts';
import { HOST_IP } from './host.ts';

/** Starts SeaweedFS, which runs until the end of the test. Returns the variables for an archive in it. */
export async function startArchive(): Promise<Record<string, string>> {
  const { archive: to, endpoint, region } = (await S3Server.start()).archive('holdfast');
  // The server listens only on the loopback of the host.
  const relay = createServer((pod) => {
    pipeline(pod, connect(Number(new URL(endpoint).port), '127.0.0.1'), pod, () => {});
  });
  await once(relay.listen(0, HOST_IP), 'listening');
  return {
    HOLDFAST_BACKUP_ARCHIVE: to,
    HOLDFAST_BACKUP_REGION: region,
    HOLDFAST_BACKUP_ENDPOINT: `http://${HOST_IP}:${(relay.address() as AddressInfo).port}`,
    ...S3_ENV,
  };
}
