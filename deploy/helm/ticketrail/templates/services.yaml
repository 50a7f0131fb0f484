{{- $ports := include "ticketrail.ports" . | fromYaml }}
{{- $selector := include "ticketrail.selector" . | fromYaml | toJson }}
# The nodes find each other here, also before they are ready. Otherwise a cluster that lost its majority could never regain it.
apiVersion: v1
kind: Service
metadata:
  {{- include "ticketrail.metadata" (list . "-nodes") | nindent 2 }}
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $selector }}
  ports:
    - {name: clients, port: 7400}
    - {name: peers, port: 7500}
    - {name: metrics, port: 7600}
---
# One address for any node that is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "ticketrail.metadata" (list . "") | nindent 2 }}
spec:
  selector: {{ $selector }}
  ports:
    {{- range $name, $one := omit $ports "console" }}
    - {name: {{ $name }}, port: {{ $one.port }}, targetPort: {{ $one.target | default $one.port }}, appProtocol: tls}
    {{- end }}
{{- if .Values.console.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "ticketrail.metadata" (list . "-console") | nindent 2 }}
spec:
  selector: {{ $selector }}
  # A session is known only to the node that began it.
  sessionAffinity: ClientIP
  ports:
    - {name: console, port: 7490, appProtocol: https}
{{- end }}
{{- with .Values.external }}
{{- if .enabled }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "ticketrail.metadata" (list $ "-external") | nindent 2 }}
  annotations: {{ toJson .annotations }}
spec:
  type: {{ .type }}
  selector: {{ $selector }}
  {{- if .console }}
  sessionAffinity: ClientIP
  {{- end }}
  {{- with .loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  ports:
    {{- range $name, $one := ternary $ports (omit $ports "console") .console }}
    - name: {{ $name }}
      port: {{ $one.port }}
      targetPort: {{ $one.target | default $one.port }}
      {{- with get $.Values.external.nodePorts $name }}
      nodePort: {{ . }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}
