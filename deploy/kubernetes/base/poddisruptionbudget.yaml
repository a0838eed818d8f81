# A drained node takes one of the two. While a server is away no pod is ready; a node may go then,
# since nothing is lost by it (Kubernetes 1.27 and later).
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: outrider
spec:
  minAvailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  # Kustomize adds labels only where matchLabels exists, and an empty selector matches every pod.
  selector:
    matchLabels: {app.kubernetes.io/name: outrider}
