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

{{- /* The chart's own variables for a node. */}}
{{- define "whippet.nodeEnv" -}}
{{- $name := include "whippet.name" . }}
{{- $peers := printf "%s-nodes.%s.svc:9090" $name .Release.Namespace }}
{{- $tiered := .Values.tiered | default dict }}
- name: POD_INDEX
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
{{- /* These are not in the file, which a pod with the previous image reads if it restarts during an upgrade. */}}
- {name: IGGY_NODE_NAME, value: $(POD_NAME)}
- {name: IGGY_CLUSTER_ADDRESS, value: "$(POD_NAME).{{ $peers }}"}
- {name: IGGY_CLUSTER_JOIN, value: {{ $peers | quote }}}
- {name: IGGY_KAFKA_ADDRESS, value: "0.0.0.0:9092"}
{{- if (.Values.schemaRegistry).enabled }}
- {name: IGGY_SCHEMA_REGISTRY_ADDRESS, value: "0.0.0.0:8081"}
{{- end }}
{{- with include "whippet.zoneLabel" . }}
- name: IGGY_NODE_ZONE
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}
{{- end }}
{{- if or $tiered.location $tiered.claimName }}
- {name: IGGY_TIERED_LOCATION, value: {{ $tiered.location | default "/tiered" | quote }}}
{{- end }}
{{- if $tiered.caSecretName }}
- {name: AWS_CA_BUNDLE, value: /etc/whippet/tiered-ca/ca.crt}
{{- end }}
- name: IGGY_CLUSTER_AUTH_SHARED_SECRET
  valueFrom: {secretKeyRef: {name: {{ .Values.existingSecret | default $name | quote }}, key: cluster-secret}}
{{- /* The root user of the first start, and of commands that are run in the pod. */}}
{{- include "whippet.client" (merge (dict "server" "127.0.0.1") .) | nindent 0 }}
{{- end }}

{{- /*
The variables .own, followed by those of .settings if .all is set. Kubernetes refuses duplicates, so a setting replaces the variable with
its name. It also takes that variable's position, because $(NAME) can refer only to an earlier one.
*/}}
{{- define "whippet.env" -}}
{{- $own := fromYamlArray .own }}
{{- $both := concat $own (include "whippet.settings" (dict "name" "IGGY" "value" .settings) | fromYamlArray) }}
{{- $byName := dict }}
{{- range $both }}{{ $_ := set $byName .name . }}{{ end }}
{{- range ternary $both $own .all }}
{{- with get $byName .name }}
- {{ toJson . }}
{{- end }}
{{- $_ := unset $byName .name }}
{{- end }}
{{- end }}
