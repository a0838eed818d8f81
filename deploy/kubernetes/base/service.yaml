# To scrape /metrics of each pod. Pods that are not ready stay in it: they have the most to tell.
apiVersion: v1
kind: Service
metadata:
  name: outrider-metrics
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: outrider}
  ports:
    - {name: http, port: 9640, targetPort: http}
