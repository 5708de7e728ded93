# What the hooks need of the new revision, whose ConfigMap and Secrets do not exist yet.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "whippet.name" . }}-hooks
  labels: {{- include "whippet.labels" . | nindent 4 }}
  annotations: {{- include "whippet.hook" (dict "on" "pre-upgrade,pre-rollback" "weight" -2) | nindent 4 }}
{{- $files := dict "whippet.toml" (include "whippet.config" . | b64enc) }}
{{- with (.Values.apply).file }}{{ $_ := set $files "apply.toml" (b64enc .) }}{{ end }}
data: {{- merge $files (include "whippet.secretSettings" . | fromYaml) | toYaml | nindent 2 }}
