name: CI
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *" # every part of .ci/explore
    - cron: "17 4 * * 0" # make test-long
permissions:
  contents: read
jobs:
  choose:
    runs-on: ubuntu-latest
    outputs:
      commands: ${{ steps.choose.outputs.commands }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with: { go-version: "1.27", cache: false }
      - id: choose
        shell: bash
        env:
          SCHEDULE: ${{ github.event.schedule }}
        run: |
          case $SCHEDULE in
            '') echo .ci/run ;;
            *'* * *') .ci/explore names | xargs -n 1 echo .ci/explore ;;
            *) echo ". .ci/setup; step test-long HELIOS_SAMPLE=$GITHUB_RUN_NUMBER; finish" ;;
          esac | jq -Rrn '"commands=" + ([inputs] | tojson)' >> "$GITHUB_OUTPUT"
  test:
    needs: choose
    strategy:
      fail-fast: false
      matrix:
        command: ${{ fromJSON(needs.choose.outputs.commands) }}
    runs-on: ubuntu-latest
    timeout-minutes: ${{ contains(matrix.command, 'test-long') && 360 || 90 }}
    env:
      GOCACHE: /tmp/cache/build
      GOMODCACHE: /tmp/cache/modules
      STATICCHECK_CACHE: /tmp/cache/staticcheck
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # for the version
      - uses: actions/setup-go@v5
        with: { go-version: "1.27", cache: false }
      - uses: actions/setup-python@v5
        with: { python-version: "3.15" }
      - uses: actions/setup-node@v4
        with: { node-version: "26" }
      - uses: actions/setup-java@v4
        with: { distribution: temurin, java-version: "25" }
      # An entry cannot be changed, so each run restores the newest one and saves its own.
      - uses: actions/cache@v4
        with:
          path: /tmp/cache
          key: go-${{ hashFiles('**/go.sum') }}-${{ github.run_id }}-${{ strategy.job-index }}
          restore-keys: go-${{ hashFiles('**/go.sum') }}-
      - name: Install PostgreSQL 15, whose answers the tests have recorded
        run: |
          sudo /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y
          sudo apt-get install -qy postgresql-15
      # As root, because the scripts install packages, and tests of network faults create namespaces.
      - name: Test
        env:
          COMMAND: ${{ matrix.command }}
        run: |
          sudo git config --system --add safe.directory '*'
          sudo --preserve-env env "PATH=$PATH" bash -euc "$COMMAND"
          sudo chown -R "$USER" /tmp/cache
