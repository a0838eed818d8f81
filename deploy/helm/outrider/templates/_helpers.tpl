{{/* Values never pass through tpl, and reach a manifest only by toYaml or quote. */}}

{{- define "outrider.name" -}}
{{ .Values.nameOverride | default .Chart.Name }}
{{- end }}

{{- define "outrider.jobPodName" -}}
{{ printf "%.59s-job" (include "outrider.name" .) }}
{{- end }}

{{/* Short enough for the service's suffix. */}}
{{- define "outrider.fullname" -}}
{{- $name := include "outrider.name" . }}
{{- $both := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) }}
{{- .Values.fullnameOverride | default $both | replace "." "-" | trunc 55 | trimSuffix "-" }}
{{- end }}

{{- define "outrider.selectorLabels" -}}
app.kubernetes.io/name: {{ include "outrider.name" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Takes (list ROOT MORE). The selector's labels win, or the pods would leave their Deployment. */}}
{{- define "outrider.labels" -}}
{{- $root := first . }}
{{- $own := dict
  "helm.sh/chart" (printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_")
  "app.kubernetes.io/version" $root.Chart.AppVersion
  "app.kubernetes.io/managed-by" $root.Release.Service }}
{{- $selector := include "outrider.selectorLabels" $root | fromYaml }}
{{- mergeOverwrite $own ($root.Values.commonLabels | default dict) (last . | default dict) $selector | toYaml }}
{{- end }}

{{/* Takes (list ROOT NAME MORE_LABELS). */}}
{{- define "outrider.metadata" -}}
name: {{ index . 1 | quote }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "outrider.labels" (list (first .) (last .)) | nindent 2 }}
{{- end }}

{{- define "outrider.serviceAccountName" -}}
{{- with .Values.serviceAccount }}
{{- .name | default (.create | ternary (include "outrider.fullname" $) "default") }}
{{- end }}
{{- end }}

{{- define "outrider.image" -}}
{{- with .Values.image }}
{{- $repository := required "image.repository is not set: build docker/Dockerfile, push it, and name it here" .repository }}
{{- if .digest }}{{ $repository }}@{{ .digest }}{{ else }}{{ $repository }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end }}
{{- end }}

{{/* The rules tell set-ups apart by job, so it has the namespace in it. */}}
{{- define "outrider.job" -}}
{{ .Release.Namespace }}/{{ include "outrider.fullname" . }}
{{- end }}
