{{- $drain := .Values.drain | default dict }}
{{- if dig "enabled" true $drain }}
{{- $name := include "whippet.name" . }}
{{- $nodes := int .Values.nodes }}
{{- $installed := include "whippet.installedNodes" . | int }}
{{- $seconds := $drain.timeoutSeconds | default 21600 | int }}
{{- $limit := list "--limit" (print $seconds "s") }}
{{- $command := concat (list "kubernetes" "drain" "--prefix" (print $name "-") "--nodes" $nodes "--service" (include "whippet.nodesHost" .)) $limit }}
{{- $hooks := dict }}{{/* the commands of each hook */}}
{{- if include "whippet.oldImage" . }}
{{- $commands := dict }}
{{- range untilStep $nodes $installed 1 }}
{{- $_ := set $commands (print "node-" .) (concat (list "cluster" "remove-node" (print $name "-" .) "--if-exists") $limit) }}
{{- end }}
{{- if $commands }}{{ $_ := set $hooks "pre-upgrade,pre-rollback" $commands }}{{ end }}
{{- else }}
{{- /* Claims are deleted after a known scale-down, so the cluster must confirm it. An unknown size may be that of no cluster at all. */}}
{{- if gt $installed $nodes }}{{ $_ := set $hooks "pre-upgrade" (dict "drain" (append $command "--require-cluster")) }}
{{- else if eq $installed 0 }}{{ $_ := set $hooks "pre-upgrade" (dict "drain" $command) }}
{{- end }}
{{- /* A rollback to this revision may come from any size, or from a drain that has timed out. */}}
{{- if include "whippet.online" . }}{{ $_ := set $hooks "pre-rollback" (dict "drain" (append $command "--keep-others")) }}{{ end }}
{{- end }}
{{- range $on, $commands := $hooks }}
---
# Removes nodes from the cluster before their pods are deleted.
{{ include "whippet.hookJob" (dict "root" $ "job" "drain" "on" $on "weight" 1 "seconds" $seconds) }}
      {{- include "whippet.commands" (merge (dict "commands" $commands "early" true) $) | nindent 6 }}
{{- end }}
{{- end }}
