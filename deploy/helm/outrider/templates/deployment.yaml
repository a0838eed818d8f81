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
      serviceAccountName: {{ include "outrider.serviceAccountName" . | quote }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ include "outrider.gracePeriod" . }}
      {{- range $key := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "initContainers" }}
      {{- with get $.Values $key }}
      {{- dict $key . | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      {{- if not .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "outrider.selectorLabels" . | nindent 14 }}
      {{- end }}
      {{- with .Values.podSecurityContext }}
      securityContext:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: relay
          image: {{ include "outrider.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy | quote }}
          args: [run]
          # As variables, so that commands find the relay in `kubectl exec` too.
          env:
            - {name: OUTRIDER_CONFIG, value: /etc/outrider/outrider.yaml}
            - {name: OUTRIDER_CONTROL__SOCKET, value: /run/outrider/control.sock}
            - name: OUTRIDER_HTTP__LISTEN
              value: {{ printf "%s:%d" .Values.http.address (int64 .Values.http.port) | quote }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: {{ .Values.http.port | int64 }}}
          {{- range $key := list "envFrom" "livenessProbe" "readinessProbe" "resources" "securityContext" }}
          {{- with get $.Values $key }}
          {{- dict $key . | toYaml | nindent 10 }}
          {{- end }}
          {{- end }}
          volumeMounts:
            - {name: config, mountPath: /etc/outrider, readOnly: true}
            - {name: run, mountPath: /run/outrider}
            # For the temporary files of `outrider verify`.
            - {name: spill, mountPath: /var/tmp}
            {{- range $number, $name := .Values.existingSecrets }}
            - name: secret-{{ $number }}
              mountPath: {{ printf "/run/secrets/%s" $name | quote }}
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "outrider.configMapName" . | quote }}
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: spill
          emptyDir: {}
        {{- range $number, $name := .Values.existingSecrets }}
        - name: secret-{{ $number }}
          secret:
            secretName: {{ $name | quote }}
            defaultMode: 288  # 0440: libpq refuses a private key that others may read.
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
