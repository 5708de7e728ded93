{{- /* The chart's labels or annotations .own, and those that the value .name adds in .added. Kubernetes accepts only strings. */}}
{{- define "whippet.podStrings" -}}
{{- $all := deepCopy .own }}
{{- range $key, $value := .added }}
{{- if hasKey $all $key }}{{ fail (printf "%s: the chart sets %s itself; use another key" $.name $key) }}{{ end }}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $all $key (ternary $value (toJson $value) (kindIs "string" $value)) }}{{ end }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{- /* The metadata of a pod: the chart's .labels and .annotations, and those of .values. */}}
{{- define "whippet.podMetadata" -}}
labels: {{- include "whippet.podStrings" (dict "name" "podLabels" "own" .labels "added" .values.podLabels) | nindent 2 }}
annotations: {{- include "whippet.podStrings" (dict "name" "podAnnotations" "own" .annotations "added" .values.podAnnotations) | nindent 2 }}
{{- end }}

{{- /* The scheduling fields of a pod, from the values of the nodes or of the jobs. */}}
{{- define "whippet.scheduling" -}}
{{- range $field := list "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
{{- with index $ $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- /*
The values for the pods of jobs. The defaults are here because "helm upgrade --reuse-values" does not read a newer values.yaml.
Jobs do not inherit pod anti-affinity: a rule that keeps the nodes apart could leave no machine for a job.
*/}}
{{- define "whippet.jobValues" -}}
{{- $values := pick .Values "podLabels" "podAnnotations" "nodeSelector" "tolerations" "priorityClassName" }}
{{- $_ := set $values "affinity" (pick (.Values.affinity | default dict) "nodeAffinity") }}
{{- /* A ResourceQuota that requires a CPU limit of the nodes requires one of the jobs too. */}}
{{- $limits := merge (dict "memory" "1Gi") (pick ((.Values.resources | default dict).limits | default dict) "cpu") }}
{{- $_ = set $values "resources" (dict "requests" (dict "cpu" "50m" "memory" "128Mi") "limits" $limits) }}
{{- range $key, $value := .Values.jobs }}{{ $_ = set $values $key $value }}{{ end }}
{{- toJson $values }}
{{- end }}

{{- /* The metadata of the pod of the job .job. With the nodes' labels, the Service would send clients to it. */}}
{{- define "whippet.jobMetadata" -}}
{{- $labels := dict "app.kubernetes.io/name" (print "whippet-" .job) }}
{{- include "whippet.podMetadata" (dict "labels" $labels "annotations" dict "values" (include "whippet.jobValues" .root | fromJson)) }}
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
{{- include "whippet.scheduling" (include "whippet.jobValues" . | fromJson) }}
{{- end }}

{{- /* What the containers of jobs have in common: the command line, logged in at the client Service. */}}
{{- define "whippet.jobContainer" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
resources: {{- (include "whippet.jobValues" . | fromJson).resources | toYaml | nindent 2 }}
{{- $client := include "whippet.client" (merge (dict "server" (printf "%s.%s.svc" (include "whippet.name" .) .Release.Namespace)) .) }}
env: {{- include "whippet.env" (dict "own" $client "settings" .Values.settings "all" false) | indent 2 }}
{{- end }}
