apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "whippet.name" . }}
  labels: {{- include "whippet.labels" . | nindent 4 }}
data:
  whippet.toml: |
    tcp.address = "0.0.0.0:8090"
    http.address = "0.0.0.0:3000"
    websocket.address = "0.0.0.0:8092"
    quic.address = "0.0.0.0:8080"
    {{- if .Values.tls.secretName }}
    {{- range list "tcp.tls" "http.tls" "websocket.tls" "kafka.tls" }}
    {{ . }} = { enabled = true, cert_file = "/etc/whippet/tls/tls.crt", key_file = "/etc/whippet/tls/tls.key" }
    {{- end }}
    quic.certificate = { cert_file = "/etc/whippet/tls/tls.crt", key_file = "/etc/whippet/tls/tls.key" }
    cluster.tls = { enabled = true, self_signed = true } # the nodes know each other by the cluster's secret
    {{- end }}
    {{- with (.Values.kafka).advertised }}
    {{- if ne (len .) (int $.Values.nodes) }}{{ fail (printf "kafka.advertised has %d addresses, expected one for each of the %d nodes" (len .) (int $.Values.nodes)) }}{{ end }}
    kafka.listeners = [{ name = "external", address = "0.0.0.0:9094", tls = {{ not (empty $.Values.tls.secretName) }}, advertised = {{ toJson . }} }]
    {{- end }}
    cluster.enabled = true
    cluster.name = "{{ .Release.Namespace }}/{{ include "whippet.name" . }}"
    cluster.auth.enabled = true
    cluster.nodes = [
    {{- range $i := until (int .Values.nodes) }}
    {{- $name := printf "%s-%d" (include "whippet.name" $) $i }}
      { name = "{{ $name }}", ip = "{{ $name }}.{{ include "whippet.name" $ }}-nodes.{{ $.Release.Namespace }}.svc", replica_id = {{ $i }}, ports = { tcp = 8090, tcp_replica = 9090, http = 3000, quic = 8080, websocket = 8092, kafka = 9092 } },
    {{- end }}
    ]
