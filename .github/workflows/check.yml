# Runs the whole check on each pull request, and on each push to main.
name: Check

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: check-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: swift:6.3-bookworm
      # The tests create namespaces and mounts, and need a first process that reaps orphans.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Let Git read the checkout, which belongs to another user
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install the tools for the cache
        run: apt-get update && apt-get install --yes --no-install-recommends python3 zstd
      - name: Identify the compiler
        id: compiler
        run: echo "checksum=$(swiftc --version 2>&1 | cksum | cut -d' ' -f1)" >>"$GITHUB_OUTPUT"
      # An entry never changes, so each commit that passes adds one, and the next run takes the newest.
      - name: Keep the build folder
        uses: actions/cache@v5
        with:
          path: |
            .build
            console/dist
            Package.resolved
          key: build-${{ steps.compiler.outputs.checksum }}-${{ github.sha }}
          restore-keys: build-${{ steps.compiler.outputs.checksum }}-
      - name: Let the compiler see which files are unchanged
        run: scripts/keep-times
      - name: Run the check
        run: .ci/run
      - name: Keep the output of each suite
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: .build/dev/release/logs-*
          include-hidden-files: true
