{{- if or .Values.prometheus.monitor .Values.archive.url }}
# Sets what is stored in the cluster, and in no node's settings.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ticketrail.metadata" (list . "-setup") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # Without `--wait`, the first attempts meet nodes that still have their old settings.
  backoffLimit: 6
  template:
    metadata:
      labels: {{ toJson .Values.podLabels }}
    spec:
      {{- include "ticketrail.anyPod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: setup
          {{- include "ticketrail.anyContainer" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              ticketrail health --wait
              {{- if .Values.prometheus.monitor }}
              if ticketrail user show prometheus >/dev/null 2>&1; then
                ticketrail user password prometheus </etc/ticketrail/prometheus.password
              else
                ticketrail user create prometheus --password </etc/ticketrail/prometheus.password
              fi
              ticketrail user allow prometheus watch '*' --namespace '*'
              {{- end }}
              {{- if .Values.archive.url }}
              ticketrail archive enable "$@"
              {{- end }}
            - setup
          args: {{ prepend .Values.archive.flags .Values.archive.url | toJson }}
          env:
            - {name: TICKETRAIL_ENDPOINTS, value: {{ include "ticketrail.endpoints" . | quote }}}
            - {name: TICKETRAIL_CA, value: /etc/ticketrail/ca.crt}
            - {name: TICKETRAIL_TOKEN_FILE, value: /etc/ticketrail/admin.token}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: secrets, mountPath: /etc/ticketrail}
      volumes:
        - name: secrets
          projected:
            defaultMode: 288
            sources:
              - secret: {name: {{ include "ticketrail.caSecret" . }}, items: [{key: ca.crt, path: ca.crt}]}
              - secret: {name: {{ include "ticketrail.secret" (list . "admin") }}, items: [{key: token, path: admin.token}]}
              {{- if .Values.prometheus.monitor }}
              - secret: {name: {{ include "ticketrail.secret" (list . "prometheus") }}, items: [{key: password, path: prometheus.password}]}
              {{- end }}
{{- end }}
