{{- include "whippet.checkTLSSwitch" . }}
{{- /* Without cluster access a switch cannot be refused, so the record is not written: it would outlast the revert. */}}
{{- with and (include "whippet.online" .) (include "whippet.peerTLS" .) }}
# Whether the links between nodes are encrypted. The pods read it from here, so that it outlives an uninstallation, as the volumes do, and
# a rendering that cannot know it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "whippet.name" $ }}-peers
  labels: {{- include "whippet.labels" $ | nindent 4 }}
    app.kubernetes.io/component: peers
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
{{- /* Even an empty value hides a variable from envFrom, so it is written only where needed. Helm 3 removes no key from a kept object. */}}
{{- if eq . "true" }}
data: {tls: "true"}
{{- else if or (eq (toString $.Values.tls.betweenNodes) "false") (include "whippet.recordedPeerTLS" $) }}
data: {tls: ""}
{{- end }}
{{- end }}
