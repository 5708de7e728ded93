{{- /* "helm upgrade --reuse-values" from an older chart has no upgradeCheck at all. */}}
{{- $check := .Values.upgradeCheck | default dict }}
{{- if dig "enabled" true $check }}
{{- $seconds := dig "timeoutSeconds" 120 $check | int }}
# A StatefulSet starts its rolling update with the last pod even while another one is down, which would cost the quorum.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "whippet.name" . }}-pre-upgrade
  labels: {{- include "whippet.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded # a failed job stays, with its log
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ add $seconds 120 }} # with time to pull the image
  template:
    metadata: {{- include "whippet.jobMetadata" (dict "job" "pre-upgrade" "root" .) | nindent 6 }}
    spec:
      {{- include "whippet.jobPod" . | nindent 6 }}
      containers:
        - name: check
          args: [cluster, wait, --limit, {{ $seconds }}s]
          {{- include "whippet.jobContainer" . | nindent 10 }}
      {{- with .Values.tls.secretName }}
          volumeMounts:
            - {name: tls, mountPath: /etc/whippet/tls}
      volumes:
        - name: tls
          secret: {secretName: {{ . | quote }}, items: [{key: ca.crt, path: ca.crt}]}
      {{- end }}
{{- end }}
