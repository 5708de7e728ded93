{{- $apply := .Values.apply | default dict }}
{{- if $apply.file }}
{{- if regexMatch `(?i)(^|[^\w-])password["']?[ \t]*=[ \t]*[^\s{]` $apply.file }}
{{- fail "apply.file has a password key, which a ConfigMap would expose: remove it, also from comments, and use password_env with apply.envFrom" }}
{{- end }}
{{- /* With the digest in its name, a job cannot get the file of another revision from a kubelet's cache. */}}
{{- $name := printf "%s-apply-%s" (include "whippet.name" .) (sha256sum $apply.file | trunc 8) }}
{{- $command := list "kubernetes" "apply" "/etc/whippet/apply/apply.toml" (printf "--nodes=%d" (int .Values.nodes)) }}
{{- if $apply.pruneACLs }}{{ $command = append $command "--prune-acls" }}{{ end }}
{{- if $apply.allowDeletion }}{{ $command = append $command "--allow-deletion" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "whippet.labels" . | nindent 4 }}
    app.kubernetes.io/component: apply
data:
  apply.toml: {{ quote $apply.file }}
---
# Makes the cluster match the file. It may run while pods restart, so it is retried. It precedes the hooks that delete volume claims, whose
# placeholders would stay if it failed after them.
{{- $seconds := $apply.timeoutSeconds | default 1800 }}
{{ include "whippet.hookJob" (dict "root" . "job" "apply" "on" "post-install,post-upgrade" "weight" -1 "seconds" $seconds "retries" 2) }}
      containers:
        - name: apply
          args: {{ toJson $command }}
          {{- include "whippet.jobContainer" . | nindent 10 }}
          {{- with $apply.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - {name: apply, mountPath: /etc/whippet/apply}
            {{- if .Values.tls.secretName }}
            {{- include "whippet.caMount" . | nindent 12 }}
            {{- end }}
      volumes:
        - {name: apply, configMap: {name: {{ $name }}}}
        {{- include "whippet.tlsVolume" . | indent 8 }}
{{- end }}
