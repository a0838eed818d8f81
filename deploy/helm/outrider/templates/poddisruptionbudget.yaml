{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "outrider.metadata" (list . (include "outrider.fullname" .) dict) | nindent 2 }}
spec:
  maxUnavailable: {{ toJson .Values.podDisruptionBudget.maxUnavailable }}
  # While a server is away no pod is ready. A node may go then, since nothing is lost by it.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "outrider.selectorLabels" . | nindent 6 }}
{{- end }}
