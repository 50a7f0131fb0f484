#!/usr/bin/env bash
# Builds the files of a release, and prints their paths: an archive and a Debian package for amd64 and for arm64, the Python wheel and SHA256SUMS.
#
#     deploy/release.sh                                  # builds the binaries first, and writes to dist/
#     deploy/release.sh --architecture arm64             # only for this one; it may be repeated
#     deploy/release.sh --program FILE --to DIRECTORY    # packages a binary that is already built; it may be repeated
#
# Needs dpkg-deb, Python with pip, and what deploy/build.sh names. An architecture that lacks its tools is left out, unless it is asked for.
set -euo pipefail
umask 022

fail() { printf 'release: %s\n' "$1" >&2; exit "${2:-1}"; }

programs=() architectures=() to=dist
while [ $# -gt 0 ]; do
    case "$1" in
        --program) programs+=("$(realpath -e "${2:?--program needs a file}")") ;;
        --architecture) architectures+=("${2:?--architecture needs amd64 or arm64}") ;;
        --to) to=$(realpath -m "${2:?--to needs a directory}") ;;
        *) fail "unknown option $1; use --architecture NAME, --program FILE or --to DIRECTORY" 2 ;;
    esac
    shift 2
done
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
files=$work/files

# The tools are checked and the wheel is built first, so that what is missing is reported before the long builds.
for architecture in "${architectures[@]}"; do deploy/build.sh --check "$architecture"; done
if [ $((${#programs[@]} + ${#architectures[@]})) -eq 0 ]; then
    for architecture in amd64 arm64; do
        if deploy/build.sh --check $architecture; then architectures+=("$architecture"); else echo "release: warning: $architecture is left out" >&2; fi
    done
fi
python3 -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$files" clients/python >&2
for architecture in "${architectures[@]}"; do programs+=("$(deploy/build.sh "$architecture")"); done

for program in "${programs[@]}"; do
    package=$(deploy/package.sh --program "$program" --to "$files")
    version=$(dpkg-deb --field "$package" Version)
    [ -e "$files/ticketrail-$version-py3-none-any.whl" ] || fail "the binary has version $version, but clients/python does not"

    name=ticketrail-$version-linux-$(dpkg-deb --field "$package" Architecture | sed 's/amd64/x86_64/; s/arm64/aarch64/')
    dpkg-deb --extract "$package" "$work/package"
    mkdir "$work/$name"
    cp -rL "$work"/package/usr/{bin/ticketrail,share/man,share/ticketrail/*} LICENSE CHANGELOG.md \
        deploy/{helm,systemd,ticketrail-backup,ticketrail.example.toml} "$work/$name"
    tar -C "$work" --sort=name --owner=0 --group=0 --mode=go=rX -czf "$files/$name.tar.gz" "$name"
done

(cd "$files" && sha256sum ticketrail* >SHA256SUMS)
mkdir -p "$to"
for file in "$files"/*; do
    mv "$file" "$to"
    printf '%s\n' "$to/${file##*/}"
done
