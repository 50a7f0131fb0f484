{{- define "ticketrail.pod" -}}
{{- $any := ternary "[::]" "0.0.0.0" .Values.ipv6 -}}
metadata:
  labels: {{ merge (include "ticketrail.selector" . | fromYaml) .Values.podLabels | toJson }}
  annotations:
    {{- range $key, $value := .Values.podAnnotations }}
    {{ quote $key }}: {{ quote $value }}
    {{- end }}
    # Not in a ConfigMap: wrong settings then stop only the first pod of an upgrade, and the others can still restart.
    ticketrail/settings: |
      {{- include "ticketrail.settings" . | trim | nindent 6 }}
    ticketrail/oidc: |
      {{- include "ticketrail.oidc" . | trim | nindent 6 }}
spec:
  {{- include "ticketrail.anyPod" . | nindent 2 }}
  automountServiceAccountToken: {{ not (empty .Values.oidc.serviceAccounts.rules) }}
  priorityClassName: {{ quote .Values.priorityClassName }}
  # SIGTERM hands leadership over, and gives open calls `stop.timeout_ms`.
  terminationGracePeriodSeconds: {{ add 20 (div (dig "stop" "timeout_ms" 10000 .Values.config | int) 1000) }}
  topologySpreadConstraints: {{ toJson .Values.topologySpreadConstraints }}
  affinity:
    podAntiAffinity:
      {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "ticketrail.selector" . | fromYaml)) }}
      {{- if eq .Values.antiAffinity "required" }}
      requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $apart }}]
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $apart }}}]
      {{- end }}
  containers:
    - name: ticketrail
      {{- include "ticketrail.anyContainer" . | nindent 6 }}
      command:
        - sh
        - -c
        - |
          {{- .Files.Get "files/start.sh" | trim | nindent 10 }}
      env:
        - name: POD_NUMBER
          valueFrom:
            fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
        - {name: POD_HOST, value: {{ include "ticketrail.host" (list . "$(POD_NUMBER)") | quote }}}
        - name: FIRST_MEMBERS
          value: {{ range $number := list 1 2 3 }}{{ $host := include "ticketrail.host" (list $ $number) }}{{ if gt $number 1 }},{{ end }}{{ $number }}={{ $host }}:7500@{{ $host }}:7400{{ end }}
        - {name: FIRST_ENDPOINTS, value: {{ include "ticketrail.endpoints" . | quote }}}
        # The image sets these three, and a variable wins over the file.
        - {name: TICKETRAIL_LISTEN, value: "{{ $any }}:7400"}
        - {name: TICKETRAIL_PEER_LISTEN, value: "{{ $any }}:7500"}
        - {name: TICKETRAIL_METRICS_LISTEN, value: "{{ $any }}:7600"}
        # Commands in the pod run as `admin`.
        - {name: TICKETRAIL_ENDPOINTS, value: "unix:/var/lib/ticketrail/data/admin.sock"}
        {{- range .Values.extraEnv }}
        - {{ toJson . }}
        {{- end }}
      {{- with .Values.archive.existingSecret }}
      envFrom: [{secretRef: {name: {{ quote . }}}}]
      {{- end }}
      ports:
        - {name: peers, containerPort: 7500}
        - {name: metrics, containerPort: 7600}
        {{- range $name, $one := omit (include "ticketrail.ports" . | fromYaml) "amqps" }}
        - {name: {{ $name }}, containerPort: {{ $one.port }}}
        {{- end }}
      # It passes without a majority, and while the node fetches its state.
      livenessProbe:
        httpGet: {path: /healthz, port: metrics}
        periodSeconds: 10
        timeoutSeconds: 5
      readinessProbe:
        httpGet: {path: /readyz, port: metrics}
        periodSeconds: 2
        timeoutSeconds: 5
      resources: {{ toJson .Values.resources }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/ticketrail}
        - {name: run, mountPath: /run/ticketrail}
        - {name: pod, mountPath: /etc/ticketrail/pod}
        - {name: ids, mountPath: /etc/ticketrail/ids}
        - {name: secrets, mountPath: /etc/ticketrail/secrets}
        {{- if .Values.oidc.existingSecret }}
        - {name: oidc, mountPath: /etc/ticketrail/oidc}
        {{- end }}
        {{- range .Values.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - {name: run, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
    - name: pod
      downwardAPI:
        items:
          - {path: ticketrail.toml, fieldRef: {fieldPath: "metadata.annotations['ticketrail/settings']"}}
          - {path: oidc.toml, fieldRef: {fieldPath: "metadata.annotations['ticketrail/oidc']"}}
    - {name: ids, configMap: {name: {{ include "ticketrail.name" . }}}}
    - name: secrets
      projected:
        # The mode 0440, for the pod's `fsGroup`.
        defaultMode: 288
        sources:
          - secret:
              name: {{ include "ticketrail.tlsSecret" . }}
              items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}, {key: ca.crt, path: ca.crt}]
          - secret: {name: {{ include "ticketrail.secret" (list . "admin") }}, items: [{key: token, path: admin.token}]}
          - secret: {name: {{ include "ticketrail.secret" (list . "signingKey") }}, items: [{key: key, path: signing.key}]}
    {{- with .Values.oidc.existingSecret }}
    - {name: oidc, secret: {secretName: {{ quote . }}, defaultMode: 288}}
    {{- end }}
    {{- range .Values.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end -}}

apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ticketrail.metadata" (list . "") | nindent 2 }}
  # The next upgrade compares these: see checks.yaml.
  annotations:
    ticketrail/pod: {{ include "ticketrail.pod" . | sha256sum | quote }}
    ticketrail/ca: {{ include "ticketrail.caSecret" . | quote }}
    ticketrail/signing-key: {{ include "ticketrail.secret" (list . "signingKey") | quote }}
    ticketrail/admin: {{ include "ticketrail.secret" (list . "admin") | quote }}
spec:
  serviceName: {{ include "ticketrail.name" . }}-nodes
  replicas: {{ .Values.nodes }}
  ordinals: {start: 1}
  # All start at once, since no node is ready without a majority. An upgrade still takes one after the other.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  # A node's id is bound to its volume for ever.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      {{- include "ticketrail.selector" . | nindent 6 }}
  template:
    {{- include "ticketrail.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
---
# Not in the pods, so that a node is replaced without restarting the others.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ticketrail.metadata" (list . "") | nindent 2 }}
data:
  {{- range $number, $id := .Values.nodeIds }}
  node-id-{{ $number }}: {{ int $id | quote }}
  {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ticketrail.metadata" (list . "") | nindent 2 }}
  annotations: {{ toJson .Values.serviceAccountAnnotations }}
automountServiceAccountToken: false
---
# A drain of machines takes one node at a time, and none while another is away.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "ticketrail.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "ticketrail.selector" . | nindent 6 }}
