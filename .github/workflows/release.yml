# Builds and tests the artefacts of a tag, and keeps them with the run. Publishing them needs the owner's accounts.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  artefacts:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: rust:1.100-bookworm
      # The tests create namespaces, and start containers and systemd in them.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Check that the tag names this version
        run: |
          git config --global --add safe.directory '*'
          test "$GITHUB_REF_NAME" = "v$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)"
      - run: cargo xtask release
      - run: cargo xtask release --verify
      - run: cargo xtask release --reproduce
      - run: cargo xtask portable check
      - uses: actions/upload-artifact@v4
        with:
          name: gracchus-${{ github.ref_name }}
          path: target/artefacts
          if-no-files-found: error
