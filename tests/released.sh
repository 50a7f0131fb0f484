#!/usr/bin/env bash
# Prints the path of the program of a release, from which nodes are upgraded in tests. Builds it from this repository's
# history the first time, and keeps it outside of the checkout.
#
#     tests/released.sh                # the newest release
#     tests/released.sh 0.1.0
#     tests/released.sh --find 0.1.0   # only looks: ends with 1 where there is none
set -euo pipefail
cd "$(dirname "$0")/.."

only_find=false
if [ "${1:-}" = --find ]; then
    only_find=true
    shift
fi
releases=$(ls tests/fixtures | sort -V)
release=${1:-$(tail -n 1 <<<"$releases")}
if [ ! -f "tests/fixtures/$release/commit" ]; then
    echo "there is no release $release; choose one of:" $releases >&2
    exit 2
fi
commit=$(cat "tests/fixtures/$release/commit")
program="${XDG_CACHE_HOME:-$HOME/.cache}/ticketrail/released/$commit/ticketrail"

if [ ! -x "$program" ]; then
    ! $only_find || exit 1
    source="$(mktemp -d)"
    trap 'rm -rf "$source"' EXIT
    git archive "$commit" | tar -xm -C "$source"
    # The dependencies are those of the present checkout, mostly, and built by the same profile: they are built once for both. The
    # packages themselves have another version there, so that those of the two are never mixed up.
    sed -i '/^\[profile\.dev\]/,$d' "$source/Cargo.toml"
    # Replica and server are not optimised: that takes longer than the release runs in tests.
    sed -n '/^ticketrail-raft /d; /^ticketrail-server /d; /^\[profile\.dev\]/,$p' Cargo.toml >>"$source/Cargo.toml"
    target="${CARGO_TARGET_DIR:-$PWD/target}"
    # Beside an example, the dependencies have the features that `cargo test` gives them.
    (cd "$source" && CARGO_TARGET_DIR="$target" cargo build --locked --workspace --bin ticketrail --example survey >&2)
    mkdir -p "$(dirname "$program")"
    # Renamed into place, so that half a program is never found.
    cp "$target/debug/ticketrail" "$program.new"
    mv "$program.new" "$program"
    # What lies there belongs to the release, and not to this checkout.
    rm -f "$target/debug/ticketrail" "$target/debug/examples/survey"
fi
echo "$program"
