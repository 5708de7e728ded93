{{- $name := include "whippet.name" . }}
{{- if not .Values.existingSecret }}
{{- $data := dict "root-username" "iggy" "root-password" (randAlphaNum 24) "cluster-secret" (randAlphaNum 48) }}
{{- include "whippet.generatedSecret" (dict "root" . "name" $name "value" "existingSecret" "data" $data) }}
{{- end }}
{{- with include "whippet.secretSettings" . | fromYaml }}
---
# The settings that are secrets, which a pod's specification must not show.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-settings
  labels: {{- include "whippet.labels" $ | nindent 4 }}
data: {{- toYaml . | nindent 2 }}
{{- end }}
