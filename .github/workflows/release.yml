name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  gate:
    uses: ./.github/workflows/gate.yml

  files:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    # The program needs the C library of the system that built it, or a newer one.
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Check that the tag names the version
        run: grep -xF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: apt-get -qq update && apt-get -qq install -y python3-pip crossbuild-essential-arm64 qemu-user
      - run: rustup target add aarch64-unknown-linux-gnu
      - run: deploy/release.sh --architecture amd64 --architecture arm64
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: dist

  image:
    needs: files
    strategy:
      matrix:
        include:
          - {architecture: amd64, runner: ubuntu-24.04}
          - {architecture: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - name: Build the image from the release's binary
        run: |
          version=${GITHUB_REF_NAME#v} base=debian:bookworm-slim
          mkdir context images
          tar -xf dist/*-linux-"$(uname -m)".tar.gz -C context --strip-components 1
          docker build -f deploy/Dockerfile -t "ticketrail:$version" --build-arg BUILD_BASE=$base --build-arg VERSION="$version" context
          cd images
          file=ticketrail-$version-image-${{ matrix.architecture }}.tar.gz
          docker save "ticketrail:$version" | gzip >"$file"
          sha256sum "$file" >"$file.sha256"
      - uses: actions/upload-artifact@v4
        with:
          name: image-${{ matrix.architecture }}
          path: images

  draft:
    needs: [gate, files, image]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
          path: dist
      - run: cd dist && cat ./*.sha256 >>SHA256SUMS && rm ./*.sha256
      - run: gh release create "$GITHUB_REF_NAME" dist/* --draft --verify-tag --repo "$GITHUB_REPOSITORY"
        env:
          GH_TOKEN: ${{ github.token }}
