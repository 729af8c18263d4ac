# The gate, with RustSec's advisories. For a tag, the release workflow calls it.
name: gate

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # Under target/, which the gate neither copies nor lints.
      - uses: actions/checkout@v4
        with:
          repository: RustSec/advisory-db
          path: target/advisory-db
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - name: Free disk space and allow rootless clusters
        run: |
          sudo rm -rf /usr/local/lib/android /usr/share/dotnet /usr/local/.ghcup
          sudo sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0
      # The tools that take long to build. Unpacked packages depend on the runner's image, so they are fetched each time.
      - uses: actions/cache@v4
        with:
          key: tools-${{ runner.arch }}-${{ hashFiles('.ci/tools', 'tests/trials/peers/*/go.sum') }}
          path: |
            ~/.cache/coracle/actionlint
            ~/.cache/coracle/cargo-deny
            ~/.cache/coracle/mdbook
            ~/.cache/coracle/nextest
            ~/.cache/coracle/peers-*
            ~/.cache/coracle/tools/*/usr/lib/coracle-tests/bin/etcd*
      - name: Run the gate
        run: .ci/run
        env:
          ADVISORY_DB: ${{ github.workspace }}/target/advisory-db
          CARGO_INCREMENTAL: "0"
