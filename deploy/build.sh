#!/usr/bin/env bash
# Builds the binary for an architecture, and prints its path.
#
#     deploy/build.sh amd64|arm64 [PROFILE]      # by default with the profile `production`
#     deploy/build.sh --check amd64|arm64        # only says whether the tools are there
#
# For another architecture than this machine's, it needs Rust's target, Debian's cross compiler, and qemu-user to run the result.
set -euo pipefail
cd "$(dirname "$0")/.."

check=false
if [ "${1-}" = --check ]; then
    check=true
    shift
fi
case ${1-} in
    amd64) machine=x86_64 ;;
    arm64) machine=aarch64 ;;
    *) echo "build: the architecture must be amd64 or arm64" >&2 && exit 2 ;;
esac
profile=${2:-production} target=()
if [ "$machine" != "$(uname -m)" ]; then
    triple=$machine-unknown-linux-gnu
    if ! [ -d "$(rustc --print target-libdir --target $triple)" ] || ! hash "$machine-linux-gnu-gcc" "qemu-$machine" 2>/dev/null; then
        echo "build: $1 needs: rustup target add $triple && apt-get install crossbuild-essential-$1 qemu-user" >&2
        exit 1
    fi
    target=(--target "$triple" --config "target.$triple.linker='$machine-linux-gnu-gcc'")
fi
! $check || exit 0
cargo build --profile "$profile" --locked --bin ticketrail "${target[@]}" >&2
[ "$profile" != dev ] || profile=debug
realpath "${CARGO_TARGET_DIR:-target}/${triple-}/$profile/ticketrail"
