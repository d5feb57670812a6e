# Recovers the cluster from holdfast-0's volume. See "Kubernetes" in docs/reference/deployment.md for the
# commands. To use a different survivor, change the name in `args` and `claimName`.
apiVersion: batch/v1
kind: Job
metadata:
  name: holdfast-recover
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: recover
          image: holdfast:0.2.0
          args: [recover, /data/store, --name, holdfast-0, --secret-file, /etc/holdfast/secret]
          # If the store has backups, the Job reads its archive, and rejects a survivor that is far behind it. So it
          # needs the same credentials as the peers: their service account, or their AWS_ACCESS_KEY_ID and
          # AWS_SECRET_ACCESS_KEY in this optional Secret. If the archive is lost too, add --ignore-archive to `args`.
          envFrom:
            - secretRef: { name: holdfast-aws, optional: true }
          # A directory that only release 0.1.0 has run does not know its archive:
          # env:
          #   - { name: HOLDFAST_BACKUP_ARCHIVE, value: 's3://holdfast-backups/NAMESPACE' }
          #   - { name: HOLDFAST_BACKUP_REGION, value: eu-west-1 }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /etc/holdfast, readOnly: true }
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: data-holdfast-0 }
        - name: secrets
          secret: { secretName: holdfast }
