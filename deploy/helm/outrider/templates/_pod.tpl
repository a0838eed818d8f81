{{/* Takes (list ROOT COMMAND): the pod of the relay, or with a command that of its Job. */}}
{{- define "outrider.pod" -}}
{{- $root := first . }}
{{- $command := last . }}
{{- $tokens := include "outrider.tokens" $root | fromYaml }}
{{- with $root -}}
serviceAccountName: {{ include "outrider.serviceAccountName" . | quote }}
automountServiceAccountToken: false
enableServiceLinks: false
terminationGracePeriodSeconds: {{ include "outrider.gracePeriod" . }}
{{- range $key := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "initContainers" }}
{{- with get $root.Values $key }}
{{- dict $key . | toYaml | nindent 0 }}
{{- end }}
{{- end }}
{{- if not (or $command .Values.topologySpreadConstraints) }}
topologySpreadConstraints:
  - topologyKey: kubernetes.io/hostname
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "outrider.selectorLabels" . | nindent 8 }}
{{- end }}
{{- with .Values.podSecurityContext }}
securityContext:
  {{- toYaml . | nindent 2 }}
{{- end }}
containers:
  - name: relay
    image: {{ include "outrider.image" . | quote }}
    imagePullPolicy: {{ .Values.image.pullPolicy | quote }}
    args: {{ $command | default (list "run") | toJson }}
    # As variables, so that commands find the relay in `kubectl exec` too.
    env:
      - {name: OUTRIDER_CONFIG, value: /etc/outrider/outrider.yaml}
      - {name: OUTRIDER_CONTROL__SOCKET, value: /run/outrider/control.sock}
      - name: OUTRIDER_HTTP__LISTEN
        value: {{ printf "%s:%d" .Values.http.address (int64 .Values.http.port) | quote }}
      {{- range $option, $secret := $tokens }}
      - name: OUTRIDER_HTTP__{{ upper $option }}
        value: {{ printf "${file:/run/tokens/%s/%s}" $option $secret.key | quote }}
      {{- end }}
      {{- with .Values.env }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
    ports:
      - {name: http, containerPort: {{ .Values.http.port | int64 }}}
    {{- $probes := empty $command | ternary (list "livenessProbe" "readinessProbe") list }}
    {{- range $key := concat $probes (list "envFrom" "resources" "securityContext") }}
    {{- with get $root.Values $key }}
    {{- dict $key . | toYaml | nindent 4 }}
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
      {{- range $option, $secret := $tokens }}
      - {name: http-{{ kebabcase $option }}, mountPath: /run/tokens/{{ $option }}, readOnly: true}
      {{- end }}
      {{- with .Values.extraVolumeMounts }}
      {{- toYaml . | nindent 6 }}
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
  {{- range $option, $secret := $tokens }}
  - name: http-{{ kebabcase $option }}
    secret:
      secretName: {{ $secret.name | quote }}
      items: [{key: {{ $secret.key | quote }}, path: {{ $secret.key | quote }}}]
      defaultMode: 288
  {{- end }}
  {{- with .Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
{{- end }}
