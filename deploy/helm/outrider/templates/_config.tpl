{{/* The text of the relay's file; empty with existingConfigMap. */}}
{{- define "outrider.config" -}}
{{- $pipelines := (.Values.config | default dict).pipelines }}
{{- $sources := compact (list $pipelines .Values.configText .Values.existingConfigMap) }}
{{- if gt (len $sources) 1 }}
{{- fail "set only one of config.pipelines, configText and existingConfigMap" }}
{{- end }}
{{- if not (or $sources .Values.env .Values.envFrom) }}
{{- fail "no pipeline is defined: set config.pipelines, configText or existingConfigMap" }}
{{- end }}
{{- if .Values.configText }}
{{- .Values.configText }}
{{- else if not .Values.existingConfigMap }}
{{- toYaml .Values.config }}{{ "\n" }}
{{- end }}
{{- end }}

{{/* A pod that is killed before the relay has finished its stop repeats records. */}}
{{- define "outrider.gracePeriod" -}}
{{- $longest := 30000 }}
{{- range (include "outrider.config" . | fromYaml).pipelines }}
{{- $timeout := (.limits | default dict).shutdown_timeout_ms }}
{{- if and (kindIs "string" $timeout) (not (regexMatch "^[0-9]+$" (toString $timeout))) (not $.Values.terminationGracePeriodSeconds) }}
{{- fail "write limits.shutdown_timeout_ms as a number, or set terminationGracePeriodSeconds" }}
{{- end }}
{{- $longest = max $longest $timeout }}
{{- end }}
{{- .Values.terminationGracePeriodSeconds | default (add 30 (div (add $longest 999) 1000)) | int64 }}
{{- end }}

{{- define "outrider.configMapName" -}}
{{ .Values.existingConfigMap | default (include "outrider.fullname" .) }}
{{- end }}
