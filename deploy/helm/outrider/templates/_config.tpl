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

{{/* The Secrets of the HTTP tokens, by the name of the relay's option. */}}
{{- define "outrider.tokens" -}}
{{- $written := (include "outrider.config" . | fromYaml).http | default dict }}
{{- $tokens := dict }}
{{- range $option, $value := dict "token" "tokenSecret" "admin_token" "adminTokenSecret" }}
{{- with get $.Values.http $value }}
{{- if get $written $option }}
{{- fail (printf "set only one of http.%s and the configuration's http.%s" $value $option) }}
{{- end }}
{{- $_ := set $tokens $option . }}
{{- end }}
{{- end }}
{{- if and $tokens.admin_token (has $tokens.admin_token (list $tokens.token .Values.serviceMonitor.tokenSecret)) }}
{{- fail "http.adminTokenSecret names the readers' token: give it a key of its own" }}
{{- end }}
{{- toYaml $tokens }}
{{- end }}

{{- define "outrider.configMapName" -}}
{{ .Values.existingConfigMap | default (include "outrider.fullname" .) }}
{{- end }}
