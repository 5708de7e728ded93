# For clients: any node that can serve them.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "whippet.name" . }}
  labels: {{- include "whippet.labels" . | nindent 4 }}
  {{- with (.Values.service).annotations }}
  annotations: {{- include "whippet.podStrings" (dict "name" "service.annotations" "own" dict "added" .) | nindent 4 }}
  {{- end }}
spec:
  {{- with (.Values.service).type }}
  type: {{ . }}
  {{- end }}
  selector: {{- include "whippet.selector" . | nindent 4 }}
  ports:
    - {name: tcp, port: 8090, targetPort: tcp}
    - {name: http, port: 3000, targetPort: http}
    - {name: websocket, port: 8092, targetPort: websocket}
    - {name: quic, port: 8080, targetPort: quic, protocol: UDP}
    - {name: kafka, port: 9092, targetPort: kafka}
    {{- if (.Values.schemaRegistry).enabled }}
    - {name: schema-registry, port: 8081, targetPort: schema-registry}
    {{- end }}
---
# The names of the nodes. They find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "whippet.name" . }}-nodes
  labels: {{- include "whippet.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "whippet.selector" . | nindent 4 }}
  ports:
    - {name: tcp, port: 8090, targetPort: tcp}
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: replica, port: 9090, targetPort: replica}
{{- $external := (.Values.kafka).service | default dict }}
{{- if $external.type }}
{{- if not .Values.kafka.advertised }}{{ fail "kafka.service needs kafka.advertised" }}{{ end }}
{{- range $i := until (min (int .Values.nodes) (len .Values.kafka.advertised) | int) }}
{{- $pod := printf "%s-%d" (include "whippet.name" $) $i }}
{{- $port := index $.Values.kafka.advertised $i | splitList ":" | last | int }}
---
# One pod's address in kafka.advertised. A pod that is starting or waiting to stop may lead partitions.
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-kafka
  labels: {{- include "whippet.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  {{- $annotations := include "whippet.podStrings" (dict "name" "kafka.service.annotations" "own" dict "added" .) | fromYaml }}
  annotations:
    {{- range $key, $value := $annotations }}
    {{ $key | quote }}: {{ $value | replace "$(POD_NAME)" $pod | replace "$(POD_INDEX)" (toString $i) | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $external.type }}
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: kafka, port: {{ $port }}, targetPort: kafka-external{{ if eq $external.type "NodePort" }}, nodePort: {{ $port }}{{ end }}}
{{- end }}
{{- else if $external.annotations }}{{ fail "kafka.service.annotations needs kafka.service.type" }}
{{- end }}
