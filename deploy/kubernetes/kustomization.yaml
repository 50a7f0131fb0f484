# The nodes of ticketrail.yaml with TLS, and with certificates from cert-manager:
#
#     kubectl apply --namespace NAMESPACE --kustomize deploy/kubernetes
#
# Give clients the CA as TICKETRAIL_CA, and never the whole Secret, which has the key of the nodes:
#
#     kubectl get secret --namespace NAMESPACE ticketrail-tls --output 'jsonpath={.data.ca\.crt}' | base64 -d > ticketrail-ca.pem
#
# If the cluster already runs without TLS, first delete the line with TICKETRAIL_TLS_REQUIRE below, and follow docs/tls.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [ticketrail.yaml, certificates.yaml]
patches:
  # A proxy or a mesh must pass the connection through.
  - target: {kind: Service, name: ticketrail}
    patch: |
      - {op: replace, path: /spec/ports/0/appProtocol, value: tls}
  # The probes stay as they are: the port of the metrics always accepts plaintext HTTP, too.
  - target: {kind: StatefulSet, name: ticketrail}
    patch: |
      # 288 is the mode 0440, for the pod's `fsGroup`.
      - {op: add, path: /spec/template/spec/volumes, value: [{name: tls, secret: {secretName: ticketrail-tls, defaultMode: 288}}]}
      # The whole directory: Kubernetes never updates a file that is mounted with `subPath`.
      - {op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: {name: tls, mountPath: /etc/ticketrail/tls, readOnly: true}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TICKETRAIL_TLS_CERTIFICATE, value: /etc/ticketrail/tls/tls.crt}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TICKETRAIL_TLS_KEY, value: /etc/ticketrail/tls/tls.key}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TICKETRAIL_TLS_CA, value: /etc/ticketrail/tls/ca.crt}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TICKETRAIL_TLS_REQUIRE, value: "true"}}
