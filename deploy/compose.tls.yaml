# TLS for the nodes of compose.yaml. Make their certificates once, and then name both files:
#
#     install -d -m 700 deploy/tls && install -d -m 755 deploy/tls/nodes
#     ticketrail certificate create --nodes node-1,node-2,node-3 --names localhost,127.0.0.1 --to deploy/tls
#     install -m 644 deploy/tls/*.pem deploy/tls/nodes
#     docker compose -f deploy/compose.yaml -f deploy/compose.tls.yaml up --detach
#
# The containers get only deploy/tls/nodes, whose files their user must be able to read. The directory above it keeps other users
# of this machine out, and has the key of the CA. Clients need deploy/tls/ticketrail-ca.pem, except inside a container.
#
# If you set TICKETRAIL_HOST, add it to --names: the clients of other brokers check the host name.
#
# To renew the certificates, run `ticketrail certificate renew deploy/tls/ticketrail-?.pem`, and repeat `install -m 644` above.
#
# If the cluster already runs without TLS, first delete the line with TICKETRAIL_TLS_REQUIRE below, and follow docs/tls.md.
#
# TICKETRAIL_PEM_FOLDER   the directory that the containers get [tls/nodes, beside compose.yaml]

x-tls: &tls
  TICKETRAIL_TLS_CA: /etc/ticketrail/tls/ticketrail-ca.pem
  TICKETRAIL_TLS_REQUIRE: "true"

# The whole directory: a container never sees the successor of a single mounted file.
x-volumes: &volumes ["${TICKETRAIL_PEM_FOLDER:-./tls/nodes}:/etc/ticketrail/tls:ro"]

services:
  node-1:
    environment:
      <<: *tls
      TICKETRAIL_TLS_CERTIFICATE: /etc/ticketrail/tls/ticketrail-1.pem
    volumes: *volumes
  node-2:
    environment:
      <<: *tls
      TICKETRAIL_TLS_CERTIFICATE: /etc/ticketrail/tls/ticketrail-2.pem
    volumes: *volumes
  node-3:
    environment:
      <<: *tls
      TICKETRAIL_TLS_CERTIFICATE: /etc/ticketrail/tls/ticketrail-3.pem
    volumes: *volumes
