{{- /* "helm upgrade --reuse-values" from an older chart has no upgradeCheck at all. */}}
{{- $check := .Values.upgradeCheck | default dict }}
{{- if dig "enabled" true $check }}
{{- $name := include "whippet.name" . }}
{{- $seconds := dig "timeoutSeconds" 120 $check | int }}
{{- $deadline := add $seconds 120 }}{{/* with time to pull the image */}}
{{- if and .Release.IsUpgrade (include "whippet.online" .) }}{{ include "whippet.requireObjects" . }}{{ end }}
# Validates the new settings with the new image, as the first pod would read them, and the file of apply.
{{ include "whippet.hookJob" (dict "root" . "job" "settings" "on" "pre-upgrade" "weight" -1 "seconds" $deadline "fsGroup" true) }}
      containers:
        - name: check
          args: [server, --config, /etc/whippet/whippet.toml, --data, /data, --replica-id, "0", --check-config]
          {{- include "whippet.container" . | nindent 10 }}
          resources: {{- (include "whippet.jobValues" . | fromJson).resources | toYaml | nindent 12 }}
          {{- $own := include "whippet.nodeEnv" (merge (dict "placeholders" true) .) }}
          env: {{- include "whippet.env" (dict "root" . "own" $own "all" true "secret" "hooks") | indent 12 }}
          {{- include "whippet.envFrom" . | indent 10 }}
          volumeMounts: {{- include "whippet.fileMounts" . | nindent 12 }}
        {{- if (.Values.apply).file }}
        - name: apply
          args: [kubernetes, parse, /etc/whippet/apply/apply.toml]
          {{- include "whippet.container" . | nindent 10 }}
          resources: {{- (include "whippet.jobValues" . | fromJson).resources | toYaml | nindent 12 }}
          volumeMounts: [{name: whippet-apply, mountPath: /etc/whippet/apply}]
        {{- end }}
      volumes:
        {{- if (.Values.apply).file }}
        - name: whippet-apply
          secret: {secretName: {{ $name }}-hooks, items: [{key: apply.toml, path: apply.toml}]}
        {{- end }}
        - name: config
          secret: {secretName: {{ $name }}-hooks, items: [{key: whippet.toml, path: whippet.toml}]}
        {{- include "whippet.fileVolumes" . | indent 8 }}
{{- /* If the last rollout is stuck at its first pod, this one begins by replacing that pod, and is probably its correction. */}}
{{- $status := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "status" dict }}
{{- $rolling := and (ne (toString $status.currentRevision) (toString $status.updateRevision)) (eq (int $status.updatedReplicas) 1) }}
{{- if not (and $rolling (eq (add $status.readyReplicas 1) (int64 $status.replicas))) }}
---
# A StatefulSet starts its rolling update with the last pod even while another one is down. That pod would wait, but not for ever.
{{ include "whippet.hookJob" (dict "root" . "job" "pre-upgrade" "on" "pre-upgrade" "weight" 0 "seconds" $deadline) }}
      {{- $arguments := list "kubernetes" "check" "--service" (include "whippet.nodesHost" .) "--limit" (print $seconds "s") }}
      {{- include "whippet.command" (merge (dict "name" "check" "arguments" $arguments "early" true) .) | nindent 6 }}
{{- end }}
{{- end }}
