{{- include "whippet.checkTLSSwitch" . }}
{{- with include "whippet.peerTLS" . }}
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
{{- /* Even an empty value hides a variable from envFrom, so it is written only on request. Helm 3 removes no key from a kept object. */}}
{{- if eq . "true" }}
data: {tls: "true"}
{{- else if eq (toString $.Values.tls.betweenNodes) "false" }}
data: {tls: ""}
{{- end }}
{{- end }}
