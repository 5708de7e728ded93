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

{{- /* Variables with which a command in a pod logs in to .server. */}}
{{- define "whippet.client" -}}
{{- $secret := .Values.existingSecret | default (include "whippet.name" .) | quote -}}
- name: IGGY_ROOT_USERNAME
  valueFrom: {secretKeyRef: {name: {{ $secret }}, key: root-username}}
- name: IGGY_ROOT_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ $secret }}, key: root-password}}
- name: WHIPPET_CONNECT
  {{- if .Values.tls.secretName }}
  value: iggy+tls://$(IGGY_ROOT_USERNAME):$(IGGY_ROOT_PASSWORD)@{{ .server }}:8090?tls_domain={{ include "whippet.name" . }}.{{ .Release.Namespace }}.svc&tls_ca_file=/etc/whippet/tls/ca.crt
  {{- else }}
  value: iggy://$(IGGY_ROOT_USERNAME):$(IGGY_ROOT_PASSWORD)@{{ .server }}:8090
  {{- end }}
{{- end }}

{{- /*
The variables for .value, a part of the settings whose variable is .name. "a.b" and b within a are the same key. The elements of a list of
tables are numbered; other lists are written as JSON if they are empty, since an empty variable counts as not set.
*/}}
{{- define "whippet.settings" -}}
{{- if kindIs "invalid" .value }}
{{- else if or (kindIs "map" .value) (and (kindIs "slice" .value) (kindIs "map" (last .value))) }}
{{- range $key, $value := .value }}
{{- include "whippet.settings" (dict "name" (printf "%s_%s" $.name (toString $key | replace "." "_" | upper)) "value" $value) }}
{{- end }}
{{- else }}
- name: {{ .name }}
  {{- if or (kindIs "float64" .value) (and (kindIs "slice" .value) (empty .value)) }}
  value: {{ toJson .value | quote }}{{/* a number must not become 1e+07 */}}
  {{- else }}
  value: {{ .value | join "," | quote }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* What the pods of jobs have in common. */}}
{{- define "whippet.jobPod" -}}
restartPolicy: Never
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* What the containers of jobs have in common: the command line, logged in at the client Service. */}}
{{- define "whippet.jobContainer" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
env:
  {{- include "whippet.client" (merge (dict "server" (printf "%s.%s.svc" (include "whippet.name" .) .Release.Namespace)) .) | nindent 2 }}
{{- end }}
