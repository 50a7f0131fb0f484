#!/usr/bin/env bash
# Makes the fixtures of the newest release: its schema, its programs, its decisions, and data and backups that its own program writes.
# A fixture that exists is never made again. CONTRIBUTING.md, "After a release", has the steps before this one.
#
#     tests/make-fixtures.sh 0.4.0 a081cdae
set -euo pipefail
cd "$(dirname "$0")/.."

fail() {
    echo "$1" >&2
    exit 2
}

[ $# = 2 ] || fail "usage: tests/make-fixtures.sh VERSION COMMIT"
version=$1
commit=$(git rev-parse --quiet --verify "$2^{commit}") || fail "there is no commit $2"
folder=tests/fixtures/$version

grep -qxF "version = \"$version\"" <<<"$(git show "$commit:Cargo.toml")" || fail "commit $commit does not have version $version"
[ "$(sed -n 's/^ *name: "\(.*\)",$/\1/p' tests/src/release.rs | tail -n 1)" = "$version" ] ||
    fail "$version must be the last release in tests/src/release.rs"
[[ -f $folder/shop.py && -d $folder/protocols ]] ||
    fail "copy shop.py and protocols/ of the release before to $folder, and let them use what is new; link to what stays the same"
[ ! -f "$folder/commit" ] || [[ $commit == "$(cat "$folder/commit")"* ]] ||
    fail "release $version is commit $(cat "$folder/commit")"
# The decisions are recorded in a test, by the core of this checkout.
[ -f "$folder/decisions.gz" ] || git diff --stat --exit-code "$commit" -- crates/core/src ':!crates/core/src/data/version.rs' >&2 ||
    fail "the core has changed since the release: make the fixtures on a branch without these changes"

# Writes what a command prints to a file that does not exist yet.
keep() {
    local file=$1
    shift
    if [ ! -e "$file" ]; then
        "$@" >"$file.new" || { rm "$file.new" && exit 1; }
        mv "$file.new" "$file"
    fi
}

keep "$folder/commit" echo "$commit"
keep "crates/proto/fixtures/schema_of_release_$version.txt" git show "$commit:crates/proto/fixtures/schema.txt"
keep "$folder/python.tar.gz" git archive -9 --format=tar.gz "$commit" clients/python/src
keep "$folder/programs.tar.gz" git archive -9 --format=tar.gz "$commit" examples crates/client/README.md crates/client/examples \
    crates/client/src crates/api/src clients/python/README.md clients/go/README.md ':(exclude)*/tests.rs'

tests/released.sh "$version"
TICKETRAIL_WRITE_FIXTURES=1 cargo test --workspace --test model -- decisions::
TICKETRAIL_WRITE_FIXTURES=1 cargo test --workspace --test processes -- released_data::what_ released_data::protocols --include-ignored
# These only read what was made.
cargo test --workspace --test processes -- released_data::the_ --include-ignored
git status --short "$folder" crates/proto/fixtures
