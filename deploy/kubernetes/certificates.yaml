# A certificate authority (CA) for this cluster alone, and the certificate that all its nodes share. It needs cert-manager.
# kustomization.yaml says how to apply it.
#
# To use your company's CA, keep only the last resource, and put your issuer into its `issuerRef`. The issuer must fill in `ca.crt`.
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: ticketrail-self-signed
  labels: {app.kubernetes.io/name: ticketrail}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: ticketrail-ca
  labels: {app.kubernetes.io/name: ticketrail}
spec:
  isCA: true
  commonName: ticketrail-ca
  secretName: ticketrail-ca
  # Ten years. A renewal keeps the key: with a new one it would be another CA, which no node or client trusts.
  duration: 87600h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {kind: Issuer, name: ticketrail-self-signed}
---
# Whoever may create a Certificate in this namespace, or read its Secrets, can act as a node.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: ticketrail-ca
  labels: {app.kubernetes.io/name: ticketrail}
spec:
  ca: {secretName: ticketrail-ca}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: ticketrail
  labels: {app.kubernetes.io/name: ticketrail}
spec:
  commonName: ticketrail
  secretName: ticketrail-tls
  dnsNames:
    # Ticketrail's clients accept this name at any address.
    - ticketrail
    # This name makes it the certificate of a node.
    - ticketrail-node
    # Other gRPC clients check the host that they connect to. Replace NAMESPACE for them.
    - ticketrail.NAMESPACE.svc
    - ticketrail-nodes.NAMESPACE.svc
    - "*.ticketrail-nodes.NAMESPACE.svc"
  usages: [digital signature, server auth]
  # One year. It is renewed 90 days before its end, so an alert about its date means that the renewal fails.
  duration: 8760h
  renewBefore: 2160h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {kind: Issuer, name: ticketrail-ca}
