# Identical peers without volumes, which find each other by DNS. See "A Deployment with an autoscaler" in
# docs/reference/deployment.md. The data is only in memory, so only the archive survives the loss of all pods.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-peers
spec:
  # The name must have the address of each pod, and not that of a load balancer.
  clusterIP: None
  # A pod that DNS does not list counts as dead. Without this, partitioned pods could form a second cluster.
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
# Only the peers may connect to port 7600, so add any replicas with other labels to `from`. The second rule keeps all other
# ports open. Policies add up, so delete that rule if your namespace denies traffic by default.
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
  # At least HOLDFAST_VOTERS, because the first start waits for as many pods.
  minReplicas: 3
  maxReplicas: 10
  # Each pod has all data, so more pods would not lower the use of memory.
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
  # The autoscaler sets `replicas`. A value here would replace its number at each `kubectl apply`.
  strategy:
    # An old pod stops only when a new one has the data.
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  # Longer than HOLDFAST_LIST_LAG_MS and HOLDFAST_OPEN_TIMEOUT_MS together.
  progressDeadlineSeconds: 1200
  selector:
    matchLabels: { app: holdfast }
  template:
    metadata:
      labels: { app: holdfast }
    spec:
      # A Service such as "holdfast-http" would otherwise set HOLDFAST_HTTP_PORT to a URL.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # Longer than the hook `preStop` and HOLDFAST_CLOSE_TIMEOUT_MS together.
      terminationGracePeriodSeconds: 180
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # Only preferred, because a rollout and the autoscaler can need more pods than there are nodes.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: holdfast }
      containers:
        - name: holdfast
          image: holdfast:0.1.0
          args: [serve, --json]
          # The archive: HOLDFAST_BACKUP_ARCHIVE and its credentials. The pods do not start until this Secret exists.
          envFrom:
            - secretRef: { name: holdfast-backup }
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - { name: HOLDFAST_PEERS, value: 'holdfast-peers.$(NAMESPACE).svc:7600' }
            - { name: HOLDFAST_VOTERS, value: '3' }
            # It must cover all DNS caches. CoreDNS usually keeps an answer for 30 seconds.
            - { name: HOLDFAST_LIST_LAG_MS, value: 60s }
            - { name: HOLDFAST_OPEN_TIMEOUT_MS, value: 15m }
            # If all pods are deleted at once, the last one holds the only copy of the data, and waits for a new pod. This
            # allows 90 seconds to schedule and start that pod, plus HOLDFAST_LIST_LAG_MS until DNS lists it.
            - { name: HOLDFAST_CLOSE_TIMEOUT_MS, value: 150s }
            # The votes go to different zones where possible, so that they are not all on one node.
            - name: HOLDFAST_ZONE
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
            # This overrides the directory of the image.
            - { name: HOLDFAST_DIR, value: '' }
            - { name: HOLDFAST_SECRET_FILE, value: /etc/holdfast/secret }
            - { name: HOLDFAST_RESP_PASSWORD_FILE, value: /etc/holdfast/password }
            - { name: HOLDFAST_MAX_MEMORY, value: 1gb }
          ports:
            - { name: redis, containerPort: 6379 }
            - { name: peers, containerPort: 7600 }
            - { name: http, containerPort: 9600 }
          # It also succeeds while the peer waits for HOLDFAST_LIST_LAG_MS. A probe that restarts pods which are not
          # ready would destroy the last copies of the data during a recovery.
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
