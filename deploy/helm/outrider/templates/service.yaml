# To scrape /metrics of each pod. Pods that are not ready stay in it: they have the most to tell.
apiVersion: v1
kind: Service
metadata:
  {{- include "outrider.metadata" (list . (printf "%s-metrics" (include "outrider.fullname" .)) dict) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "outrider.selectorLabels" . | nindent 4 }}
  ports:
    - {name: http, port: {{ .Values.http.port | int64 }}, targetPort: http}
