{{- if .Values.serviceMonitor.enabled }}
{{- $http := (include "outrider.config" . | fromYaml).http | default dict }}
{{- if and $http.token (not (or .Values.serviceMonitor.tokenSecret .Values.http.tokenSecret)) }}
{{- fail "http.token closes /metrics: name its Secret in serviceMonitor.tokenSecret" }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "outrider.metadata" (list . (include "outrider.fullname" .) .Values.serviceMonitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "outrider.selectorLabels" . | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval | quote }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ include "outrider.job" . | quote }}}
      {{- with .Values.serviceMonitor.tokenSecret | default .Values.http.tokenSecret }}
      authorization:
        credentials:
          {{- toYaml . | nindent 10 }}
      {{- end }}
{{- end }}
