# Identical peers without volumes, which find each other by DNS. See "A Deployment with an autoscaler" in
# docs/reference/deployment.md. The data is only in memory, so only the archive survives the loss of all pods.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-peers
spec:
  # Headless, so that the name resolves to every pod's address rather than a load balancer's.
  clusterIP: None
  # A pod missing from DNS is considered dead. Without this, partitioned pods could form a second cluster.
  publishNotReadyAddresses: true
  selector: { app: holdfast }
  ports:
    - { name: peers, port: 7600 }
    - { name: http, port: 9600 }
---
# For Redis clients and light clients. Each ready peer serves all keys.
apiVersion: v1
kind: Service
metadata:
  name: holdfast
spec:
  selector: { app: holdfast }
  ports:
    - { name: redis, port: 6379 }
---
# Only peers may connect to port 7600, so add any replicas with other labels to `from`. The second rule keeps
# all other ports open. Policies are additive, so delete that rule if your namespace is default-deny.
# UNTESTED: no test has a network plugin that enforces this policy.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: holdfast-peer-port
spec:
  podSelector:
    matchLabels: { app: holdfast }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app: holdfast }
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
  name: holdfast
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: holdfast }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: holdfast
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: holdfast }
  # At least HOLDFAST_VOTERS, because bootstrap waits for that many pods.
  minReplicas: 3
  maxReplicas: 10
  # Scale on CPU only. Every pod holds all the data, so adding pods would not reduce memory usage.
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: { type: Utilization, averageUtilization: 70 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: holdfast
spec:
  # Leave `replicas` to the autoscaler. A value here would override it on every `kubectl apply`.
  strategy:
    # Stop an old pod only once its replacement has the data.
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  # Must cover HOLDFAST_LIST_LAG_MS, HOLDFAST_OPEN_TIMEOUT_MS and copying the data.
  progressDeadlineSeconds: 3600
  selector:
    matchLabels: { app: holdfast }
  template:
    metadata:
      labels: { app: holdfast }
    spec:
      # A Service such as "holdfast-http" would otherwise set HOLDFAST_HTTP_PORT to a URL.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # Must exceed the `preStop` delay plus HOLDFAST_CLOSE_TIMEOUT_MS.
      terminationGracePeriodSeconds: 180
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # Preferred, not required: a rollout or the autoscaler may need more pods than there are nodes.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: holdfast }
      containers:
        - name: holdfast
          image: holdfast:0.2.0
          args: [serve, --json]
          # Provides HOLDFAST_BACKUP_ARCHIVE and its credentials. Pods won't start until this Secret exists.
          envFrom:
            - secretRef: { name: holdfast-backup }
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - { name: HOLDFAST_PEERS, value: 'holdfast-peers.$(NAMESPACE).svc:7600' }
            # Safe because the Service lists unready pods too. Set 'false' if a tool deletes Nodes that are still running.
            - { name: HOLDFAST_AUTO_HEAL, value: 'true' }
            - { name: HOLDFAST_VOTERS, value: '3' }
            # Must cover every layer of DNS caching. CoreDNS usually caches answers for 30 seconds.
            - { name: HOLDFAST_LIST_LAG_MS, value: 60s }
            # Wait out dead nodes and stale DNS records, instead of restarting with a growing backoff.
            - { name: HOLDFAST_OPEN_TIMEOUT_MS, value: 15m }
            # If all pods are deleted together, the last one holds the only copy of the data and waits for a
            # replacement. Allow 90 seconds to schedule and start the new pod, plus HOLDFAST_LIST_LAG_MS for it
            # to appear in DNS.
            - { name: HOLDFAST_CLOSE_TIMEOUT_MS, value: 150s }
            # Treat each node as a zone, so that voters are spread across nodes where possible.
            - name: HOLDFAST_ZONE
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
            # Clear the image's data directory setting, to run in memory.
            - { name: HOLDFAST_DIR, value: '' }
            - { name: HOLDFAST_SECRET_FILE, value: /etc/holdfast/secret }
            - { name: HOLDFAST_RESP_PASSWORD_FILE, value: /etc/holdfast/password }
            - { name: HOLDFAST_MAX_MEMORY, value: 1gb }
          ports:
            - { name: redis, containerPort: 6379 }
            - { name: peers, containerPort: 7600 }
            - { name: http, containerPort: 9600 }
          # This probe passes even while the peer waits out HOLDFAST_LIST_LAG_MS. A probe that restarted
          # unready pods would destroy the last copies of the data while the cluster is healing.
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            # The Service still sends new connections to a pod for a moment after it starts terminating.
            preStop:
              exec:
                command: [sleep, '5']
          # No CPU limit: a throttled leader loses its lease.
          resources:
            requests: { cpu: '1', memory: 3Gi }
            limits: { memory: 3Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: secrets, mountPath: /etc/holdfast, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: secrets
          secret: { secretName: holdfast }
        - name: tmp
          emptyDir: {}
