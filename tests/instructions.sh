#!/usr/bin/env bash
# Counts the instructions that the state machine takes for each message, in this checkout and in another commit. It runs the tests
# of crates/core/tests/work.rs under callgrind, so the counts do not depend on what else the machine does. Needs valgrind.
# Ends with 1 if this checkout takes more in any of them.
#
#     tests/instructions.sh           # beside the newest release
#     tests/instructions.sh HEAD~1
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "$0")/.."

command -v valgrind >/dev/null || { echo "valgrind is missing: apt-get install valgrind" >&2; exit 2; }
commit=${1:-$(cat "tests/fixtures/$(ls tests/fixtures | sort -V | tail -n 1)/commit")}
commit=$(git rev-parse --short --verify "$commit^{commit}")
messages=100000
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Builds the test of the checkout in $1 into the folder $2, and prints the path of its program.
build() {
    (cd "$1/crates/core/tests" && CARGO_TARGET_DIR=$2 cargo test --release --locked --test work --no-run --message-format json-render-diagnostics) |
        sed -n 's/.*"executable":"\([^"]*\)".*/\1/p'
}

# The instructions of the test $2 in the program $1.
count() {
    valgrind --quiet --tool=callgrind --callgrind-out-file="$scratch/counts" --toggle-collect='work::Node::counted' "$1" --exact "$2" >/dev/null
    sed -n 's/^totals: //p' "$scratch/counts"
}

mkdir "$scratch/source"
git archive "$commit" | tar -xm -C "$scratch/source"
cp crates/core/tests/work.rs "$scratch/source/crates/core/tests/"
for field in $(sed -n 's|^ *\([a-z_]*\): .*// newer$|\1|p' crates/core/tests/work.rs | sort -u); do
    grep -rq "pub $field:" "$scratch"/source/crates/core/src/command* ||
        sed -i "\|^ *$field: .*// newer\$|d" "$scratch/source/crates/core/tests/work.rs"
done
before=$(build "$scratch/source" "$scratch/target")
now=$(build . "$target")

printf '%-30s %10s %10s %7s\n' "instructions per message" "$commit" here ratio
status=0
for test in $("$now" --list | sed -n 's/: test$//p'); do
    old=$(count "$before" "$test")
    new=$(count "$now" "$test")
    [ "$old" -gt 0 ] && [ "$new" -gt 0 ] || { echo "nothing was counted in $test" >&2; exit 2; }
    awk -v test="$test" -v old="$old" -v new="$new" -v n=$messages \
        'BEGIN { printf "%-30s %10.1f %10.1f %7.3f\n", test, old / n, new / n, new / old }'
    [ "$new" -le "$old" ] || status=1
done
exit $status
