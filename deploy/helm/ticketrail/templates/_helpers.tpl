{{/* The beginning of all names. A pod's revision label must fit into 63 characters with it. */}}
{{- define "ticketrail.name" -}}
{{- $name := ternary .Release.Name (printf "%s-ticketrail" .Release.Name) (contains "ticketrail" .Release.Name) -}}
{{- $name | trunc 50 | trimSuffix "-" -}}
{{- end }}

{{- define "ticketrail.selector" -}}
app.kubernetes.io/name: ticketrail
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: node
{{- end }}

{{/* Takes the context and the end of the name. */}}
{{- define "ticketrail.metadata" -}}
{{- $ := first . -}}
name: {{ include "ticketrail.name" $ }}{{ last . }}
namespace: {{ $.Release.Namespace }}
labels:
  app.kubernetes.io/name: ticketrail
  app.kubernetes.io/instance: {{ $.Release.Name | quote }}
  app.kubernetes.io/managed-by: {{ $.Release.Service }}
{{- end }}

{{/* Takes the context and a pod's number. */}}
{{- define "ticketrail.host" -}}
{{- $ := first . -}}
{{- $name := include "ticketrail.name" $ -}}
{{ $name }}-{{ last . }}.{{ $name }}-nodes.{{ $.Release.Namespace }}.svc
{{- end }}

{{/* The gRPC addresses of the first three pods. */}}
{{- define "ticketrail.endpoints" -}}
{{- range $number := list 1 2 3 -}}
{{ if gt $number 1 }},{{ end }}{{ include "ticketrail.host" (list $ $number) }}:7400
{{- end -}}
{{- end }}

{{/* The ports for clients that are on, by name, each with its setting. */}}
{{- define "ticketrail.ports" -}}
{{- $on := .Values.protocols -}}
clients: {port: 7400, setting: listen}
{{ if or $on.amqp $on.serviceBus }}amqp: {port: 5672, setting: amqp.listen}{{ end }}
{{ if or $on.amqp $on.serviceBus }}amqps: {port: 5671, target: 5672}{{ end }}
{{ if $on.amqpManagement }}amqp-management: {port: 15672, setting: amqp.management_listen}{{ end }}
{{ if $on.serviceBus }}servicebus: {port: 5300, setting: amqp.servicebus_listen}{{ end }}
{{ if $on.redis }}redis: {port: 6379, setting: redis.listen}{{ end }}
{{ if $on.sqs }}sqs: {port: 9324, setting: sqs.listen}{{ end }}
{{ if $on.kafka }}kafka: {port: 9092, setting: kafka.listen}{{ end }}
{{ if $on.openwire }}openwire: {port: 61616, setting: activemq.listen}{{ end }}
{{ if $on.stomp }}stomp: {port: 61613, setting: activemq.stomp_listen}{{ end }}
{{ if $on.mqtt }}mqtt: {port: 1883, setting: activemq.mqtt_listen}{{ end }}
{{ if .Values.console.enabled }}console: {port: 7490, setting: console.listen}{{ end }}
{{- end }}

{{/* The names in the certificate: `dns` and `ip`. */}}
{{- define "ticketrail.certificateNames" -}}
{{- $name := include "ticketrail.name" . -}}
{{- $all := concat (list "ticketrail" "ticketrail-node" "localhost" "127.0.0.1") .Values.tls.extraNames -}}
{{- if .Values.external.enabled }}{{ $all = append $all .Values.external.host }}{{ end -}}
{{- range $service := list $name (printf "%s-console" $name) (printf "%s-nodes" $name) (printf "*.%s-nodes" $name) -}}
  {{- $here := printf "%s.%s" $service $.Release.Namespace -}}
  {{- $all = concat $all (list $service $here (printf "%s.svc" $here) (printf "%s.svc.%s" $here $.Values.clusterDomain)) -}}
{{- end -}}
{{- $names := dict "dns" list "ip" list -}}
{{- range uniq $all -}}
  {{- $kind := ternary "ip" "dns" (regexMatch "^[0-9.]+$|:" .) -}}
  {{- $_ := set $names $kind (append (get $names $kind) .) -}}
{{- end -}}
{{- toJson $names -}}
{{- end }}

{{/* The Secret with the nodes' certificate. One that the chart makes never changes: other names get another Secret. */}}
{{- define "ticketrail.tlsSecret" -}}
{{- $name := include "ticketrail.name" . -}}
{{- $version := print (include "ticketrail.certificateNames" .) .Values.tls.revision | sha256sum | trunc 8 -}}
{{- .Values.tls.existingSecret | default (ternary (printf "%s-tls-%s" $name $version) (printf "%s-tls" $name) (empty .Values.tls.issuerRef)) -}}
{{- end }}

{{/* The Secret from which clients get ca.crt. */}}
{{- define "ticketrail.caSecret" -}}
{{- if or .Values.tls.existingSecret .Values.tls.issuerRef }}{{ include "ticketrail.tlsSecret" . }}{{ else }}{{ include "ticketrail.name" . }}-ca{{ end -}}
{{- end }}

{{/* Takes the context and a key of `existingSecrets`. */}}
{{- define "ticketrail.secret" -}}
{{- $ := first . -}}
{{- get $.Values.existingSecrets (last .) | default (printf "%s-%s" (include "ticketrail.name" $) (kebabcase (last .))) -}}
{{- end }}

{{/* What the pods of the nodes and of the Job have in common. */}}
{{- define "ticketrail.anyPod" -}}
serviceAccountName: {{ include "ticketrail.name" . }}
enableServiceLinks: false
securityContext: {{ merge (deepCopy .Values.podSecurityContext) (dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault")) | toJson }}
imagePullSecrets: [{{ range .Values.image.pullSecrets }}{name: {{ quote . }}}, {{ end }}]
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{- define "ticketrail.anyContainer" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
