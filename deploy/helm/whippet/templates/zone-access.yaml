{{- if .Values.zoneFromMachine }}
{{- if not (include "whippet.zoneLabel" .) }}{{ fail "zoneFromMachine needs zoneLabel" }}{{ end }}
{{- $name := include "whippet.name" . }}
{{- $role := printf "whippet:%s:%s" .Release.Namespace $name }}
{{- if not (.Values.tiered).serviceAccountName }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "whippet.labels" . | nindent 4 }}
---
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "whippet.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{- include "whippet.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role | quote }}}
subjects:
  - {kind: ServiceAccount, name: {{ (.Values.tiered).serviceAccountName | default $name | quote }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
