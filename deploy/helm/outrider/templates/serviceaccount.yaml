{{- if .Values.serviceAccount.create }}
# The relay never talks to Kubernetes. The token for AWS web identity is mounted apart from this.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "outrider.metadata" (list . (include "outrider.serviceAccountName" .) dict) | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
