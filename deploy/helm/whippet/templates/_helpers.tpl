{{- /* A release's name may begin with a digit and contain dots; that of a Service may not. */}}
{{- define "whippet.name" -}}
{{- $release := .Release.Name | replace "." "-" }}
{{- $name := ternary ($release | trunc 50 | trimSuffix "-") (printf "%s-whippet" ($release | trunc 42 | trimSuffix "-")) (contains "whippet" $release) }}
{{- /* Where Kubernetes has accepted a leading digit, the name stays, and with it the volumes. */}}
{{- if and (regexMatch "^[0-9]" $name) (not (lookup "v1" "Service" .Release.Namespace $name)) }}
{{- $name = printf "whippet-%s" $release | trunc 50 | trimSuffix "-" }}
{{- end }}
{{- $name }}
{{- end }}

{{- /* The name of a CronJob has at most 52 characters. */}}
{{- define "whippet.backupName" -}}
{{- $name := include "whippet.name" . }}
{{- if gt (len $name) 45 }}{{ $name = printf "%s-%s" (trunc 36 $name) (sha256sum $name | trunc 8) }}{{ end }}
{{- $name }}-backup
{{- end }}

{{- define "whippet.selector" -}}
app.kubernetes.io/name: whippet
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "whippet.labels" -}}
{{ include "whippet.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- /* "helm upgrade --reuse-values" from an older chart has no zoneLabel at all. */}}
{{- define "whippet.zoneLabel" -}}
{{- ternary .Values.zoneLabel "topology.kubernetes.io/zone" (hasKey .Values "zoneLabel") | default "" }}
{{- end }}
