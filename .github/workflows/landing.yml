name: landing

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

# Each new clippy has new warnings, and the lint treats them as errors.
env:
  RUSTUP_TOOLCHAIN: 1.95.0

jobs:
  landing:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with: { fetch-depth: 0, persist-credentials: false }
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - run: sudo -E env "PATH=$PATH" make check lint
