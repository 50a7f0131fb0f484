#!/usr/bin/env bash
# Runs every block of docs/production.md on four containers with systemd and sshd, and then tests/production-checks.sh:
#
#     tests/production.sh BINARY
#
# The containers share a network with no way out. Only the nodes' addresses differ from the page, and BINARY replaces the build.
set -euo pipefail
binary=$(realpath "${1:?the binary to put into the package}")
cd "$(dirname "$0")/.."

name=ticketrail-production-$$-$RANDOM
machines=("$name"-{admin,1,2,3})
admin() { timeout 600 docker exec --interactive --workdir /src "$name-admin" "$@"; }
cleanup() {
    [ $? -eq 0 ] || for machine in "${machines[@]}"; do
        docker exec "$machine" journalctl --no-pager --lines 15 --unit 'ticketrail*' --unit prometheus || true
    done
    docker rm --force "${machines[@]}" >/dev/null || true
    docker network rm "$name" >/dev/null
}

# Like the base image, this one is kept for the next run. It has all that the page installs from Debian.
docker build --quiet --network host --tag ticketrail-test-machine - <<DOCKERFILE
FROM $(deploy/base-image.sh)
RUN apt-get update && apt-get install -y --no-install-recommends systemd openssh-server prometheus curl jq \
    && rm -r /etc/apt/sources.list /var/lib/apt/lists/* && systemctl disable prometheus \
    && ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519 && cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys \
    && printf 'StrictHostKeyChecking accept-new\nConnectionAttempts 30\n' >/root/.ssh/config \
    && ln -s /bin/true /usr/local/bin/cargo && mkdir -p /src/target/production
DOCKERFILE
docker network create --internal "$name" >/dev/null
trap cleanup EXIT
for machine in "${machines[@]}"; do
    docker run --detach --name "$machine" --network "$name" --cgroupns private --cap-add SYS_ADMIN --security-opt seccomp=unconfined \
        --tmpfs /run --tmpfs /run/lock --env container=docker ticketrail-test-machine /lib/systemd/systemd >/dev/null
done
tar -c --exclude=deploy/tls deploy LICENSE CHANGELOG.md tests/production-checks.sh | admin tar -x
docker cp "$binary" "$name-admin:/src/target/production/ticketrail"

page=$(awk '/^```/ { inside = !inside; next } inside' docs/production.md)
for id in 1 2 3; do
    address=$(docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$name-$id")
    page=${page/NODE_$id=10.0.0.$id/NODE_$id=$address}
done
# Standard input answers the prompt for a password.
password="password of $name"
admin env PASSWORD="$password" bash -euxo pipefail -c "$page"$'\n. /src/tests/production-checks.sh' < <(yes "$password")
