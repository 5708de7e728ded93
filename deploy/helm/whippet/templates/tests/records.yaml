{{- /* Without cluster access there is no "helm test", and "kubectl apply" would run the pod at once. */}}
{{- if and (include "whippet.online" .) (not (include "whippet.oldImage" .)) }}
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
  {{- include "whippet.commands" (merge (dict "commands" (dict "test" (list "kubernetes" "test"))) .) | nindent 2 }}
{{- end }}
