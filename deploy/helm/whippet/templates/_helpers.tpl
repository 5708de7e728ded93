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

{{- /*
"true" if the chart can read the cluster. It cannot under "helm template" or Argo CD, where every lookup is empty. Kubernetes puts this
ConfigMap into every namespace. The second lookup is for --create-namespace, whose user may read namespaces.
*/}}
{{- define "whippet.online" -}}
{{- if or (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt") (lookup "v1" "Namespace" "" "kube-system") }}true{{ end }}
{{- end }}

{{- /* The DNS name of the pods' headless Service. */}}
{{- define "whippet.nodesHost" -}}
{{ include "whippet.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- /* The value of podSpread. A cluster that exists, or whose volumes do, keeps its own: a stricter rule could leave a pod without a machine. */}}
{{- define "whippet.podSpread" -}}
{{- $name := include "whippet.name" . }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- if .Values.podSpread }}{{ .Values.podSpread }}
{{- else if $installed }}{{ dig "metadata" "annotations" "whippet/pod-spread" "preferred" $installed }}
{{- else if and (include "whippet.online" .) (not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name))) }}initial
{{- else }}preferred
{{- end }}
{{- end }}

{{- /*
A Secret named .name with the random values .data, unless it already has values. Without cluster access each rendering has other values,
so Kubernetes is told to refuse a change.
*/}}
{{- define "whippet.generatedSecret" -}}
{{- $installed := lookup "v1" "Secret" .root.Release.Namespace .name }}
{{- $online := include "whippet.online" .root }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .name }}
  labels: {{- include "whippet.labels" .root | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # as the volumes are
    {{- if not $online }}
    argocd.argoproj.io/sync-options: Prune=false
    whippet/note: This Secret cannot change. Before you render and apply the chart again, set {{ .value }}={{ .name }}.
    {{- end }}
{{- if or $installed.immutable (not $online) }}
immutable: true
{{- end }}
data:
  {{- range $key, $value := .data }}
  {{ $key }}: {{ dig "data" $key "" $installed | default (b64enc $value) }}
  {{- end }}
{{- end }}
