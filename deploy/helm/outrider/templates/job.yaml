{{- with (.Values.job).args }}
{{- /* Another name in the labels keeps the pod out of the relays' Service and disruption budget. */}}
{{- $labels := include "outrider.labels" (list $ $.Values.podLabels) | fromYaml }}
{{- $_ := set $labels "app.kubernetes.io/name" (include "outrider.jobPodName" $) }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "outrider.metadata" (list $ (printf "%s-job" (include "outrider.fullname" $)) dict) | nindent 2 }}
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        {{- toYaml $labels | nindent 8 }}
      annotations:
        {{- $.Values.podAnnotations | default dict | toYaml | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "outrider.pod" (list $ .) | nindent 6 }}
{{- end }}
