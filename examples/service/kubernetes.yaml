# Three pods, each with the application and a copy of the data. See docs/deploy/named-peers.md.
apiVersion: v1
kind: Service
metadata:
  name: orders-peers
spec:
  clusterIP: None
  # A pod becomes ready only after reaching its peers, so pod names must resolve before readiness.
  publishNotReadyAddresses: true
  selector: { app: orders }
  ports:
    - { name: peers, port: 7600 }
---
# The client-facing Service, which routes only to ready pods.
apiVersion: v1
kind: Service
metadata:
  name: orders
spec:
  selector: { app: orders }
  ports:
    - { name: http, port: 80, targetPort: http }
---
# Only peers may connect to port 7600, so add any replicas with other labels to `from`. The second rule keeps
# all other ports open. Policies are additive, so delete that rule if your namespace is default-deny.
# UNTESTED: no test has a network plugin that enforces this policy.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: orders-peer-port
spec:
  podSelector:
    matchLabels: { app: orders }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app: orders }
      ports:
        - { port: 7600 }
    - ports:
        - { port: 1, endPort: 7599 }
        - { port: 7601, endPort: 65535 }
        - { protocol: UDP }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: orders
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: orders }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
spec:
  serviceName: orders-peers
  # At least HOLDFAST_STATEFUL_SET_MEMBERS. Extra pods are non-voting replicas, and can come and go.
  replicas: 3
  # The default would deadlock: it waits for the first pod to be ready, while that pod waits for its peers.
  podManagementPolicy: Parallel
  # If a release crashes on its first requests, this halts the rollout before a second member is replaced.
  minReadySeconds: 10
  selector:
    matchLabels: { app: orders }
  template:
    metadata:
      labels: { app: orders }
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      # Covers DRAIN_SECONDS, the waits in main.js for in-flight requests, jobs and other members, and `close()`.
      terminationGracePeriodSeconds: 75
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # Each pod needs its own node. Remove this to try the service on a single node.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: orders }
      containers:
        - name: orders
          image: orders:1
          env:
            - { name: PORT, value: '3000' }
            # Must exceed the time that load balancers take to notice a terminating pod.
            - { name: DRAIN_SECONDS, value: '5' }
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - { name: HOLDFAST_STATEFUL_SET_NAME, value: orders }
            - { name: HOLDFAST_STATEFUL_SET_SERVICE, value: orders-peers.$(NAMESPACE).svc }
            - { name: HOLDFAST_STATEFUL_SET_PORT, value: '7600' }
            # Leave this at 3 when you scale the StatefulSet.
            - { name: HOLDFAST_STATEFUL_SET_MEMBERS, value: '3' }
            - { name: HOLDFAST_SECRET_FILE, value: /etc/orders/secret }
            - { name: HOLDFAST_DIR, value: /data/store }
            - { name: HOLDFAST_MAX_MEMORY, value: 512mb }
            # Wait out dead nodes and stale DNS records, instead of restarting with a growing backoff.
            - { name: HOLDFAST_OPEN_TIMEOUT_MS, value: 15m }
            # Enable backups before going to production: see docs/operations/recovery.md. The AWS SDK gets
            # credentials from the service account's role, or from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
            # - { name: HOLDFAST_BACKUP_ARCHIVE, value: 's3://orders-backups/$(NAMESPACE)' }
            # - { name: HOLDFAST_BACKUP_REGION, value: eu-west-1 }
          ports:
            - { name: http, containerPort: 3000 }
            - { name: peers, containerPort: 7600 }
          # This probe passes even while the pod is waiting for its peers or loading data.
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 3
          # No CPU limit: a throttled leader loses its lease.
          resources:
            requests: { cpu: '1', memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /etc/orders, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: secrets
          secret: { secretName: orders }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 16Gi }
