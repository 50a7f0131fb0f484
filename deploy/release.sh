#!/usr/bin/env bash
# Builds the files of a release, and prints their paths: an archive, the Debian package, the Python wheel and SHA256SUMS.
#
#     deploy/release.sh                                  # builds the binary first, and writes to dist/
#     deploy/release.sh --program FILE --to DIRECTORY    # packages a binary that is already built
#
# Needs dpkg-deb, and Python with pip.
set -euo pipefail
umask 022

fail() { printf 'release: %s\n' "$1" >&2; exit "${2:-1}"; }

program=() to=dist
while [ $# -gt 0 ]; do
    case "$1" in
        --program) program=(--program "$(realpath -e "${2:?--program needs a file}")") ;;
        --to) to=$(realpath -m "${2:?--to needs a directory}") ;;
        *) fail "unknown option $1; use --program FILE or --to DIRECTORY" 2 ;;
    esac
    shift 2
done
cd "$(dirname "$0")/.."
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work"' EXIT
files=$work/files

# The wheel comes first, so that a missing pip is reported before the long build.
python3 -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir "$files" clients/python >&2
package=$(deploy/package.sh "${program[@]}" --to "$files")
version=$(dpkg-deb --field "$package" Version)
[ -e "$files/ticketrail-$version-py3-none-any.whl" ] || fail "the binary has version $version, but clients/python does not"

name=ticketrail-$version-linux-$(uname -m)
dpkg-deb --extract "$package" "$work/package"
mkdir "$work/$name"
cp -r "$work"/package/usr/{bin/ticketrail,share/man,share/ticketrail/*} LICENSE CHANGELOG.md \
    deploy/{systemd,ticketrail-backup,ticketrail.example.toml} "$work/$name"
tar -C "$work" --sort=name --owner=0 --group=0 --mode=go=rX -czf "$files/$name.tar.gz" "$name"

(cd "$files" && sha256sum ticketrail* >SHA256SUMS)
mkdir -p "$to"
for file in "$files"/*; do
    mv "$file" "$to"
    printf '%s\n' "$to/${file##*/}"
done
