{{- $name := include "whippet.name" . }}
{{- $scheme := ternary "HTTPS" "HTTP" (not (empty .Values.tls.secretName)) }}
{{- $founders := include "whippet.founders" . | int }}
{{- $advertised := (.Values.kafka).advertised | default list }}
{{- $peers := printf "%s-nodes.%s.svc:9090" $name .Release.Namespace }}
{{- /* "helm upgrade --reuse-values" from an older chart has no zoneLabel at all. */}}
{{- $zoneLabel := ternary .Values.zoneLabel "topology.kubernetes.io/zone" (hasKey .Values "zoneLabel") }}
{{- $tiered := .Values.tiered | default dict }}
{{- if $tiered.location }}
{{- if $tiered.claimName }}{{ fail "set either tiered.location or tiered.claimName" }}{{ end }}
{{- if not (hasPrefix "s3://" $tiered.location) }}{{ fail "tiered.location must be s3://BUCKET/PREFIX; for a directory, set tiered.claimName" }}{{ end }}
{{- else if or $tiered.secretName $tiered.serviceAccountName $tiered.caSecretName }}
{{- fail "tiered.secretName, tiered.serviceAccountName and tiered.caSecretName need tiered.location" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "whippet.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.nodes }}
  serviceName: {{ $name }}-nodes
  # The first start needs all founders, and removed nodes are unready until their pods are deleted. Updates still go one by one.
  podManagementPolicy: Parallel
  # This policy also applies to "kubectl scale", so it deletes nothing. The claims of drained nodes are deleted by a hook.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels: {{- include "whippet.selector" . | nindent 6 }}
  # Nothing in here may depend on the number of nodes, or scaling would restart every pod.
  template:
    metadata:
      labels: {{- include "whippet.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "whippet.config" (merge (dict "advertised" (slice $advertised 0 (min $founders (len $advertised)))) .) | sha256sum }}
    spec:
      automountServiceAccountToken: false
      {{- with $tiered.serviceAccountName }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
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
        {{- if $zoneLabel }}
        - maxSkew: 1
          topologyKey: {{ $zoneLabel | quote }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "whippet.selector" . | nindent 14 }}
        {{- end }}
      containers:
        - name: whippet
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          # A pod whose index is not in cluster.nodes joins the cluster.
          args: [server, --config, /etc/whippet/whippet.toml, --data, /data, --replica-id, $(POD_INDEX)]
          env:
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- /* These are not in the file, which a pod with the previous image reads if it restarts during an upgrade. */}}
            - {name: IGGY_NODE_NAME, value: $(POD_NAME)}
            - {name: IGGY_CLUSTER_ADDRESS, value: "$(POD_NAME).{{ $peers }}"}
            - {name: IGGY_CLUSTER_JOIN, value: {{ $peers | quote }}}
            - {name: IGGY_KAFKA_ADDRESS, value: "0.0.0.0:9092"}
            {{- with $zoneLabel }}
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
            {{- include "whippet.client" (merge (dict "server" "127.0.0.1") .) | nindent 12 }}
            {{- include "whippet.settings" (dict "name" "IGGY" "value" .Values.settings) | indent 12 }}
          {{- with $tiered.secretName }}
          envFrom:
            - secretRef: {name: {{ . | quote }}}
          {{- end }}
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
            {{- if (.Values.kafka).clientCASecretName }}
            - {name: client-ca, mountPath: /etc/whippet/client-ca}
            {{- end }}
            {{- if (.Values.mirror).profilesSecretName }}
            - {name: mirrors, mountPath: /etc/whippet/mirrors}
            {{- end }}
            {{- if $tiered.caSecretName }}
            - {name: tiered-ca, mountPath: /etc/whippet/tiered-ca}
            {{- end }}
            {{- if $tiered.claimName }}
            - {name: tiered, mountPath: /tiered}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret: {secretName: {{ . | quote }}}
        {{- end }}
        {{- with (.Values.kafka).clientCASecretName }}
        - name: client-ca
          secret: {secretName: {{ . | quote }}, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
        {{- with (.Values.mirror).profilesSecretName }}
        - name: mirrors
          secret: {secretName: {{ . | quote }}}
        {{- end }}
        {{- with $tiered.caSecretName }}
        - name: tiered-ca
          secret: {secretName: {{ . | quote }}, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
        {{- with $tiered.claimName }}
        - name: tiered
          persistentVolumeClaim: {claimName: {{ . | quote }}}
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
