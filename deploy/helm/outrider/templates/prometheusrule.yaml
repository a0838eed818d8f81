{{- if .Values.prometheusRule.enabled }}
{{- $values := .Values.prometheusRule }}
{{- $groups := (.Files.Get "files/outrider-alerts.yaml" | fromYaml).groups }}
{{- $unknown := $values.disabled | default list }}
{{- range $group := $groups }}
  {{- $rules := list }}
  {{- range $rule := $group.rules }}
    {{- $unknown = without $unknown $rule.alert }}
    {{- /* Only this release's series, or every release would raise the alerts of all. */}}
    {{- if $.Values.serviceMonitor.enabled }}
      {{- $matcher := printf "job=%q" (include "outrider.job" $) }}
      {{- $expr := regexReplaceAll `\b(up|outbox_\w+)\b(?:\{([^}]*)\})?` $rule.expr (printf "${1}{%s,${2}}" $matcher) }}
      {{- $_ := set $rule "expr" (replace ",}" "}" $expr) }}
      {{- /* Aggregation drops the namespace, by which the operator's Alertmanager routes. */}}
      {{- $_ := set $rule.labels "namespace" $.Release.Namespace }}
    {{- end }}
    {{- $_ := mergeOverwrite $rule.labels ($values.alertLabels | default dict) }}
    {{- if not (has $rule.alert ($values.disabled | default list)) }}
      {{- $rules = append $rules $rule }}
    {{- end }}
  {{- end }}
  {{- $_ := set $group "rules" $rules }}
{{- end }}
{{- with $unknown }}
{{- fail (printf "prometheusRule.disabled: there is no alert %q; docs/reference/alerts.md lists them" (first .)) }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "outrider.metadata" (list . (include "outrider.fullname" .) $values.labels) | nindent 2 }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
