{{- $name := include "whippet.name" . }}
{{- $leaving := untilStep (int .Values.nodes) (include "whippet.installedNodes" . | int) 1 }}
{{- if $leaving }}
{{- $seconds := (.Values.drain).timeoutSeconds | default 21600 | int }}
# Removes nodes from the cluster before their pods are deleted. They drain together, so that no replica moves twice.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-drain
  labels: {{- include "whippet.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: "1" # after the upgrade check
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded # a failed job stays, with its log
spec:
  backoffLimit: 0 # "remove-node --undo" fails the pod, and a retry would drain the node again
  activeDeadlineSeconds: {{ $seconds }}
  template:
    metadata: {{- include "whippet.jobMetadata" (dict "job" "drain" "root" .) | nindent 6 }}
    spec:
      {{- include "whippet.jobPod" . | nindent 6 }}
      containers:
        {{- range $leaving }}
        - name: node-{{ . }}
          args: [cluster, remove-node, {{ $name }}-{{ . }}, --if-exists, --limit, {{ $seconds }}s]
          {{- include "whippet.jobContainer" $ | nindent 10 }}
          {{- if $.Values.tls.secretName }}
          volumeMounts:
            - {name: tls, mountPath: /etc/whippet/tls}
          {{- end }}
        {{- end }}
      {{- with .Values.tls.secretName }}
      volumes:
        - name: tls
          secret: {secretName: {{ . | quote }}, items: [{key: ca.crt, path: ca.crt}]}
      {{- end }}
{{- end }}
