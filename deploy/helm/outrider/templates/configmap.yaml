{{- with include "outrider.config" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "outrider.metadata" (list $ (include "outrider.configMapName" $) dict) | nindent 2 }}
data:
  {{- dict "outrider.yaml" . | toYaml | nindent 2 }}
{{- end }}
