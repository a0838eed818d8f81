{{- $annotations := dict
  "checksum/config" (include "outrider.config" . | sha256sum)
  "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "spill" }}
{{- /* Webhooks read these only when a pod is created. */}}
{{- with .Values.serviceAccount.annotations }}
{{- $_ := set $annotations "checksum/service-account" (toJson . | sha256sum) }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "outrider.metadata" (list . (include "outrider.fullname" .) dict) | nindent 2 }}
spec:
  replicas: {{ .Values.replicaCount | int64 }}
  minReadySeconds: {{ .Values.minReadySeconds | int64 }}
  # The new pod becomes a standby before an old one goes.
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      {{- include "outrider.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "outrider.labels" (list . .Values.podLabels) | nindent 8 }}
      annotations:
        {{- mergeOverwrite $annotations (.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      {{- include "outrider.pod" (list . list) | nindent 6 }}
