{{- $name := include "whippet.name" . }}
{{- $scheme := ternary "HTTPS" "HTTP" (not (empty .Values.tls.secretName)) }}
{{- $founders := include "whippet.founders" . | int }}
{{- $advertised := (.Values.kafka).advertised | default list }}
{{- $zoneLabel := include "whippet.zoneLabel" . }}
{{- $tiered := .Values.tiered | default dict }}
{{- if $tiered.location }}
{{- if $tiered.claimName }}{{ fail "set either tiered.location or tiered.claimName" }}{{ end }}
{{- if not (hasPrefix "s3://" $tiered.location) }}{{ fail "tiered.location must be s3://BUCKET/PREFIX; for a directory, set tiered.claimName" }}{{ end }}
{{- else if or $tiered.secretName $tiered.serviceAccountName $tiered.caSecretName }}
{{- fail "tiered.secretName, tiered.serviceAccountName and tiered.caSecretName need tiered.location" }}
{{- end }}
{{- /* Kubernetes normalizes sizes, so only whole numbers of the same unit are known to differ. */}}
{{- range lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "volumeClaimTemplates" list }}
{{- $old := toString .spec.resources.requests.storage }}
{{- $new := toString $.Values.storage.size }}
{{- if and (ne $old $new) (eq (regexReplaceAll "^[1-9][0-9]*" $old "") (regexReplaceAll "^[1-9][0-9]*" $new "")) }}
{{- fail (printf "storage.size: a StatefulSet's volume size cannot change from %s to %s. Run \"kubectl -n %s delete statefulset %s --cascade=orphan\", which keeps the pods, and upgrade again without changing nodes. See \"Volume size\" in docs/operations/deploy.md" $old $new $.Release.Namespace $name) }}
{{- end }}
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
      {{- $config := include "whippet.config" (merge (dict "advertised" (slice $advertised 0 (min $founders (len $advertised)))) .) }}
      {{- $labels := include "whippet.labels" . | fromYaml }}
      {{- include "whippet.podMetadata" (dict "labels" $labels "annotations" (dict "checksum/config" (sha256sum $config)) "values" .Values) | nindent 6 }}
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
      {{- include "whippet.scheduling" .Values | indent 6 }}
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
          env: {{- include "whippet.env" (dict "own" (include "whippet.nodeEnv" .) "settings" .Values.settings "all" true) | indent 12 }}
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
            {{- if (.Values.schemaRegistry).enabled }}
            - {name: schema-registry, containerPort: 8081}
            {{- end }}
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
