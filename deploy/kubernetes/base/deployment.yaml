apiVersion: apps/v1
kind: Deployment
metadata:
  name: outrider
spec:
  # Active and standby: whoever gets the slot. More than two only wait longer.
  replicas: 2
  # The new pod becomes a standby before an old one goes. Its first ready pipeline makes it ready,
  # and the others get this long to follow.
  minReadySeconds: 10
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  template:
    metadata:
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9640"
        prometheus.io/path: /metrics
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: spill
    spec:
      serviceAccountName: outrider
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Longer than limits.shutdown_timeout_ms (30 s).
      terminationGracePeriodSeconds: 60
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: outrider}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: relay
          image: outrider
          ports:
            - {name: http, containerPort: 9640}
          # Says whether the loop turns. An outage of a server does not change it.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # At least one pipeline streams or stands by, so a broken one does not block a rollout.
          readinessProbe:
            httpGet: {path: /readyz/any, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            # Enough for rows of 150 MB in one pipeline: docs/manual/running.md#memory
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/outrider, readOnly: true}
            # As files and not as variables: a password that is changed here is used at the next
            # connect, without a restart.
            - {name: secrets, mountPath: /run/secrets/outrider, readOnly: true}
            - {name: run, mountPath: /run/outrider}
            # For the temporary files of `outrider verify`.
            - {name: spill, mountPath: /var/tmp}
      volumes:
        - name: config
          configMap: {name: outrider}
        - name: secrets
          secret: {secretName: outrider, defaultMode: 0440}
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: spill
          emptyDir: {}
