{{- $name := include "whippet.name" . }}
{{- $scheme := ternary "HTTPS" "HTTP" (not (empty .Values.tls.secretName)) }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "whippet.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.nodes }}
  serviceName: {{ $name }}-nodes
  # All at once, since the first start needs a majority. Updates go one by one all the same.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "whippet.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "whippet.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ include (print $.Template.BasePath "/configmap.yaml") . | sha256sum }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "whippet.selector" . | nindent 14 }}
      containers:
        - name: whippet
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [server, --config, /etc/whippet/whippet.toml, --data, /data, --replica-id, $(POD_INDEX)]
          env:
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - name: IGGY_CLUSTER_AUTH_SHARED_SECRET
              valueFrom: {secretKeyRef: {name: {{ .Values.existingSecret | default $name | quote }}, key: cluster-secret}}
            {{- /* The root user of the first start, and of commands that are run in the pod. */}}
            {{- include "whippet.client" (merge (dict "server" "127.0.0.1") .) | nindent 12 }}
            {{- include "whippet.settings" (dict "name" "IGGY" "value" .Values.settings) | indent 12 }}
          ports:
            - {name: tcp, containerPort: 8090}
            - {name: http, containerPort: 3000}
            - {name: websocket, containerPort: 8092}
            - {name: quic, containerPort: 8080, protocol: UDP}
            - {name: kafka, containerPort: 9092}
            {{- if (.Values.kafka).advertised }}
            - {name: kafka-external, containerPort: 9094}
            {{- end }}
            - {name: replica, containerPort: 9090}
          # A pod is not ready before this has succeeded once, so a rolling update or a drain goes on only when the restarted node has caught
          # up. That may take hours with an empty volume, and killing the node would not help.
          startupProbe:
            httpGet: {path: "/readyz?exclude=leaderless", port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 43200
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          # Selects the endpoints of the client Service. With /readyz, one partition without a primary would remove all of them.
          readinessProbe:
            httpGet: {path: /servingz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /etc/whippet/whippet.toml, subPath: whippet.toml}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/whippet/tls}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret: {secretName: {{ . | quote }}}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
