# For clients: any node that can serve them.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "whippet.name" . }}
  labels: {{- include "whippet.labels" . | nindent 4 }}
spec:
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
