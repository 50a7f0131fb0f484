{{- /*
Each Secret is made once, and read back for every upgrade. It outlives the release, as the volumes do. It is immutable, so a tool that
cannot read it back fails instead of replacing it.
*/ -}}
{{- define "ticketrail.keptSecret" }}
{{- $ := .context }}
{{- $kept := lookup "v1" "Secret" $.Release.Namespace (print (include "ticketrail.name" $) .end) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "ticketrail.metadata" (list $ .end) | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
immutable: true
data: {{ $kept.data | default .data | toJson }}
{{- end }}

{{- $name := include "ticketrail.name" . }}
{{- if not (or .Values.tls.existingSecret .Values.tls.issuerRef) }}
  {{- $ca := (lookup "v1" "Secret" .Release.Namespace (print $name "-ca")).data }}
  {{- if not $ca }}
    {{- $new := genCAWithKey (print $name "-ca") 3650 (genPrivateKey "ecdsa") }}
    {{- $ca = dict "ca.crt" (b64enc $new.Cert) "ca.key" (b64enc $new.Key) }}
  {{- end }}
  {{- include "ticketrail.keptSecret" (dict "context" . "end" "-ca" "data" $ca) }}
  {{- $names := include "ticketrail.certificateNames" . | fromJson }}
  {{- $signed := genSignedCertWithKey "ticketrail" $names.ip $names.dns 3650 (buildCustomCert (get $ca "ca.crt") (get $ca "ca.key")) (genPrivateKey "ecdsa") }}
  {{- $data := dict "tls.crt" (b64enc $signed.Cert) "tls.key" (b64enc $signed.Key) "ca.crt" (get $ca "ca.crt") }}
  {{- include "ticketrail.keptSecret" (dict "context" . "end" (include "ticketrail.tlsSecret" . | trimPrefix $name) "data" $data) }}
{{- end }}
{{- if not .Values.existingSecrets.admin }}
  {{- $token := printf "trk1_%s_%s" (randBytes 32 | sha256sum | trunc 16) (randBytes 32 | sha256sum) }}
  {{- include "ticketrail.keptSecret" (dict "context" . "end" "-admin" "data" (dict "token" (b64enc $token))) }}
{{- end }}
{{- if not .Values.existingSecrets.signingKey }}
  {{- include "ticketrail.keptSecret" (dict "context" . "end" "-signing-key" "data" (dict "key" (randBytes 32 | sha256sum | b64enc))) }}
{{- end }}
{{- if and .Values.prometheus.monitor (not .Values.existingSecrets.prometheus) }}
  {{- include "ticketrail.keptSecret" (dict "context" . "end" "-prometheus" "data" (dict "password" (randAlphaNum 40 | b64enc))) }}
{{- end }}
{{- with .Values.tls.issuerRef }}
{{- $names := include "ticketrail.certificateNames" $ | fromJson }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "ticketrail.metadata" (list $ "") | nindent 2 }}
spec:
  commonName: ticketrail
  secretName: {{ include "ticketrail.tlsSecret" $ }}
  dnsNames: {{ toJson $names.dns }}
  ipAddresses: {{ toJson $names.ip }}
  usages: [digital signature, server auth]
  # It is renewed 90 days before its end, so an alert about its date means that the renewal fails.
  duration: 8760h
  renewBefore: 2160h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {{ toJson . }}
{{- end }}
