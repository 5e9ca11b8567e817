# Builds, tests and publishes a release from a tag. Started by hand, it publishes nothing.
# docs/releasing.md has the checklist, and the settings that the repository needs.
name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

concurrency: release

defaults:
  run:
    shell: bash

jobs:
  version:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check that the version is the same everywhere
        env:
          TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
        run: scripts/release version "$TAG"

  build:
    needs: version
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 240
    container:
      # The compiler must be the one in packaging/libraries.txt.
      image: swift:6.3.1-bookworm
      # The tests create namespaces and mounts, and need a first process that reaps orphans.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Let Git read the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Update the system's libraries, which go into the image
        run: apt-get update && DEBIAN_FRONTEND=noninteractive apt-get upgrade -y
      - name: Build the artifacts, and run the end-to-end suites on them
        run: ./dev package
      - name: Run all tests with the same libraries
        run: ./dev check --all
      - uses: actions/upload-artifact@v7
        with:
          name: package-${{ matrix.architecture }}
          path: .build/package
          include-hidden-files: true
          if-no-files-found: error

  assemble:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    env:
      PROJECT: ${{ github.server_url }}/${{ github.repository }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: package-*
          path: packages
      - name: Merge the artifacts, and write the notes
        run: |
          mkdir release
          scripts/release collect release/files packages/*
          scripts/release notes "$PROJECT/blob/$GITHUB_SHA" >release/notes.md
      - name: Build the documentation and the guides
        run: |
          mkdir unpacked
          tar -xzf release/files/wiber-*-linux-amd64.tar.gz --strip-components=1 -C unpacked
          scripts/release site unpacked/bin/wiber site "$PROJECT"
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: release
          if-no-files-found: error
      - uses: actions/upload-pages-artifact@v5
        with:
          path: site

  draft:
    needs: assemble
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: >-
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag
          --title "Wiber ${GITHUB_REF_NAME#v}" --notes-file notes.md files/*

  image:
    needs: assemble
    if: github.event_name == 'push' && vars.IMAGE_REPOSITORY != ''
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: release
      - name: Push one image for both architectures
        env:
          REPOSITORY: ${{ vars.IMAGE_REPOSITORY }}
          USER_NAME: ${{ vars.IMAGE_USER }}
          PASSWORD: ${{ secrets.IMAGE_PASSWORD }}
        run: |
          buildah login --username "$USER_NAME" --password-stdin "${REPOSITORY%%/*}" <<<"$PASSWORD"
          scripts/release push release/files "docker://$REPOSITORY"

  site:
    needs: assemble
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@v5
