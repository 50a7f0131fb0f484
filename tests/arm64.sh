#!/usr/bin/env bash
# Builds the release's files for ARM64 on an x86-64 machine, and tests the packaged binary under qemu-user.
#
# It is built with the profile in TICKETRAIL_PROFILE, by default `release`: an emulated debug build misses the tests' deadlines.
# The x86-64 nodes run TICKETRAIL_BIN, or the debug build.
set -euo pipefail
cd "$(dirname "$0")/.."
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
native=$(realpath "${TICKETRAIL_BIN:-$target/debug/ticketrail}")

built=$(CARGO_TARGET_DIR=$target/arm64 deploy/build.sh arm64 "${TICKETRAIL_PROFILE:-release}")
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
strip -o "$work/amd64" "$native"
aarch64-linux-gnu-strip -o "$work/arm64" "$built"
deploy/release.sh --program "$work/amd64" --program "$work/arm64" --to "$work/dist"
(
    cd "$work/dist"
    sha256sum --check SHA256SUMS
    for names in amd64/x86_64 arm64/aarch64; do
        architecture=${names%/*}
        test "$(dpkg-deb --field ./*_"$architecture".deb Architecture)" = "$architecture"
        dpkg-deb --extract ./*_"$architecture".deb "$architecture"
        cmp "$architecture/usr/bin/ticketrail" "../$architecture"
        tar -xOf ./*-"${names#*/}".tar.gz --wildcards --no-wildcards-match-slash '*/ticketrail' | cmp - "../$architecture"
    done
)

# libfaketime is for x86-64, and sets the clock of the emulator itself.
cat >"$work/emulated" <<SCRIPT
#!/bin/sh
exec qemu-aarch64 -U LD_PRELOAD -L /usr/aarch64-linux-gnu "$work/dist/arm64/usr/bin/ticketrail" "\$@"
SCRIPT
chmod +x "$work/emulated"
ARM64_PROGRAM=$work/emulated tests/protocols/run test_arm64.py -m arm64
TICKETRAIL_BIN=$work/emulated cargo test --workspace --locked --test processes -- --include-ignored released_data::
