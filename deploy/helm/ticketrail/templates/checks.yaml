{{- /* What the schema cannot check, or cannot explain. */ -}}
{{- with .Values -}}
{{- if not .image.repository -}}
  {{- fail "image.repository is missing: build the image from deploy/Dockerfile, push it to your registry, and set its name" -}}
{{- else if and .external.enabled (not .external.host) -}}
  {{- fail "external.host is missing: set the DNS name or IP address that outside clients use, which the certificate must have" -}}
{{- else if and .external.enabled .protocols.kafka (eq .external.type "NodePort") (not .external.nodePorts.kafka) -}}
  {{- fail "external.nodePorts.kafka is missing: Kafka's clients are told that port, so choose one, such as 30092" -}}
{{- else if and .tls.existingSecret (or .tls.issuerRef .tls.extraNames) -}}
  {{- fail "tls.existingSecret cannot be combined with tls.issuerRef or tls.extraNames: remove one" -}}
{{- else if and (hasPrefix "s3:" .archive.url) (eq (not .archive.existingSecret) (not .archive.useRole)) -}}
  {{- fail "archive.url needs credentials: set either archive.existingSecret or archive.useRole" -}}
{{- else if and .oidc.serviceAccounts.rules .oidc.providers.kubernetes -}}
  {{- fail "oidc.providers.kubernetes has the name that oidc.serviceAccounts uses: rename it" -}}
{{- else if ne (len .nodeIds) (len (uniq (values .nodeIds))) -}}
  {{- fail "nodeIds gives two pods the same id" -}}
{{- end -}}
{{- end -}}

{{- $name := include "ticketrail.name" . -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if and $running (not .Values.skipUpgradeChecks) -}}
  {{- $count := int $running.spec.replicas -}}
  {{- if lt (int .Values.nodes) $count -}}
    {{- fail (printf "the cluster has %d nodes: first run `ticketrail cluster remove` for the highest, then upgrade with --set skipUpgradeChecks=true" $count) -}}
  {{- end -}}
  {{- $kept := dict "ca" (include "ticketrail.caSecret" .) "signing-key" (include "ticketrail.secret" (list . "signingKey")) -}}
  {{- /* The token of `admin` may be rotated, but a token that the chart makes now would not work. */ -}}
  {{- if not .Values.existingSecrets.admin }}{{ $_ := set $kept "admin" (print $name "-admin") }}{{ end -}}
  {{- range $what, $secret := $kept -}}
    {{- $before := dig "metadata" "annotations" (print "ticketrail/" $what) "" $running -}}
    {{- if or (ne $before $secret) (not (lookup "v1" "Secret" $.Release.Namespace $secret)) -}}
      {{- fail (printf "the nodes use the Secret %s, and this upgrade would replace it: restore that Secret or its value. To replace it on purpose, see docs/kubernetes.md" $before) -}}
    {{- end -}}
  {{- end -}}
  {{- /* Kubernetes restarts the highest pod first, without looking at the others. */ -}}
  {{- $down := list -}}
  {{- range $number := untilStep 1 (int (add1 $count)) 1 -}}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $number) -}}
    {{- $isReady := false -}}
    {{- range dig "status" "conditions" list $pod }}{{ if and (eq .type "Ready") (eq .status "True") }}{{ $isReady = true }}{{ end }}{{ end -}}
    {{- if or (not $isReady) (dig "metadata" "deletionTimestamp" "" $pod) }}{{ $down = append $down $number }}{{ end -}}
  {{- end -}}
  {{- $restarts := ne (dig "metadata" "annotations" "ticketrail/pod" "" $running) (include "ticketrail.pod" . | sha256sum) -}}
  {{- if and $restarts (eq (len $down) (div $count 2 | int)) (not (has $count $down)) -}}
    {{- fail (printf "%s-%d is not ready, and restarting another node now would stop the cluster: repair it first. If this upgrade is the repair, add --set skipUpgradeChecks=true" $name (first $down)) -}}
  {{- end -}}
{{- end -}}
