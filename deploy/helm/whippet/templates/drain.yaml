{{- $drain := .Values.drain | default dict }}
{{- if dig "enabled" true $drain }}
{{- $name := include "whippet.name" . }}
{{- $nodes := int .Values.nodes }}
{{- $installed := include "whippet.installedNodes" . | int }}
{{- $seconds := $drain.timeoutSeconds | default 21600 | int }}
{{- $limit := list "--limit" (print $seconds "s") }}
{{- $command := concat (list "kubernetes" "drain" "--prefix" (print $name "-") "--nodes" $nodes "--service" (include "whippet.nodesHost" .)) $limit }}
{{- $hooks := dict }}{{/* the arguments of each hook */}}
{{- /* Claims are deleted after a known scale-down, so the cluster must confirm it. An unknown size may be that of no cluster at all. */}}
{{- if gt $installed $nodes }}{{ $_ := set $hooks "pre-upgrade" (append $command "--require-cluster") }}
{{- else if eq $installed 0 }}{{ $_ := set $hooks "pre-upgrade" $command }}
{{- end }}
{{- /* A rollback to this revision may come from any size, or from a drain that has timed out. */}}
{{- if include "whippet.online" . }}{{ $_ := set $hooks "pre-rollback" (append $command "--keep-others") }}{{ end }}
{{- range $on, $arguments := $hooks }}
---
# Removes nodes from the cluster before their pods are deleted.
{{ include "whippet.hookJob" (dict "root" $ "job" "drain" "on" $on "weight" 1 "seconds" $seconds) }}
      {{- include "whippet.command" (merge (dict "name" "drain" "arguments" $arguments "early" true) $) | nindent 6 }}
{{- end }}
{{- end }}
