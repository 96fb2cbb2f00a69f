name: CI
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * 0" # make test-long
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ github.event_name == 'schedule' && 360 || 90 }}
    # .ci/run installs Debian's packages, and its tests of network faults create namespaces.
    container:
      image: golang:1.27-bookworm
      options: --privileged
    env:
      HELIOS_SAMPLE: ${{ github.run_number }} # consecutive runs cover all samples; counts of commits skip some
      HELIOS_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
      HELIOS_LONG: ${{ github.event_name == 'schedule' && '1' || '' }}
      GOCACHE: /cache/build
      GOMODCACHE: /cache/modules
      STATICCHECK_CACHE: /cache/staticcheck
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # for the version, and for the changes since HELIOS_BASE
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # An entry cannot be changed, so each run restores the newest one and saves its own.
      - uses: actions/cache@v4
        with:
          path: /cache
          key: go-${{ hashFiles('**/go.sum') }}-${{ github.run_id }}
          restore-keys: go-${{ hashFiles('**/go.sum') }}-
      - run: .ci/run
