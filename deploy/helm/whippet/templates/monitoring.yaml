{{- $monitoring := .Values.monitoring | default dict }}
{{- if $monitoring.enabled }}
{{- $name := include "whippet.name" . }}
{{- $labels := include "whippet.podStrings" (dict "name" "monitoring.labels" "own" (include "whippet.labels" . | fromYaml) "added" $monitoring.labels) }}
{{- if hasKey (include "whippet.settingsByName" . | fromYaml) "IGGY_HTTP_METRICS_TOKEN" }}
{{- fail "with monitoring.enabled, put the setting http.metrics.token into a Secret, and name that in monitoring.secretName" }}
{{- end }}
{{- if not $monitoring.secretName }}
{{- include "whippet.generatedSecret" (dict "root" . "name" (print $name "-metrics") "value" "monitoring.secretName" "data" (dict "token" (randAlphaNum 32))) }}
---
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "whippet.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: {{ dig "IGGY_HTTP_METRICS_ENDPOINT" "" (include "whippet.settingsByName" . | fromYaml) | default "/metrics" | quote }}
      authorization:
        credentials: {name: {{ $monitoring.secretName | default (print $name "-metrics") | quote }}, key: token}
      {{- with .Values.tls.secretName }}
      {{- $keys := lookup "v1" "Secret" $.Release.Namespace (toString .) | dig "data" dict }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ $.Release.Namespace }}.svc
        ca:
          secret: {name: {{ . | quote }}, key: {{ if and $keys (not (hasKey $keys "ca.crt")) }}tls.crt{{ else }}ca.crt{{ end }}}
      {{- end }}
      # The rules expect one job for each cluster, beginning with "whippet". A pod's name outlasts its address.
      relabelings:
        - {targetLabel: job, replacement: "whippet/{{ .Release.Namespace }}/{{ $name }}"}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- if dig "alerts" true $monitoring }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec: {{- .Files.Get "alerts.yaml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- end }}
