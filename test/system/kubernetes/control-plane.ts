/** The real etcd, API server, controller manager and scheduler. */
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { API_PORT, exists, request } from './api.ts';
import { HOST_IP, sh, startDaemon, WORK_DIR } from './host.ts';
import { waitUntil } from './wait.ts';

const START_SECONDS = 180;
const TOKEN = randomUUID();

/** How long a silent node counts as ready. The default is 50. */
const NODE_GRACE_SECONDS = 20;
/** How long pods then stay on that node. The default is 300. */
const EVICTION_SECONDS = 10;

/** Writes a kubeconfig with `namespace` as its default, and returns the path. */
export function kubeconfigFor(namespace: string): string {
  const path = join(WORK_DIR, `${namespace}.kubeconfig`);
  const cluster = { server: 'https://127.0.0.1:6443', 'insecure-skip-tls-verify': true };
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'admin', user: { token: TOKEN } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin', namespace } }],
    'current-context': 'test',
  };
  writeFileSync(path, JSON.stringify(config));
  return path;
}

/** Resolves to the version of Kubernetes when the controllers work. */
export async function startControlPlane(): Promise<string> {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(join(WORK_DIR, 'accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }));
  writeFileSync(join(WORK_DIR, 'tokens.csv'), `${TOKEN},admin,1,system:masters\n`);
  const kubeconfig = kubeconfigFor('default');
  process.env.KUBECONFIG = kubeconfig;

  startDaemon('etcd', 'etcd --data-dir etcd --experimental-watch-progress-notify-interval 1s');
  startApiServer();
  startDaemon('kubectl-proxy', `kubectl proxy --port ${API_PORT}`);
  await waitUntil('the API server is ready', START_SECONDS, () => exists('/readyz'));

  const common = `--kubeconfig ${kubeconfig} --leader-elect=false --secure-port 0`;
  startDaemon('kube-scheduler', `kube-scheduler ${common}`);
  startDaemon(
    'kube-controller-manager',
    `kube-controller-manager ${common} --service-account-private-key-file accounts.key
      --node-monitor-grace-period ${NODE_GRACE_SECONDS}s`,
  );
  await waitForServiceAccount('default');
  return `Kubernetes ${(await request<{ gitVersion: string }>('GET', '/version')).gitVersion}`;
}

/** WatchList is off, because it breaks plain watches with the etcd 3.4 that conda-forge has. */
function startApiServer(): void {
  startDaemon(
    'kube-apiserver',
    `kube-apiserver --etcd-servers http://127.0.0.1:2379 --feature-gates WatchList=false
      --advertise-address ${HOST_IP} --service-cluster-ip-range 10.96.0.0/16 --cert-dir certificates
      --token-auth-file tokens.csv --authorization-mode RBAC --enable-admission-plugins PodNodeSelector
      --service-account-key-file accounts.key --service-account-signing-key-file accounts.key
      --service-account-issuer https://kubernetes.default.svc
      --default-unreachable-toleration-seconds ${EVICTION_SECONDS} --default-not-ready-toleration-seconds ${EVICTION_SECONDS}`,
  );
}

/** The API server rejects the pods of a namespace until a controller has created its service account. */
function waitForServiceAccount(namespace: string): Promise<void> {
  const path = `/api/v1/namespaces/${namespace}/serviceaccounts/default`;
  return waitUntil(`${namespace} has a service account`, START_SECONDS, () => exists(path));
}

/**
 * Creates a namespace that enforces Pod Security `restricted`. Its pods run only on the nodes with the label `pool=NAME`.
 * Returns a function that runs a shell script in which `kubectl` uses this namespace.
 */
export async function createNamespace(name: string): Promise<(script: string) => Promise<string>> {
  const labels = {
    'pod-security.kubernetes.io/enforce': 'restricted',
    'pod-security.kubernetes.io/warn': 'restricted',
  };
  const annotations = { 'scheduler.alpha.kubernetes.io/node-selector': `pool=${name}` };
  await request('POST', '/api/v1/namespaces', { metadata: { name, labels, annotations } });
  await waitForServiceAccount(name);
  const env = { KUBECONFIG: kubeconfigFor(name) };
  return (script) => sh(script, env);
}
