name: nightly

on:
  schedule:
    - cron: '17 19 * * *'
  workflow_dispatch:

permissions:
  contents: read

# Each new clippy has new warnings, and the lint treats them as errors.
env:
  RUSTUP_TOOLCHAIN: 1.95.0

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - run: sudo -E env "PATH=$PATH" make test

  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        part: [code, commands, data, edits, faults, hosts, network, released, demo, starved]
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - run: sudo -E env "PATH=$PATH" make soak PART=${{ matrix.part }}

  newest-rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      RUSTUP_TOOLCHAIN: stable
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - run: rustup update stable
      - run: cargo test --locked --no-fail-fast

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
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: (cat inventories/three-machines.yaml; echo '${{ matrix.line }}') > "$RUNNER_TEMP/inventory.yaml"
      - run: cargo run --locked -- bundle "$RUNNER_TEMP/inventory.yaml" --arch amd64,arm64 --to "$RUNNER_TEMP/bundle.tar"

  official:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: make demo OFFICIAL=1

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      KUBOARD_IMAGE: eipwork/kuboard:v3.5.2.9
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: docker pull "$KUBOARD_IMAGE"
      - run: sudo -E env "PATH=$PATH" make image-test

  macos:
    runs-on: macos-latest
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: make build
