# Helios. "make demo" and "make quick" are all that a newcomer needs.

GO      ?= go
TOOL    := $(GO) tool -modfile=tools/go.mod
VERSION := $(shell deploy/package/version)
LDFLAGS := -X main.version=$(VERSION)
# Where Helios spends its time, for the compiler. A build with it shares nothing in Go's cache with one
# without, so the demo and the tests do without.
PGO     ?= cmd/helios/cpu.pgo
BUILD   := $(if $(filter off,$(PGO)),,-pgo $(PGO))

.PHONY: demo build build-plain static dist summary quick quick-packages quick-cluster test test-long slow-packages thresholds found-seeds \
        repeat e2e gate-e2e e2e-race acceptance seeds race race-slow coverage bugs test-pauses clients test-install test-alerts \
        test-console test-compose test-tutorial test-regions test-containers test-chart test-helm durations lint lint-others arm64 \
        format bench bounds ratio performance profile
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
# The seeds, and the part of each long matrix: see internal/test/sample.
export HELIOS_SAMPLE ?= $(shell cat .ci/sample)
# The sample also seeds the property tests, so that a failure repeats. 0 picks a random seed.
export RAPID_SEED ?= $(if $(HELIOS_LONG),0,1$(HELIOS_SAMPLE)000000)
# Go's cache of results does not see RAPID_SEED, which a test program reads before its tests begin.
UNCACHED := $(if $(filter 1$(shell cat .ci/sample)000000,$(RAPID_SEED)),,-count 1)
# Debian's psql is a Perl wrapper, whose start costs more than most statements of the tests. They use
# version 15 if it is installed, and else the newest.
PSQL := $(or $(wildcard /usr/lib/postgresql/15/bin/psql),$(lastword $(sort $(wildcard /usr/lib/postgresql/*/bin/psql))))
export PATH := $(PSQL:%/psql=%:)$(PATH)
TIMEOUT := $(if $(HELIOS_LONG),24h,25m)

# Runs targets, and ends with their skipped, slowest and failed tests. A caller that has set
# HELIOS_RESULTS collects the results in that directory, and runs "summary" itself.
SUBMAKE  = $(MAKE) --no-print-directory
reported = $(if $(HELIOS_RESULTS),$(SUBMAKE) $(1); status=$$?,\
  export HELIOS_RESULTS=$$(mktemp -d); $(SUBMAKE) $(1); status=$$?; $(SUBMAKE) summary; rm -r "$$HELIOS_RESULTS")

summary:
	@$(GO) run ./internal/test/summary $(wildcard $(HELIOS_RESULTS)/*)

# Chooses packages and tests by their measured durations. An empty answer stops make, which would else test nothing.
SCHEDULE := $(GO) run ./internal/test/schedule
schedule  = $(or $(shell GOFLAGS='$(GOFLAGS)' $(SCHEDULE) $(1)),$(error no answer from "$(SCHEDULE) $(1)"))

# Measures the tests that have no duration, and again those that the pattern TESTS matches.
durations: build-plain
	HELIOS=$(CURDIR)/bin/helios GOGC=300 $(SCHEDULE) measure '$(TESTS)'

# The first tests to run: they need only what the README lists, and compile nothing but this module.
quick:
	+@$(call reported,quick-packages quick-cluster); printf '%s\n' '' \
	  'Left out: the linters, the end-to-end tests, and the slow packages, apart from the cluster of $(QUICK_CLUSTER):' \
	  "$$(echo $(call schedule,slow) | fold -s -w 96 | sed 's/^/  /')" '"make test" adds them.'; exit $$status

# Go's linters and the tests of the gate, .ci/run. What fails does not keep the rest from running.
test:
	+@$(call reported,quick-packages quick-cluster slow-packages thresholds found-seeds gate-e2e lint); exit $$status

# Every test with whole matrices, also under the race detector. It takes hours.
test-long:
	+@export HELIOS_LONG=1 RAPID_SEED=$(if $(filter file,$(origin RAPID_SEED)),0,$(RAPID_SEED)); \
	  $(call reported,test race race-slow bugs clients); exit $$status

# Many tests wait for disks and timers, so more packages run at once than there are processors.
# "lint" runs vet, and a larger heap spares the linker and the tests most of their garbage collection.
SUM   = $(TOOL) gotestsum $(if $(HELIOS_RESULTS),--jsonfile "$$(mktemp "$$HELIOS_RESULTS/XXXXXX")" --hide-summary skipped) --format
UNITS = GOGC=300 $(SUM) pkgname -- $(UNCACHED) -vet off -timeout $(TIMEOUT) -p 4 -parallel 3
SCENARIOS = HELIOS=$(CURDIR)/bin/helios $(SUM) standard-verbose -- -vet off -tags e2e -count 1 -timeout $(TIMEOUT) -parallel 3

# The test of package node that "quick" does run: a commit, a search and a failover on three shards.
QUICK_CLUSTER := TestThreeShards
# The corpus and the histories run with small thresholds, drawn from the sample (internal/base/threshold), as the
# simulation does by itself. Only a long run repeats them with those of the release.
DRAWN := TestCorpus|TestHistories

quick-packages:
	@$(UNITS) $(call schedule,quick)

quick-cluster:
	@$(UNITS) -run '^($(QUICK_CLUSTER))$$' ./node

slow-packages:
	@$(UNITS) -count 1 -skip '^($(QUICK_CLUSTER)$(if $(HELIOS_LONG),,|$(DRAWN)|$(call schedule,left long)))$$' $(call schedule,slow)

# The corpus reads the catalogs of the whole PostgreSQL server, so no other user of that server may run beside it.
thresholds:
	HELIOS_THRESHOLDS=$(HELIOS_SAMPLE) $(UNITS) -count 1 -run '^($(DRAWN))$$' ./internal/test/difftest ./node

gate-e2e: build-plain
	@$(SCENARIOS) $(if $(HELIOS_LONG),,-skip '^($(call schedule,left scenarios))$$') ./internal/test/e2e

# Runs the test or subtest TESTS of PACKAGE, as the run with that HELIOS_SAMPLE has. It fails if there is no such test.
repeat: $(if $(filter %/e2e,$(PACKAGE)),build-plain)
	@out=$$($(if $(filter $(subst |, ,$(DRAWN)),$(firstword $(subst /, ,$(TESTS)))),HELIOS_THRESHOLDS=$(HELIOS_SAMPLE)) \
	  HELIOS=$(CURDIR)/bin/helios $(GO) test -v -vet off -count 1 -tags e2e -timeout $(TIMEOUT) -run '^$(subst /,$$/^,$(TESTS))$$' $(PACKAGE) 2>&1) && \
	  printf '%s\n' "$$out" | grep -F -e '--- PASS: $(TESTS) ' || { printf '%s\n' "$$out" 'FAILED, or not found: $(PACKAGE) $(TESTS)'; exit 1; }

found-seeds:
	+@grep -v '^#' .ci/seeds | { status=0; while read -r sample package tests _; do \
	  env -u RAPID_SEED $(SUBMAKE) repeat HELIOS_SAMPLE=$$sample PACKAGE=$$package TESTS=$$tests < /dev/null || status=1; \
	done; exit $$status; }

# The targets of .ci/explore, up to "clients".

long-%:
	@$(UNITS) -count 1 -run '^($(call schedule,part $@))$$' $(call schedule,slow)

scenarios-%: build-plain
	@$(SCENARIOS) -run '^($(call schedule,part $@))$$' ./internal/test/e2e

# With "thresholds", these are the gate's tests that another sample changes.
seeds:
	@$(UNITS) -count 1 -run '^($(call schedule,seeded))$$' -skip '^($(DRAWN))$$' $(call schedule,seeded-packages)

# The race detector watches packages that start goroutines, and with them all that they call.
# The corpus of SQL and the counts of bench/search ask for answers, which it only delays. The test of large arguments starts a
# watchdog, but its bounds on time and memory are those of a build without the detector.
STARTS := (^|\s)go \S+\(|\.Go\(
CONCURRENT = $(shell git grep -lE '$(STARTS)' -- '*.go' ':!*large_test.go' ':!internal/test/difftest' ':!bench/search' | xargs dirname | sort -u | sed 's,^,./,')

race:
	@$(UNITS) -count 1 -race $(filter $(CONCURRENT),$(call schedule,quick))

# The detector makes the slow packages too slow for one run, so the sample chooses among their tests.
race-slow:
	@$(UNITS) -count 1 -race $(if $(HELIOS_LONG),,-run '^($(call schedule,raced $(HELIOS_SAMPLE)))$$') $(filter $(CONCURRENT),$(call schedule,slow))

# Seeded bugs, each of which a test must find.
bugs:
	$(UNITS) -count 1 -tags chaosbug -run TestFinds ./internal/test/simtest ./internal/shard/txntable ./ha ./shard ./router ./node

clients: build-plain
	internal/test/clients/install
	cd internal/test/clients/golang && $(GO) vet ./...
	cd internal/test/clients/arrow && $(GO) vet ./...
	HELIOS=$(CURDIR)/bin/helios $(SUM) pkgname -- -vet off -tags e2e -count 1 -timeout 10m ./internal/test/clients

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

# The transaction and replication paths, with random pauses around their locks.
test-pauses:
	$(UNITS) -count 1 -tags lockpause ./internal/base/syncutil ./internal/shard/... ./internal/vector/vecstore ./wal ./ha ./shard ./router ./reshard ./internal/reshard/... ./node

# All end-to-end scenarios, or those that the pattern TESTS matches.
e2e: build-plain
	$(SCENARIOS) -timeout 2h -run '$(TESTS)' ./internal/test/e2e

# The same with the race detector in every process. It takes hours.
e2e-race:
	$(GO) build -race -ldflags '$(LDFLAGS)' -o bin/helios-race ./cmd/helios
	HELIOS=$(CURDIR)/bin/helios-race $(SUM) standard-verbose -- -tags e2e -count 1 -timeout 6h -parallel 1 -run '$(TESTS)' ./internal/test/e2e

# What a new user does, at full size, in every order of table, index and load. JOURNEY selects some,
# as in words/vector. HELIOS_DATA has the real vectors. "e2e" runs one journey.
acceptance: build
	HELIOS=$(CURDIR)/bin/helios $(SUM) standard-verbose -- -tags e2e -count 1 -timeout 6h -run 'TestAcceptance/$(JOURNEY)' ./internal/test/e2e -acceptance

# Installs Helios in each documented way and runs it.
test-install: dist
	HELIOS_DIST=$(abspath $(DIST)) HELIOS_VERSION=$(VERSION) $(SUM) standard-verbose -- -tags e2e -count 1 -timeout $(TIMEOUT) -parallel 2 -skip TestCompose ./internal/test/install

# Checks the alert rules and the dashboard's queries. It needs promtool, or its path in PROMTOOL.
test-alerts:
	deploy/monitoring/check

# Drives the web console in a headless browser. It needs chromium.
test-console:
	$(GO) test -tags e2e -count 1 ./internal/test/browser $(CONSOLE)

# Renders the Helm chart, and decodes it against Kubernetes' API types.
test-chart:
	cd deploy/helm/test && $(GO) vet ./... && $(GO) test -vet off -count 1 -run TestChart ./...

IN_DOCKER := test-compose test-tutorial test-regions test-containers test-helm
ifneq ($(and $(filter $(IN_DOCKER),$(MAKECMDGOALS)),$(shell docker info > /dev/null 2>&1 || echo absent)),)
$(IN_DOCKER):
	@echo 'SKIPPED: $@ needs a Docker engine, and none runs here.'
else
# Starts and reshards the tarball's Compose cluster.
test-compose: dist
	HELIOS_DIST=$(abspath $(DIST)) HELIOS_VERSION=$(VERSION) $(SUM) standard-verbose -- -tags e2e -count 1 -timeout $(TIMEOUT) -run TestCompose ./internal/test/install

# Follow the tutorials on their Compose clusters, and strike faults at containers.
HA_COMPOSE = $$(docker compose version >/dev/null 2>&1 && echo docker compose || echo docker-compose) -f deploy/docker-compose.ha-cluster.yml
test-tutorial: static
	$(HA_COMPOSE) up -d --build && deploy/ha_interactive_tutorial.sh --yes; status=$$?; \
	[ $$status = 0 ] || $(HA_COMPOSE) logs --tail 30; $(HA_COMPOSE) down -v && exit $$status

test-regions: static
	deploy/regions_tutorial.sh --yes

test-containers: static build-plain
	HELIOS_CONTAINERS=1 HELIOS=$(CURDIR)/bin/helios $(SUM) standard-verbose -- -vet off -tags e2e -count 1 -run TestContainers ./internal/test/e2e

# Runs the chart's containers. It needs root.
test-helm: static
	cd deploy/helm/test && HELIOS_STATIC=$(CURDIR)/bin/helios-static $(GO) test -count 1 -timeout $(TIMEOUT) ./...
endif

# vet's cgocall check opens the sources at the path that Go's cache recorded, which may be that of a
# deleted checkout. It runs apart, with a compiler flag that gives this checkout its own cache entries.
lint:
	$(GO) vet -cgocall=false -tags e2e ./...
	$(GO) vet -cgocall -gcflags='-D=$(CURDIR)' $$(git grep -l '^import "C"' -- '*.go' | xargs dirname | sort -u | sed 's,^,./,')
	$(GO) vet -cgocall=false -tags lockpause ./internal/shard/...
	$(TOOL) staticcheck -tags e2e ./...
	@out=$$($(TOOL) gofumpt -l $$(git ls-files '*.go' | grep -v '\.pb\.go$$')) && test -z "$$out" || { echo "gofumpt: $$out"; exit 1; }

# The linters of the other languages.
lint-others:
	.ci/lint

# Compiles for arm64. It needs Debian's gcc-aarch64-linux-gnu and libc6-dev-arm64-cross.
arm64:
	GOARCH=arm64 CGO_ENABLED=1 CC=aarch64-linux-gnu-gcc $(GO) build -o /dev/null ./cmd/helios

format:
	$(TOOL) gofumpt -w $$(git ls-files '*.go' | grep -v '\.pb\.go$$')

bench:
	$(GO) test -run - -bench . -benchtime 3s ./bench

# The benchmarks that fail by a rate or a latency. They need an idle machine.
BOUNDS := MemoryBudget|PrimaryKilled|CoordinatorKilled|StandbySees|TablesLeaveUnderLoad|StopWithClients|LargeArguments
bounds: build
	HELIOS=$(CURDIR)/bin/helios $(GO) test -tags e2e -p 1 -timeout 1h -run - -bench '^Benchmark($(BOUNDS))$$' -benchtime 1x \
	  ./internal/test/e2e ./node ./consensus ./internal/sql/builtin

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
