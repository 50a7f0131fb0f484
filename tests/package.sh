#!/usr/bin/env bash
# Installs the Debian package on a clean root, starts its service as an operator does, and asks it how it is:
#
#     tests/package.sh PROGRAM
#
# The root is a container's, with a systemd of its own. Ends with 77 where this machine cannot run such a thing, and says why.
set -euo pipefail
cd "$(dirname "$0")/.."

cannot() { printf '%s\n' "$1" >&2; exit 77; }

program=${1:?the program to put into the package}
[ "$(id -u)" -eq 0 ] || cannot "only root can fill a root"
docker version >/dev/null 2>&1 || cannot "no Docker engine answers here"
name=ticketrail-package-$$-$RANDOM
folder=$(mktemp -d)
cleanup() {
    docker rm -f "$name" "$name-base" >/dev/null 2>&1 || true
    docker rmi "$name" >/dev/null 2>&1 || true
    rm -rf --one-file-system "$folder"
}
trap cleanup EXIT

base=$(deploy/base-image.sh)
root=$folder/root
mkdir "$root"
docker create --name "$name-base" "$base" >/dev/null
docker export "$name-base" | tar -C "$root" -x
# The mirrors of this machine.
cp /etc/resolv.conf "$root/etc/"
cp -r /etc/apt/. "$root/etc/apt/"

package=$(deploy/package.sh --program "$program" --to "$folder")
cp "$package" "$root/package.deb"
chroot "$root" sh -c 'apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends systemd /package.deb' \
    >"$folder/apt" 2>&1 || { cat "$folder/apt"; exit 1; }
# What the package says to do next.
"$program" init --nodes 127.0.0.1 --to "$folder" >/dev/null 2>&1
cp "$folder/ticketrail-1.toml" "$root/etc/ticketrail/ticketrail.toml"

tar -C "$root" -c . | docker import - "$name" >/dev/null
docker run --detach --name "$name" --cgroupns private --cap-add SYS_ADMIN --security-opt seccomp=unconfined --tmpfs /run --tmpfs /run/lock --tmpfs /tmp \
    --env container=docker "$name" /lib/systemd/systemd >/dev/null 2>"$folder/run" || cannot "$(cat "$folder/run")"
inside() { timeout 60 docker exec "$name" "$@"; }
deadline=$((SECONDS + 30))
until inside systemctl is-system-running 2>/dev/null | grep -qE 'running|degraded'; do
    [ "$SECONDS" -lt "$deadline" ] || cannot "no systemd comes up in a container: $(docker logs "$name" 2>&1 | tail -n 3)"
done

failed() { inside journalctl --no-pager --unit ticketrail | tail -n 30; exit 1; }
inside systemctl enable --now ticketrail 2>&1 || failed
inside ticketrail health --endpoints 127.0.0.1:7400 --wait --timeout 30s || failed
inside ticketrail --endpoints 127.0.0.1:7400 queue create orders || failed
inside ticketrail --endpoints 127.0.0.1:7400 publish orders 'the first' || failed
# Its own user, who owns the data.
inside sh -c '[ "$(stat -c %U /var/lib/ticketrail)" = ticketrail ] && [ "$(ps -o user= -C ticketrail 2>/dev/null || stat -c %U /proc/"$(systemctl show -P MainPID ticketrail)")" = ticketrail ]'
inside systemctl restart ticketrail
inside ticketrail health --endpoints 127.0.0.1:7400 --wait --timeout 30s || failed
inside ticketrail --endpoints 127.0.0.1:7400 receive orders --ack | grep -q 'the first' || failed
# Root restores a backup, and the service's user opens it.
inside ticketrail --endpoints 127.0.0.1:7400 publish orders 'the second' || failed
inside ticketrail --endpoints 127.0.0.1:7400 backup --to /tmp/copy || failed
inside systemctl stop ticketrail
inside sh -c 'rm -r /var/lib/ticketrail/*'
"$program" init --nodes 127.0.0.1 --to "$folder/new" >/dev/null 2>&1
docker cp "$folder/new/ticketrail-1.toml" "$name:/etc/ticketrail/ticketrail.toml" >/dev/null 2>&1
inside ticketrail restore --from /tmp/copy --config /etc/ticketrail/ticketrail.toml || failed
inside systemctl start ticketrail
inside ticketrail health --endpoints 127.0.0.1:7400 --wait --timeout 30s || failed
inside ticketrail --endpoints 127.0.0.1:7400 receive orders --ack | grep -q 'the second' || failed
# A folder elsewhere, by the commands that `init` prints. Here ssh and scp are this script's ways into the container.
ssh() {
    [ "$1" != -n ] || shift
    [ "$1" = root@fd00::1 ] && shift && timeout 60 docker exec --interactive "$name" sh -c "$*"
}
scp() { sed 's/\[fd00::1\]/127.0.0.1/g' "$1" | ssh root@fd00::1 "cat >${2#'root@[fd00::1]:'}"; }
for data in '/srv/my disk' /home/somebody/data; do
    inside systemctl stop ticketrail
    inside install -d -m 0700 /home/somebody
    eval "$("$program" init --nodes '[fd00::1]' --data-dir "$data" --to "$(mktemp -d -p "$folder")" 2>/dev/null | grep '^  ')" </dev/null
    inside ticketrail health --endpoints 127.0.0.1:7400 --wait --timeout 30s || failed
    inside test -d "$data/log"
done
# With TLS. The service reads its key, and no other user does.
inside systemctl stop ticketrail
eval "$("$program" init --secure --nodes '[fd00::1]' --data-dir /srv/secure --to "$folder/secure" 2>/dev/null | grep -E '^  (scp|ssh|printf) ')" </dev/null
docker cp "$folder/secure/ticketrail-ca.pem" "$name:/root/ca.pem" >/dev/null 2>&1
inside ticketrail health --endpoints 127.0.0.1:7400 --ca /root/ca.pem --wait --timeout 30s || failed
[ "$(inside stat -c '%U %a' /etc/ticketrail/ticketrail.toml)" = 'ticketrail 600' ]
inside grep -q override_rc /etc/needrestart/conf.d/ticketrail.conf
inside apt-get remove -y -qq ticketrail >/dev/null 2>&1
inside sh -c '! systemctl is-active --quiet ticketrail && [ -e /var/lib/ticketrail/log ]'
echo "installed, served, restarted, restored, moved, encrypted and removed; its data stay"
