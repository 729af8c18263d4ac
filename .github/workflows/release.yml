# Creates a draft of a release from a tag vVERSION. Started by hand, it only builds and tests the files.
name: release

on:
  push:
    tags: ["v[0-9]*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  gate:
    uses: ./.github/workflows/gate.yml

  compile:
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, target: x86_64-unknown-linux-musl }
          - { runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-musl }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - name: Check the tag against the version and the changelog
        if: github.ref_type == 'tag'
        run: tools/packaging/notes "$GITHUB_REF_NAME"
      - name: Install the compilers
        run: |
          sudo apt-get update
          sudo apt-get install --yes musl-tools
          rustup toolchain install
          rustup target add "$TARGET"
      - name: Compile
        run: env "CC_${TARGET//-/_}=musl-gcc" tools/packaging/build --target "$TARGET"
      - uses: ./kits/action
        with:
          base: target/packages
          cluster_name: release
      - name: Check that the program names its commit
        run: coracle version | grep "$(git rev-parse --short=7 HEAD)"
      - name: Run pods on the runner as the action has prepared it
        run: coracle doctor --cluster release
      # After the action's test, because this allows user namespaces to every program.
      - name: Install the program and run a pod
        run: |
          sudo sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0
          sudo env "PATH=$PATH" tools/packaging/first-pod target/packages
      - name: Start a test cluster from the action's program, the wheel and the npm packages
        run: |
          coracle run -- true
          unset CORACLE
          cd "$(mktemp -d)"
          python3 -m venv venv
          venv/bin/pip install --no-index "$GITHUB_WORKSPACE"/target/packages/*.whl
          PATH=/nowhere venv/bin/python -c 'import coracle_kube; coracle_kube.Cluster().stop()'
          npm install --offline --prefix . "$GITHUB_WORKSPACE"/target/packages/*.tgz
          PATH=/nowhere "$(command -v node)" -e 'require("coracle-kube").start().then((cluster) => cluster.stop())'
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.target }}
          path: target/${{ matrix.target }}/dist/coracle
          if-no-files-found: error

  pack:
    needs: [gate, compile]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/download-artifact@v4
        with:
          pattern: "*-linux-musl"
          path: target/binaries
      - name: Install the toolchain, from which the notices are generated
        run: rustup toolchain install
      - name: Pack both architectures
        env:
          TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
        run: >-
          tools/packaging/build
          ${TAG:+"--url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$TAG"}
          --binary target/binaries/x86_64-unknown-linux-musl/coracle
          --binary target/binaries/aarch64-unknown-linux-musl/coracle
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: target/packages
      - name: Create the draft
        if: github.ref_type == 'tag'
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          tools/packaging/notes "$GITHUB_REF_NAME" >target/notes.md
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file target/notes.md target/packages/*
