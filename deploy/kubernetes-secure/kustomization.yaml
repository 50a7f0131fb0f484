# A new cluster that requires TLS and authentication from its first start. It needs cert-manager:
#
#     kubectl apply --namespace NAMESPACE --kustomize deploy/kubernetes-secure
#
# Commands in a pod run as the first administrator, `admin`. This one issues a token for use elsewhere, and revokes earlier ones:
#
#     kubectl exec --namespace NAMESPACE ticketrail-1 -- ticketrail user rotate admin --end-old 0s
#
# A cluster that already exists keeps its users, and its anonymous access: see docs/users.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../kubernetes, configuration.yaml]
patches:
  - target: {kind: StatefulSet, name: ticketrail}
    patch: |
      - {op: add, path: /spec/template/spec/volumes/-, value: {name: config, configMap: {name: ticketrail}}}
      - {op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: {name: config, mountPath: /etc/ticketrail/config, readOnly: true}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TICKETRAIL_CONFIG, value: /etc/ticketrail/config/ticketrail.toml}}
      - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: TICKETRAIL_ENDPOINTS, value: "unix:/var/lib/ticketrail/data/admin.sock"}}
