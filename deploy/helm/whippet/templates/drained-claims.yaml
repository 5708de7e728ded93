{{- /*
A removed node's volume is obsolete, so the upgrade that has drained a node deletes its claim. Helm does that with the user's own
permissions, because it deletes a hook when it has succeeded. Post-upgrade hooks run only after the drain, and never in a rollback or with
--no-hooks. A claim that stays is emptied when a pod uses it again.
*/}}
{{- $method := include "whippet.claimDeletion" . }}
{{- range include "whippet.drainedClaims" . | fromJsonArray }}
{{- if $method }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ . }}
  annotations:
    helm.sh/hook: post-upgrade
    helm.sh/hook-delete-policy: {{ if eq $method "replace" }}before-hook-creation,hook-failed,{{ end }}hook-succeeded
{{- if eq $method "replace" }}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: whippet-placeholder # no such class exists, so no volume is provisioned or bound
  resources:
    requests:
      storage: 1Mi
{{- end }}
{{- end }}
{{- end }}
