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
    if grep -qxF "version = \"$release\"" Cargo.toml; then
        echo "raise the version in Cargo.toml first: cargo would mix up the crates of release $release with today's" >&2
        exit 2
    fi
    source="$(mktemp -d)"
    trap 'rm -rf "$source"' EXIT
    git archive "$commit" | tar -xm -C "$source"

    # With today's profile, the dependencies that still have the same version are used again. The release's own crates are not
    # optimised: that takes longer than the release runs in tests.
    {
        git show "$commit:Cargo.toml" | awk '/^\[/ { keep = !/^\[profile\./ } keep'
        awk '/^\[/ { keep = /^\[profile\.dev[].]/ } keep && !/^ticketrail-/' Cargo.toml
    } >"$source/Cargo.toml"
    # Program and example get names of their own, so that they replace nothing of today's in target/debug. Beside any example, the
    # dependencies have the features that `cargo test` gives them.
    sed -i '/^\[\[bin\]\]/,/^name/ s/^name = .*/name = "ticketrail-released"/' "$source/crates/cli/Cargo.toml"
    mkdir -p "$source/crates/core/examples"
    printf '//! Empty.\nfn main() {}\n' >"$source/crates/core/examples/released.rs"

    target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
    # It is built only once, so nothing is kept for a later build.
    (cd "$source" && CARGO_TARGET_DIR="$target" CARGO_INCREMENTAL=0 \
        cargo build --locked --workspace --bin ticketrail-released --example released >&2)
    mkdir -p "$(dirname "$program")"
    # Renamed into place, so that half a program is never found.
    cp "$target/debug/ticketrail-released" "$program.new"
    mv "$program.new" "$program"
    rm -f "$target"/debug/ticketrail-released{,.d} "$target"/debug/examples/released{,.d}
fi
echo "$program"
