{{- /* Without cluster access there is no "helm test", and "kubectl apply" would run the pod at once. */}}
{{- if include "whippet.online" . }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "whippet.name" . }}-test
  {{- $metadata := include "whippet.jobMetadata" (dict "job" "test" "root" .) | fromYaml }}
  {{- $_ := set $metadata.annotations "helm.sh/hook" "test" }}
  {{- toYaml $metadata | nindent 2 }}
spec:
  activeDeadlineSeconds: 300
  {{- include "whippet.jobPod" . | nindent 2 }}
  {{- include "whippet.command" (merge (dict "name" "test" "arguments" (list "kubernetes" "test")) .) | nindent 2 }}
{{- end }}
