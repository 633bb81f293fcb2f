# This workflow is checked with actionlint, but has not run on GitHub yet.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: golang:1.27-bookworm # The full run installs Debian's packages.
      options: --init --privileged --volume /dev:/dev # Tests of power failures mount loop devices.
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The compatibility checks build the releases from the history.
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: "^26.15.1"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --global --add safe.directory '*' # The checkout belongs to a user outside the container.
      - run: .ci/run full

  make:
    strategy:
      fail-fast: false
      matrix:
        target: [fuzz, vulncheck]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true # govulncheck also reports the standard library.
          cache: false # A cache from here would take the key of the gate's.
      - run: make ${{ matrix.target }} FUZZTIME=60s
      - if: failure() && matrix.target == 'fuzz'
        uses: actions/upload-artifact@v7
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz/"
