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
          # Set the same archive as in holdfast.yaml, and the Job will reject a survivor that is far behind it.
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
