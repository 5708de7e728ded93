{{- $name := include "whippet.name" . }}
{{- $nodes := int .Values.nodes }}
{{- $installed := include "whippet.installedNodes" . | int }}
{{- $seconds := (.Values.drain).timeoutSeconds | default 21600 | int }}
{{- $limit := list "--limit" (print $seconds "s") }}
{{- $commands := dict }}
{{- if include "whippet.oldImage" . }}
{{- range untilStep $nodes $installed 1 }}
{{- $_ := set $commands (print "node-" .) (concat (list "cluster" "remove-node" (print $name "-" .) "--if-exists") $limit) }}
{{- end }}
{{- else }}
{{- $_ := set $commands "drain" (concat (list "kubernetes" "drain" "--statefulset" $name "--nodes" $nodes "--service" (include "whippet.nodesHost" .)) $limit) }}
{{- end }}
{{- if $commands }}
{{- /* A rollback to this revision may come from any size. The upgrade to it needs no drain if it is known to remove no pod. */}}
{{- $on := ternary "pre-rollback" "pre-upgrade,pre-rollback" (and (gt $installed 0) (le $installed $nodes)) }}
# Removes nodes from the cluster before their pods are deleted.
{{ include "whippet.hookJob" (dict "root" . "job" "drain" "on" $on "weight" 1 "seconds" $seconds) }}
      {{- include "whippet.commands" (merge (dict "commands" $commands "early" true) .) | nindent 6 }}
{{- end }}
