# Leave this file out if the namespace exists: `kubectl delete -k` would delete it with all in it.
apiVersion: v1
kind: Namespace
metadata:
  name: outrider
