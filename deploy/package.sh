#!/usr/bin/env bash
# Builds the Debian package: the binary, its service and user, the backup timer, files for monitoring and HAProxy, manual pages and completions.
#
#     deploy/package.sh                                  # ticketrail_0.5.0_amd64.deb, say; builds the binary first
#     deploy/package.sh --program FILE --to DIRECTORY    # packages a binary that is already built, for amd64 or arm64
#
# The package runs on the Debian that it was made on, and on newer ones. The script prints the name of its file.
set -euo pipefail
umask 022
cd "$(dirname "$0")/.."

say() { printf 'package: %s\n' "$1" >&2; }

program='' to=.
while [ $# -gt 0 ]; do
    case "$1" in
        --program) program=${2:?--program needs a file} ;;
        --to) to=${2:?--to needs a directory} ;;
        *) say "unknown option $1; use --program FILE or --to DIRECTORY"; exit 2 ;;
    esac
    shift 2
done
if ! command -v dpkg-deb >/dev/null 2>&1; then
    say "dpkg-deb is missing: build the package on Debian or a derivative"
    exit 1
fi
[ -n "$program" ] || program=$(deploy/build.sh "$(dpkg --print-architecture)")

# The field e_machine of its ELF header.
case $(od -An -j18 -N1 -tx1 "$program") in
    ' 3e') architecture=amd64 machine=x86_64 ;;
    ' b7') architecture=arm64 machine=aarch64 ;;
    *) say "$program is no binary for amd64 or arm64"; exit 2 ;;
esac
run=("$program")
[ "$machine" = "$(uname -m)" ] || run=("qemu-$machine" -L "/usr/$machine-linux-gnu" "$program")
version=$("${run[@]}" --version | awk '{ print $2 }')
# The newest version of the C library that the program asks for.
libc=$(grep -aoE 'GLIBC_2\.[0-9]+' "$program" | sort -uV | tail -n 1)

folder=$(mktemp -d)
trap 'rm -rf --one-file-system "$folder"' EXIT
root=$folder/root
install -D -m 0755 "$program" "$root/usr/bin/ticketrail"
install -m 0755 deploy/ticketrail-backup "$root/usr/bin"
install -d -m 0755 "$root/etc/ticketrail"
install -D -m 0644 deploy/systemd/ticketrail.sysusers.conf "$root/usr/lib/sysusers.d/ticketrail.conf"
install -D -m 0644 -t "$root/lib/systemd/system" deploy/systemd/*.{service,timer}
sed -i 's#/usr/local/bin#/usr/bin#' "$root"/lib/systemd/system/*.service
install -D -m 0644 -t "$root/usr/share/ticketrail/prometheus" deploy/prometheus/{alerts,prometheus,prometheus.secure}.yml
install -D -m 0644 -t "$root/usr/share/ticketrail/grafana" deploy/grafana/ticketrail.json
install -m 0644 deploy/haproxy.cfg "$root/usr/share/ticketrail"
install -D -m 0644 deploy/systemd/ticketrail.needrestart.conf "$root/etc/needrestart/conf.d/ticketrail.conf"
install -D -m 0644 deploy/ticketrail.example.toml "$root/usr/share/doc/ticketrail/ticketrail.example.toml"
install -m 0644 LICENSE "$root/usr/share/doc/ticketrail/copyright"
install -m 0644 CHANGELOG.md "$root/usr/share/doc/ticketrail/CHANGELOG.md"
install -d "$root/usr/share/man/man1" "$root/usr/share/bash-completion/completions" \
    "$root/usr/share/zsh/vendor-completions" "$root/usr/share/fish/vendor_completions.d"
"${run[@]}" man "$root/usr/share/man/man1" >/dev/null
gzip -9n "$root"/usr/share/man/man1/*
"${run[@]}" completions bash >"$root/usr/share/bash-completion/completions/ticketrail"
"${run[@]}" completions zsh >"$root/usr/share/zsh/vendor-completions/_ticketrail"
"${run[@]}" completions fish >"$root/usr/share/fish/vendor_completions.d/ticketrail.fish"

install -d "$root/DEBIAN"
echo /etc/needrestart/conf.d/ticketrail.conf >"$root/DEBIAN/conffiles"
cat >"$root/DEBIAN/control" <<CONTROL
Package: ticketrail
Version: $version
Architecture: $architecture
Maintainer: The Ticketrail authors <noreply@ticketrail.invalid>
Installed-Size: $(du -sk --exclude=DEBIAN "$root" | cut -f1)
Depends: libc6 (>= ${libc#GLIBC_})
Recommends: systemd, ca-certificates
Section: net
Priority: optional
Description: replicated message broker
 Every confirmed message is on the disks of a majority of the nodes. This package has the
 binary, which is both server and command line, and a service that runs one node with the
 configuration in /etc/ticketrail/ticketrail.toml.
CONTROL
cat >"$root/DEBIAN/postinst" <<'SCRIPT'
#!/bin/sh
set -e
if [ "$1" = configure ]; then
    if command -v systemd-sysusers >/dev/null 2>&1; then
        systemd-sysusers ticketrail.conf
    elif ! getent passwd ticketrail >/dev/null; then
        useradd --system --no-create-home --home-dir /var/lib/ticketrail --shell /usr/sbin/nologin ticketrail
    fi
    if [ -d /run/systemd/system ]; then
        systemctl daemon-reload
    fi
    # Left by a manual installation, as of release 0.1.0. Both take precedence over the files of the package.
    for old in /etc/systemd/system/ticketrail.service /usr/local/bin/ticketrail; do
        if [ -e "$old" ]; then
            echo "ticketrail: $old is used instead of this package's: rm $old && systemctl daemon-reload"
        fi
    done
    # No restart here: nodes must be restarted one after the other, which a package manager cannot arrange.
    if [ -z "$2" ]; then
        echo "ticketrail: put this node's configuration into /etc/ticketrail/ticketrail.toml (\`ticketrail init --secure\` writes them), then: systemctl enable --now ticketrail"
    else
        echo "ticketrail: the node keeps running the old binary until: systemctl restart ticketrail"
    fi
fi
SCRIPT
cat >"$root/DEBIAN/prerm" <<'SCRIPT'
#!/bin/sh
set -e
if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
    systemctl disable --now ticketrail.service ticketrail-backup.timer || true
fi
SCRIPT
cat >"$root/DEBIAN/postrm" <<'SCRIPT'
#!/bin/sh
set -e
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
fi
if [ "$1" = purge ] && [ -d /var/lib/ticketrail ]; then
    echo "ticketrail: the messages of this node stay in /var/lib/ticketrail; remove them by hand"
fi
SCRIPT

chmod 0755 "$root"/DEBIAN/{postinst,prerm,postrm}

mkdir -p "$to"
file=$to/ticketrail_${version}_$architecture.deb
dpkg-deb --root-owner-group -Zgzip --build "$root" "$file" >/dev/null
printf '%s\n' "$file"
