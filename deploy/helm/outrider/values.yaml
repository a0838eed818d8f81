# See docs/guides/kubernetes.md, and ../example-values.yaml for a complete start.

image:
  # Required: where you pushed the image.
  repository: ""
  # Empty: the chart's appVersion.
  tag: ""
  # sha256:…, in place of the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# One relay is active and the others stand by; more than two add nothing.
replicaCount: 2

# The relay's configuration file (docs/reference/configuration.md).
# It is stored in a ConfigMap, so write
# secrets as ${file:/run/secrets/SECRET/KEY}. A change replaces the pods. The chart sets
# http.listen and control.socket.
config:
  version: 1
  on_pipeline_failure: isolate
  log:
    format: json
  pipelines: []

# In place of `config`, a whole file as it is: --set-file configText=outrider.yaml
configText: ""

# In place of `config`, a ConfigMap of yours with the key outrider.yaml. Helm does not see it
# change: use `kubectl rollout restart`, or run `outrider reload` in each pod.
existingConfigMap: ""

# Names of Secrets in the release's namespace. Each is mounted at /run/secrets/NAME, and a changed
# password is used at the next connect.
existingSecrets: []

# As in a container's spec, for ${env:NAME} and OUTRIDER_ options.
env: []
envFrom: []

http:
  # "[::]" in a cluster with IPv6 only.
  address: 0.0.0.0
  port: 9640
  # The Secret with the token that the status and metrics then require, as {name: …, key: …}.
  # The ServiceMonitor sends it. Without a token, the pods serve only the probes and the metrics.
  tokenSecret: {}
  # Likewise, a second token with which the status page shows payloads and runs commands.
  adminTokenSecret: {}

networkPolicy:
  enabled: false
  # The peers that may connect to http.port, such as Prometheus. Empty: no pod may.
  from: []
  # Egress rules for the database and the sink; the chart adds DNS. Empty: no restriction.
  egress: []

serviceAccount:
  create: true
  # Empty: the release's full name, or "default" without `create`.
  name: ""
  # For AWS web identity: eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/outrider
  annotations: {}

podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

# Both need the Prometheus Operator. `labels` are those that your Prometheus selects by.
serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s
  # With config.http.token: the Secret that holds it, as {name: …, key: …}.
  tokenSecret: {}
prometheusRule:
  enabled: false
  labels: {}
  # Added to every alert, for routing.
  alertLabels: {}
  # Names of alerts to leave out (docs/reference/alerts.md).
  disabled: []

# A Job that runs one command with the relay's configuration and secrets, such as [adopt, --apply].
# Render it with `helm template`, so that no later upgrade repeats it: docs/guides/kubernetes.md
job:
  args: []

resources:
  requests: {cpu: 100m, memory: 64Mi}
  # Enough for rows of 150 MB in one pipeline: docs/manual/running.md#memory
  limits: {memory: 512Mi}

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
# A new pod's first ready pipeline makes it ready, and the others get this long to follow.
minReadySeconds: 10
# 0: 30 s more than the longest limits.shutdown_timeout_ms of `config` or `configText`.
terminationGracePeriodSeconds: 0

# These meet the Pod Security Standard "restricted". On OpenShift, set the three ids to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

nameOverride: ""
fullnameOverride: ""
commonLabels: {}
podLabels: {}
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
# Empty: on different nodes where that is possible.
topologySpreadConstraints: []
# A sidecar, such as a database proxy, goes here with restartPolicy: Always, to outlive the relay.
initContainers: []
extraVolumes: []
extraVolumeMounts: []
