# Helios. "make demo" and "make quick" are all that a newcomer needs.

GO      ?= go
TOOL    := $(GO) tool -modfile=tools/go.mod
VERSION := $(shell deploy/package/version)
LDFLAGS := -X main.version=$(VERSION)
# Where Helios spends its time, for the compiler. A build with it shares nothing in Go's cache with one
# without, so the demo and the tests do without.
PGO     ?= cmd/helios/cpu.pgo
BUILD   := $(if $(filter off,$(PGO)),,-pgo $(PGO))

.PHONY: demo build build-plain static dist test-install test-compose test-tutorial test-regions test-containers test-chart test-helm test-alerts test-console test test-long test-pauses rest summary quick-packages quick-cluster slow-packages clockless processes foreground background race race-whole race-sampled race-clockless race-changed compile-race compile-race-changed compile-bugs bugs bugs-clocked bugs-clockless quick lint format bench ratio performance profile e2e e2e-race clients acceptance thresholds coverage
MAKEFLAGS += --keep-going

demo: build-plain
	./bin/helios demo $(DEMO)

build: bin/helios

# bin/helios without the profile.
build-plain:
	+@$(SUBMAKE) PGO=off bin/helios

bin/helios: FORCE
	@command -v gcc >/dev/null 2>&1 || { echo "helios: a C compiler is needed for the SQL parser: apt-get install gcc"; exit 1; }
	@$(GO) list $(BUILD) -f '{{if .Stale}}The first build takes a few minutes: it compiles PostgreSQL'"'"'s parser from C.{{end}}' github.com/pganalyze/pg_query_go/v6/parser
	@mkdir -p bin
	$(GO) build $(BUILD) -ldflags '$(LDFLAGS)' -o bin/helios ./cmd/helios
FORCE:

# A binary that needs no other file, for images FROM scratch (deploy/).
static:
	@mkdir -p bin
	$(GO) build $(BUILD) -tags netgo,osusergo -ldflags '$(LDFLAGS) -s -w -linkmode external -extldflags -static' -o bin/helios-static ./cmd/helios

# The tarball, the Debian package and their checksums.
DIST := dist
dist: static
	NFPM='$(TOOL) nfpm' deploy/package/build bin/helios-static $(DIST)

# Builds do not depend on the checkout's path, so a fresh clone finds them in Go's cache.
export GOFLAGS := $(shell $(GO) env GOFLAGS) -trimpath
# Which part of each long matrix runs: see internal/test/sample.
export HELIOS_SAMPLE ?= $(shell .ci/sample)
# The sample also seeds the property tests, so that a failure repeats. 0 picks a random seed.
export RAPID_SEED ?= $(if $(HELIOS_LONG),0,1$(HELIOS_SAMPLE)000000)
# Debian's psql is a Perl wrapper, whose start costs more than most statements of the tests. They use
# version 15 if it is installed, and else the newest.
PSQL := $(or $(wildcard /usr/lib/postgresql/15/bin/psql),$(lastword $(sort $(wildcard /usr/lib/postgresql/*/bin/psql))))
export PATH := $(PSQL:%/psql=%:)$(PATH)
TIMEOUT := $(if $(HELIOS_LONG),24h,20m)

# Runs targets, and ends with their skipped, slowest and failed tests. A caller that has set
# HELIOS_RESULTS collects the results in that directory, and runs "summary" itself.
SUBMAKE  = $(MAKE) --no-print-directory
reported = $(if $(HELIOS_RESULTS),$(SUBMAKE) $(1); status=$$?,\
  export HELIOS_RESULTS=$$(mktemp -d); $(SUBMAKE) $(1); status=$$?; $(SUBMAKE) summary; rm -r "$$HELIOS_RESULTS")

summary:
	@$(GO) run ./internal/test/summary $(wildcard $(HELIOS_RESULTS)/*)

# The first tests to run: they need only what the README lists, and compile nothing but this module.
quick:
	+@$(call reported,quick-packages quick-cluster); printf '%s\n' '' \
	  'Left out: the linters, the end-to-end tests, the race detector, seeded bugs, client drivers,' \
	  'and the slow packages, apart from the cluster of $(QUICK_CLUSTER):' \
	  "$$(echo $(SLOW) | fold -s -w 96 | sed 's/^/  /')" '"make test" runs them all.'; exit $$status

# Each test, and a sample of each long matrix. What fails does not keep the rest from running.
test:
	+@$(call reported,quick-packages quick-cluster rest race bugs clients); exit $$status

# The same with whole matrices, and every test under the race detector. It takes hours.
test-long:
	HELIOS_LONG=1 RAPID_SEED=$(if $(filter file,$(origin RAPID_SEED)),0,$(RAPID_SEED)) $(MAKE) test

# The linters, and the tests of the plain build that "quick" leaves out.
rest: slow-packages processes

# The corpus and the end-to-end tests leave a processor idle, so the linters, CLOCKLESS and the targets that
# AHEAD names run beside them. Only these can have the lowest priority, since no real clock binds them.
processes:
	+@$(SUBMAKE) --jobs 2 foreground background

# The corpus reads the catalogs of the whole PostgreSQL server, so no other user of that server may run beside it.
foreground:
	@MAKEFLAGS= $(SUBMAKE) GO='$(GO)' thresholds e2e

# CLOCKLESS comes last: it can use every processor if it outlasts the foreground.
background:
	@MAKEFLAGS= nice -n 19 $(SUBMAKE) GO='$(GO)' CHANGED='$(CHANGED)' lint $(AHEAD) clockless

# Many tests wait for disks and timers, so more packages run at once than there are processors.
# "lint" runs vet, and a larger heap spares the linker and the tests most of their garbage collection.
SUM   = $(TOOL) gotestsum $(if $(HELIOS_RESULTS),--jsonfile "$$(mktemp "$$HELIOS_RESULTS/XXXXXX")" --hide-summary skipped) --format
# A run links some 150 test programs. Where gold is installed, it saves an eighth of that time.
LINKER := $(if $(shell command -v ld.gold),-ldflags -extldflags=-fuse-ld=gold)
UNITS = GOGC=300 $(SUM) pkgname -- $(LINKER) -vet off -count 1 -timeout $(TIMEOUT) -p 4 -parallel 3

# The packages that "quick" leaves out, the slowest first. They take long to compile or to run, need a
# PostgreSQL server, or build another module. A new package is part of "quick".
SLOW := ./router ./node ./internal/test/difftest ./internal/test/simtest ./shard ./internal/vector/vecindex ./vectorpart \
        ./logical ./backup ./cmd/helios ./consensus ./bench/... \
        ./internal/sql/binder ./internal/sql/optimizer ./internal/sql/builtin ./region ./internal/files/importer ./internal/files/exporter ./internal/reshard/stream ./internal/reshard/driver \
        ./internal/changes/migrate ./internal/changes/pgclient ./internal/changes/tablediff
# Those of them that only compute, or run in fake time.
CLOCKLESS := ./internal/test/simtest ./internal/vector/vecindex ./vectorpart ./internal/sql/binder ./internal/sql/optimizer
# The test of package node that "quick" does run: a commit, a search and a failover on three shards.
QUICK_CLUSTER := TestThreeShards

# The flag that skips the tests $(1), and those that HELIOS_DEFERRED names: .ci/run leaves them to other samples.
skip = -skip '^($(1)|$(HELIOS_DEFERRED))$$'

quick-packages:
	@$(UNITS) $$($(GO) list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... | grep -vxF "$$($(GO) list $(SLOW))")

quick-cluster:
	@$(UNITS) -run '^($(QUICK_CLUSTER))$$' ./node

slow-packages:
	$(UNITS) $(call skip,$(QUICK_CLUSTER)$(if $(HELIOS_LONG),,|$(DRAWN))) $(filter-out $(CLOCKLESS),$(SLOW))

clockless:
	$(UNITS) $(call skip) $(CLOCKLESS)

# The corpus and the histories run with small thresholds, drawn from the sample (internal/base/threshold), as the
# simulation does by itself. Only a long run repeats them with those of the release.
DRAWN := TestCorpus|TestHistories
thresholds:
	HELIOS_THRESHOLDS=$(HELIOS_SAMPLE) $(UNITS) -run '^($(DRAWN))$$' ./internal/test/difftest ./node

# The race detector watches packages that start goroutines, and with them all that they call.
# The corpus of SQL and the counts of bench/search ask for answers, which it only delays. The test of large arguments starts a
# watchdog, but its bounds on time and memory are those of a build without the detector.
STARTS := (^|\s)go \S+\(|\.Go\(
CONCURRENT = $(shell grep -rlE '$(STARTS)' --include '*.go' --exclude large_test.go --exclude-dir difftest --exclude-dir search --exclude-dir clients --exclude-dir e2e --exclude-dir install --exclude-dir helm . | xargs dirname | sort -u)
# It makes these packages too slow for a default run, so only every 16th of their tests runs with it.
# CI has the detector in every third sample. Since 3 and 16 are coprime, 48 consecutive samples cover all,
# and 144 those of .ci/long-tests.
SAMPLED := ./node ./router ./shard ./internal/vector/vecindex ./vectorpart ./internal/test/simtest \
           ./bench ./centroids ./cmd/helios ./consensus ./ha ./internal/reshard/driver ./internal/sql ./internal/shard/storage ./wal ./backup ./logical \
           ./internal/files/exporter ./internal/files/importer
RACED    = $(shell grep -ho -e '^func Test\w*' -e '^func Example\w*' $(SAMPLED:%=%/*_test.go) | cut -c 6- | LC_ALL=C sort -u | \
             awk '(NR + $(HELIOS_SAMPLE)) % $(if $(HELIOS_LONG),1,16) == 0' | paste -sd '|')

# Runs that sample of the packages $(1).
define raceSample
@echo 'With the race detector: sample $(HELIOS_SAMPLE) of $(1)'
@$(UNITS) -race -run '^($(RACED))$$' $(call skip) $(1)
endef

# Its parts, like those of "bugs", are separate so that .ci/run can name the clockless one in AHEAD.
race: race-whole race-sampled race-clockless

race-whole:
	$(UNITS) -race $(filter-out $(SAMPLED),$(CONCURRENT))

race-sampled:
	$(call raceSample,$(filter-out $(CLOCKLESS),$(SAMPLED)))

race-clockless:
	$(call raceSample,$(filter $(CLOCKLESS),$(SAMPLED)))

# The packages CHANGED, which .ci/raced names: the same sample of the slow ones, and all tests of the others.
race-changed:
	$(if $(filter $(SAMPLED),$(CHANGED)),$(call raceSample,$(filter $(SAMPLED),$(CHANGED))))
	$(if $(filter-out $(SAMPLED),$(CHANGED)),$(UNITS) -race $(filter-out $(SAMPLED),$(CHANGED)))

# These only compile what "race", "race-changed" and "bugs" need, for AHEAD.
compile-race-changed:
	@$(GO) list -export -test -race $(CHANGED) > /dev/null

compile-race:
	@$(GO) list -export -test -race $(sort $(SAMPLED) $(CONCURRENT)) > /dev/null

compile-bugs:
	@$(GO) list -export -test -tags chaosbug $(BUGGY) > /dev/null

# The statements of the data path that those generated tests reach. COVERAGE keeps the merged profile.
# It lists the functions that none of them entered; HELIOS_LONG=1 runs enough seeds for that list to be short.
COVERED  := $(addprefix ./,wal ha shard router reshard internal/reshard/... internal/shard/... internal/vector/...)
COVERAGE ?= bin/coverage.out
coverage:
	@mkdir -p bin
	HELIOS_THRESHOLDS=$(HELIOS_SAMPLE) $(GO) test -vet off -count 1 -timeout 6h -coverpkg $$(echo $(COVERED) | tr ' ' ,) -coverprofile $(COVERAGE) \
	  -run '^Test(Corpus|Writes|Histories|Seeds|Disasters|Random)$$' ./internal/test/difftest ./node ./internal/test/simtest ./ha
	@$(GO) tool cover -func $(COVERAGE) | awk '$$3 == "0.0%" { print $$1, $$2 }'
	@awk 'NR > 1 { size[$$1] = $$2; hits[$$1] += $$3 } END { for (b in size) { p = b; sub("/[^/]*$$", "", p); all[p] += size[b]; if (hits[b]) reached[p] += size[b] } \
	  for (p in all) printf "%5.1f %% of %5d  %s\n", 100 * reached[p] / all[p], all[p], p }' $(COVERAGE) | sort -k5

# Seeded bugs, each of which a test must find.
BUGGY := ./internal/test/simtest ./internal/shard/txntable ./ha ./shard ./router ./node
bugs: bugs-clocked bugs-clockless

bugs-clocked:
	$(UNITS) -tags chaosbug -run TestFinds $(filter-out $(CLOCKLESS),$(BUGGY))

bugs-clockless:
	$(UNITS) -tags chaosbug -run TestFinds $(filter $(CLOCKLESS),$(BUGGY))

# The transaction and replication paths, with random pauses around their locks.
test-pauses:
	$(UNITS) -tags lockpause ./internal/base/syncutil ./internal/shard/... ./internal/vector/vecstore ./wal ./ha ./shard ./router ./reshard ./internal/reshard/... ./node

e2e: build-plain
	HELIOS=$(CURDIR)/bin/helios $(SUM) standard-verbose -- -vet off -tags e2e -count 1 -timeout $(TIMEOUT) -parallel 3 $(call skip) ./internal/test/e2e

# The same with the race detector in every process, and all long scenarios. It takes over an hour; TESTS selects some.
e2e-race:
	$(GO) build -race -ldflags '$(LDFLAGS)' -o bin/helios-race ./cmd/helios
	HELIOS_SAMPLE= HELIOS=$(CURDIR)/bin/helios-race $(SUM) standard-verbose -- -tags e2e -count 1 -timeout 6h -parallel 1 -run '$(TESTS)' ./internal/test/e2e

# What a new user does, at full size, in every order of table, index and load. JOURNEY selects some,
# as in words/vector. HELIOS_DATA has the real vectors. Some samples of "e2e" run one journey.
acceptance: build
	HELIOS=$(CURDIR)/bin/helios $(SUM) standard-verbose -- -tags e2e -count 1 -timeout 6h -run 'TestAcceptance/$(JOURNEY)' ./internal/test/e2e -acceptance

clients: build-plain
	cd internal/test/clients/golang && $(GO) vet ./...
	cd internal/test/clients/arrow && $(GO) vet ./...
	HELIOS=$(CURDIR)/bin/helios $(SUM) pkgname -- -vet off -tags e2e -count 1 -timeout 10m ./internal/test/clients

# Installs Helios in each documented way and runs it. Not part of "test": .ci/run calls it.
test-install: dist
	HELIOS_DIST=$(abspath $(DIST)) HELIOS_VERSION=$(VERSION) $(SUM) standard-verbose -- -tags e2e -count 1 -timeout $(TIMEOUT) -parallel 2 -skip TestCompose ./internal/test/install

# Checks the alert rules and the dashboard's queries. It needs promtool, or its path in PROMTOOL.
test-alerts:
	deploy/monitoring/check

# Drives the web console in a headless browser. It needs chromium.
test-console:
	$(GO) test -tags e2e -count 1 ./internal/test/browser $(CONSOLE)

# Starts and reshards the tarball's Compose cluster. It needs a Docker engine.
test-compose: dist
	HELIOS_DIST=$(abspath $(DIST)) HELIOS_VERSION=$(VERSION) $(SUM) standard-verbose -- -tags e2e -count 1 -timeout $(TIMEOUT) -run TestCompose ./internal/test/install

# Follow the tutorials on their Compose clusters, and strike faults at containers. They need a Docker engine.
HA_COMPOSE = $$(docker compose version >/dev/null 2>&1 && echo docker compose || echo docker-compose) -f deploy/docker-compose.ha-cluster.yml
test-tutorial: static
	$(HA_COMPOSE) up -d --build && deploy/ha_interactive_tutorial.sh --yes; status=$$?; \
	[ $$status = 0 ] || $(HA_COMPOSE) logs --tail 30; $(HA_COMPOSE) down -v && exit $$status

test-regions: static
	deploy/regions_tutorial.sh --yes

test-containers: static build-plain
	HELIOS_CONTAINERS=1 HELIOS=$(CURDIR)/bin/helios $(SUM) standard-verbose -- -vet off -tags e2e -count 1 -run TestContainers ./internal/test/e2e

# Renders the Helm chart, and decodes it against Kubernetes' API types. .ci/run calls it.
test-chart:
	cd deploy/helm/test && $(GO) vet ./... && $(GO) test -vet off -count 1 -run TestChart ./...

# Also runs the chart's containers. It needs a Docker engine and root.
test-helm: static
	cd deploy/helm/test && HELIOS_STATIC=$(CURDIR)/bin/helios-static $(GO) test -count 1 -timeout $(TIMEOUT) ./...

# vet's cgocall check opens the sources at the path that Go's cache recorded, which may be that of a
# deleted checkout. It runs apart, with a compiler flag that gives this checkout its own cache entries.
lint:
	$(GO) vet -cgocall=false -tags e2e ./...
	$(GO) vet -cgocall -gcflags='-D=$(CURDIR)' $$(git grep -l '^import "C"' -- '*.go' | xargs dirname | sort -u | sed 's,^,./,')
	$(GO) vet -cgocall=false -tags lockpause ./internal/shard/...
	$(TOOL) staticcheck -tags e2e ./...
	@out=$$($(TOOL) gofumpt -l $$(git ls-files '*.go' | grep -v '\.pb\.go$$')); test -z "$$out" || { echo "gofumpt: $$out"; exit 1; }

format:
	$(TOOL) gofumpt -w $$(git ls-files '*.go' | grep -v '\.pb\.go$$')

bench:
	$(GO) test -run - -bench . -benchtime 3s ./bench

# Helios against PostgreSQL 15, interleaved: RATIO='-run item=select -save name'.
ratio: build
	$(GO) run ./bench/ratio $(RATIO)

# Measures the headline figures on an idle machine, and writes their tables into the manual, or only the TABLE searches, transactions or statements.
# It needs HELIOS_DATA, and pgvector in the PostgreSQL whose programs are in POSTGRES. CITUS is the URL of a running Citus.
POSTGRES ?= /usr/lib/postgresql/15/bin
performance: build
	$(GO) run ./bench/ratio -headline -postgres $(POSTGRES) -citus '$(CITUS)' -run '^$(TABLE)' -write 'README.md docs/performance.md'

# Makes cmd/helios/cpu.pgo anew, of some of these comparisons.
PROFILED := (range|aggregate|join)/at=shard|copy/at=router
PROFILED_SEARCHES := Frameworks/(Open_WebUI|Mastra|Immich)
profile: build
	dir=$$(mktemp -d) && cp bin/helios $$dir && \
	HELIOS_CPU_PROFILE=$$dir $(GO) run ./bench/ratio -helios $$dir/helios -run 'item=($(PROFILED))' -rounds 1 -seconds 2 && \
	HELIOS_CPU_PROFILE=$$dir $(GO) run ./bench/ratio -helios $$dir/helios -headline -run '^transactions/' -rounds 1 -seconds 1 && \
	HELIOS_CPU_PROFILE=$$dir HELIOS=$$dir/helios $(GO) test ./bench/search -run - -bench '$(PROFILED_SEARCHES)' -benchtime 10x -rows 10000 -dims 256 -shards 1 && \
	$(GO) tool pprof -proto $$(find $$dir -name '*.prof' -size +0) > cmd/helios/cpu.pgo && rm -r $$dir
