{{- /* "true" if the ConfigMap NAME-peers says that the links are encrypted. */}}
{{- define "whippet.recordedPeerTLS" -}}
{{- lookup "v1" "ConfigMap" .Release.Namespace (print (include "whippet.name" .) "-peers") | dig "data" "tls" "" }}
{{- end }}

{{- /*
"true" if the chart has had the nodes encrypt their links so far. Earlier charts did so only with tls.secretName. If the installed pods do
not read the record, another installation has left it.
*/}}
{{- define "whippet.installedPeerTLS" -}}
{{- $name := include "whippet.name" . }}
{{- $nodes := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $applies := empty $nodes }}
{{- range dig "spec" "template" "spec" "containers" list $nodes }}
{{- range .env }}{{ if eq (dig "valueFrom" "configMapKeyRef" "name" "" .) (print $name "-peers") }}{{ $applies = true }}{{ end }}{{ end }}
{{- end }}
{{- $recorded := and $applies (include "whippet.recordedPeerTLS" .) }}
{{- $config := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "whippet.toml" "" }}
{{- if or $recorded (contains "cluster.tls = " $config) }}true{{ end }}
{{- end }}

{{- /*
The value of tls.betweenNodes: "true", "false", or empty if it is unknown. A cluster that exists, or whose volumes do, keeps its own,
because nodes with and without TLS cannot communicate.
*/}}
{{- define "whippet.peerTLS" -}}
{{- $name := include "whippet.name" . }}
{{- $given := toString .Values.tls.betweenNodes }}
{{- if and .Values.tls.secretName (eq $given "false") }}{{ fail "tls.secretName also encrypts the links between nodes: remove tls.betweenNodes=false" }}
{{- else if .Values.tls.secretName }}true
{{- else if has $given (list "true" "false") }}{{ $given }}
{{- else if not (include "whippet.online" .) }}
{{- else if or (lookup "v1" "ConfigMap" .Release.Namespace $name) (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name)) }}
{{- include "whippet.installedPeerTLS" . | default "false" }}
{{- else }}true
{{- end }}
{{- end }}

{{- /* Fails if a rolling update would enable or disable TLS. The setting cluster.tls.enabled overrides the chart. */}}
{{- define "whippet.checkTLSSwitch" -}}
{{- $name := include "whippet.name" . }}
{{- $nodes := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $replicas := dig "spec" "replicas" 0 $nodes | int }}
{{- if and $replicas (gt (max $replicas (int .Values.nodes)) 1) }}
{{- $variable := "IGGY_CLUSTER_TLS_ENABLED" }}
{{- $before := include "whippet.installedPeerTLS" . }}
{{- range $nodes.spec.template.spec.containers }}
{{- range .env }}{{ if and (eq .name $variable) .value }}{{ $before = .value }}{{ end }}{{ end }}
{{- end }}
{{- $after := include "whippet.settingsByName" . | fromYaml | dig $variable "" | default (include "whippet.peerTLS" .) }}
{{- $clientsBefore := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "whippet.toml" "" | contains "tcp.tls = " }}
{{- $reason := "" }}
{{- if ne (include "whippet.isTrue" $before) (include "whippet.isTrue" $after) }}
{{- $reason = "nodes with and without TLS between them cannot communicate, so this upgrade would split the running cluster" }}
{{- else if and (eq $clientsBefore (empty .Values.tls.secretName)) (dig "enabled" true (.Values.upgradeCheck | default dict)) }}
{{- $reason = "tls.secretName cannot be added or removed in a rolling update, because clients connect to all nodes" }}
{{- end }}
{{- with $reason }}
{{- fail (printf "%s. Save the values with \"helm get values\", run \"helm -n %s uninstall %s --cascade foreground --wait\", which keeps the volumes, and install it again with the new value. See docs/operations/kubernetes.md#tls" . $.Release.Namespace $.Release.Name) }}
{{- end }}
{{- end }}
{{- end }}
