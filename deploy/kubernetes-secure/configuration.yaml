apiVersion: v1
kind: ConfigMap
metadata:
  name: ticketrail
  labels: {app.kubernetes.io/name: ticketrail}
data:
  ticketrail.toml: |
    [users]
    # Creates `admin` and turns anonymous access off. This is not a default credential: nobody can find a token whose SHA-256 is
    # zero. Until you issue a token, the only way in is a pod's admin socket, which Kubernetes guards with `pods/exec`.
    first_admin_token_sha256 = "0000000000000001:0000000000000000000000000000000000000000000000000000000000000000"

    [tls]
    # Sidecars and forwarded ports connect from loopback, and must use TLS too.
    plain_loopback = false
