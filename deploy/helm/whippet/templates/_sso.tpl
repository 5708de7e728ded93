{{- /* The variables of the trusted issuer that the values under sso describe. It follows the issuers of the settings. */}}
{{- define "whippet.ssoEnv" -}}
{{- $sso := .Values.sso | default dict }}
{{- if $sso.issuer }}
{{- range list "jwksURL" "audience" "clientID" "redirectURL" }}
{{- if not (get $sso .) }}{{ fail (printf "sso.issuer needs sso.%s" .) }}{{ end }}
{{- end }}
{{- $index := 0 }}
{{- range $name, $value := include "whippet.settingsByName" . | fromYaml }}
{{- if and $value (regexMatch "^IGGY_HTTP_JWT_TRUSTED_ISSUERS_[0-9]+_ISSUER$" $name) }}{{ $index = add1 $index }}{{ end }}
{{- end }}
{{- $prefix := printf "IGGY_HTTP_JWT_TRUSTED_ISSUERS_%d_" $index }}
{{- $fields := dict "ISSUER" $sso.issuer "JWKS_URL" $sso.jwksURL "AUDIENCE" $sso.audience "USERNAME_CLAIM" ($sso.usernameClaim | default "sub")
  "USERNAME_PREFIX" ($sso.usernamePrefix | default "sso-") "GROUPS_CLAIM" $sso.groupsClaim
  "CLIENT_ID" $sso.clientID "REDIRECT_URL" $sso.redirectURL
  "SCOPES" $sso.scopes "DISPLAY_NAME" $sso.displayName }}
{{- range $field, $value := $fields }}
{{- if $value }}{{ include "whippet.settings" (dict "name" (print $prefix $field) "value" $value) }}{{ end }}
{{- end }}
{{- with $sso.secretName }}
- name: {{ $prefix }}CLIENT_SECRET
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: client-secret}}
{{- end }}
{{- else }}
{{- range $key, $value := $sso }}{{ if $value }}{{ fail (printf "sso.%s needs sso.issuer" $key) }}{{ end }}{{ end }}
{{- end }}
{{- end }}
