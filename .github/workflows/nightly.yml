name: nightly

on:
  schedule:
    - cron: '17 19 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        part: [code, commands, data, edits, faults, hosts, network, released, demo, starved]
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: rustup update stable
      - run: sudo -E env "PATH=$PATH" make test PART=${{ matrix.part }}

  # Checks every default address and digest.
  bundle:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        line: ['', 'mirror: cn']
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: rustup update stable
      - run: (cat inventories/three-machines.yaml; echo '${{ matrix.line }}') > "$RUNNER_TEMP/inventory.yaml"
      - run: cargo run --locked -- bundle "$RUNNER_TEMP/inventory.yaml" --arch amd64,arm64 --to "$RUNNER_TEMP/bundle.tar"

  official:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: rustup update stable
      - run: make demo OFFICIAL=1

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      KUBOARD_IMAGE: eipwork/kuboard:v3.5.2.9
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: rustup update stable
      - run: docker pull "$KUBOARD_IMAGE"
      - run: sudo -E env "PATH=$PATH" make image-test

  macos:
    runs-on: macos-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: rustup update stable
      - run: make build
