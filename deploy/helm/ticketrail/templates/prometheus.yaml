{{- $name := include "ticketrail.name" . }}
{{- if .Values.prometheus.monitor }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "ticketrail.metadata" (list . "") | nindent 2 }}
    {{- range $key, $value := .Values.prometheus.labels }}
    {{ quote $key }}: {{ quote $value }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "ticketrail.selector" . | nindent 6 }}
  endpoints:
    - port: metrics
      scheme: https
      interval: 15s
      # The label `namespace` of a queue must not be replaced by that of the pod.
      honorLabels: true
      tlsConfig:
        serverName: ticketrail
        ca: {secret: {name: {{ include "ticketrail.caSecret" . }}, key: ca.crt}}
      basicAuth:
        username: {name: {{ $name }}-prometheus-user, key: username}
        password: {name: {{ include "ticketrail.secret" (list . "prometheus") }}, key: password}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $name }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
---
# The operator reads the user's name only from a Secret.
apiVersion: v1
kind: Secret
metadata:
  {{- include "ticketrail.metadata" (list . "-prometheus-user") | nindent 2 }}
data: {username: {{ b64enc "prometheus" }}}
{{- end }}
{{- if .Values.prometheus.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "ticketrail.metadata" (list . "") | nindent 2 }}
    {{- range $key, $value := .Values.prometheus.labels }}
    {{ quote $key }}: {{ quote $value }}
    {{- end }}
spec:
  {{- .Files.Get "files/alerts.yml" | replace "job=\"ticketrail\"" (printf "job=%q" $name) | replace "job: ticketrail" (print "job: " $name) | nindent 2 }}
{{- end }}
