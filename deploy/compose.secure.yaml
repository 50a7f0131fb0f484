# TLS and authentication for a new cluster of compose.yaml:
#
#     docker compose -f deploy/compose.yaml -f deploy/compose.secure.yaml up --detach
#
# The first start creates a CA, the nodes' certificates, a random token for the user `admin`, and the key behind SQS's access keys.
# They are kept in the volume `secrets`, which no node mounts. docs/containers.md shows how to fetch the token and renew the certificates.
# The certificates name node-1 to node-3, localhost, 127.0.0.1 and TICKETRAIL_HOST. Kafka's clients keep their ports, and use SASL_SSL.
# Each run of `init` adds what the volumes lack, so run it before you upgrade the nodes.

x-secure: &secure
  depends_on:
    init: {condition: service_completed_successfully}
  environment:
    # The variables of the image and of compose.yaml override the addresses in this file.
    TICKETRAIL_CONFIG: /var/lib/ticketrail/ticketrail.toml
    TICKETRAIL_SQS_SIGNING_KEY_FILE: /var/lib/ticketrail/ticketrail-signing.key

services:
  init:
    image: ${TICKETRAIL_IMAGE:-ticketrail}
    build: {context: .., dockerfile: deploy/Dockerfile}
    # New volumes belong to root.
    user: root
    cap_drop: [ALL]
    cap_add: [CHOWN, DAC_OVERRIDE, FOWNER]
    security_opt: ["no-new-privileges:true"]
    read_only: true
    network_mode: none
    healthcheck: {disable: true}
    volumes: ["secrets:/var/lib/ticketrail", "node-1:/nodes/1", "node-2:/nodes/2", "node-3:/nodes/3"]
    environment:
      NAMES: localhost,127.0.0.1,${TICKETRAIL_HOST:-127.0.0.1}
    entrypoint: [sh, -ec]
    command:
      - |
        if [ ! -e ticketrail-ca.pem ]; then
          # Only a new cluster gets a first administrator. An existing one would go on allowing anonymous access.
          if ls -d /nodes/?/data >/dev/null 2>&1; then
            echo "error: these volumes already hold a cluster. Secure it with compose.tls.yaml and docs/users.md" >&2
            exit 1
          fi
          ticketrail init --secure --nodes node-1,node-2,node-3 --names "$$NAMES" >/dev/null
        fi
        for name in $$(echo "$$NAMES" | tr -d '[]' | tr , ' '); do
          ticketrail certificate show ticketrail-1.toml --output json | grep -qiF "\"$$name\"" ||
            ticketrail certificate renew ticketrail-?.toml --offline --names "$$name" >/dev/null ||
            echo "warning: the certificates lack the name $$name" >&2
        done
        if [ ! -e ticketrail-signing.key ]; then
          # Prefer a node's copy: a new key would end all access keys.
          copy=$$(ls /nodes/?/ticketrail-signing.key 2>/dev/null | head -n 1)
          umask 077
          if [ -n "$$copy" ]; then cat "$$copy"; else od -An -vtx1 -N32 /dev/urandom | tr -d ' \n'; fi >signing.new
          mv signing.new ticketrail-signing.key
        fi
        for id in 1 2 3; do
          install -d -o 10001 -g 10001 -m 750 /nodes/$$id
          install -o 10001 -g 10001 -m 600 ticketrail-$$id.toml /nodes/$$id/ticketrail.new
          mv /nodes/$$id/ticketrail.new /nodes/$$id/ticketrail.toml
          install -o 10001 -g 10001 -m 600 ticketrail-signing.key /nodes/$$id/ticketrail.new
          mv /nodes/$$id/ticketrail.new /nodes/$$id/ticketrail-signing.key
        done
  node-1: *secure
  node-2: *secure
  node-3: *secure

volumes:
  secrets:
