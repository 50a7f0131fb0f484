{{/* A node's settings file, with dotted keys. `toToml` would write every number of the values as a fraction. */}}
{{- define "ticketrail.settings" -}}
{{- $any := ternary "[::]" "0.0.0.0" .Values.ipv6 -}}
{{- $all := dict
  "log.format" "json"
  "sqs.signing_key_file" "/etc/ticketrail/secrets/signing.key"
  "tls.certificate" "/etc/ticketrail/secrets/tls.crt"
  "tls.key" "/etc/ticketrail/secrets/tls.key"
  "tls.ca" "/etc/ticketrail/secrets/ca.crt"
  "tls.require" true
  "tls.plain_loopback" false
-}}
{{- $ports := include "ticketrail.ports" . | fromYaml -}}
{{- range omit $ports "clients" "amqps" }}{{ $_ := set $all .setting (printf "%s:%d" $any (int .port)) }}{{ end -}}
{{- with .Values.external }}{{ if and .enabled $ports.kafka -}}
  {{- $host := ternary (printf "[%s]" .host) .host (contains ":" .host) -}}
  {{- $_ := set $all "kafka.shared_address" (printf "%s:%d" $host (int (ternary .nodePorts.kafka 9092 (eq .type "NodePort")))) -}}
{{- end }}{{ end -}}
{{- range $key, $value := pick .Values.archive "endpoint" "region" }}{{ if $value }}{{ $_ := set $all (print "archive." $key) $value }}{{ end }}{{ end -}}
{{- if .Values.archive.useRole }}{{ $_ := set $all "archive.credentials" "instance" }}{{ end -}}
{{- if or .Values.oidc.providers .Values.oidc.serviceAccounts.rules }}{{ $_ := set $all "users.oidc_file" "/etc/ticketrail/pod/oidc.toml" }}{{ end -}}
{{- range $name, $value := .Values.config -}}
  {{- if kindIs "map" $value -}}
    {{- range $key, $inner := $value }}{{ $_ := set $all (print $name "." $key) $inner }}{{ end -}}
  {{- else }}{{ $_ := set $all $name $value }}{{ end -}}
{{- end -}}
{{- range $key, $value := $all -}}
{{ $key }} = {{ toJson $value }}
{{ end -}}
{{- end }}

{{/* The file of single sign-on. */}}
{{- define "ticketrail.oidc" -}}
{{- $all := deepCopy .Values.oidc.providers -}}
{{- range $provider := $all }}{{ range $table := list $provider ($provider.console | default dict) -}}
  {{- range $key, $path := pick $table "ca" "token_file" "client_secret_file" }}{{ if not (isAbs $path) -}}
    {{- if not $.Values.oidc.existingSecret }}{{ fail (printf "oidc.existingSecret is missing: name a Secret with the key %s, for `%s`" $path $key) }}{{ end -}}
    {{- $_ := set $table $key (print "/etc/ticketrail/oidc/" $path) -}}
  {{- end }}{{ end -}}
{{- end }}{{ end -}}
{{- if .Values.oidc.serviceAccounts.rules -}}
  {{- $account := "/var/run/secrets/kubernetes.io/serviceaccount" -}}
  {{- $keys := dict "keys_url" "https://kubernetes.default.svc/openid/v1/jwks" "ca" (print $account "/ca.crt") "token_file" (print $account "/token") -}}
  {{- $_ := set $all "kubernetes" (merge $keys .Values.oidc.serviceAccounts) -}}
{{- end -}}
{{- toToml (dict "providers" $all) -}}
{{- end }}
