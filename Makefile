# Helios. "make demo" and "make test" are all that a newcomer needs.

GO      ?= go
TOOL    := $(GO) tool -modfile=tools/go.mod
VERSION := $(shell deploy/package/version)
LDFLAGS := -X main.version=$(VERSION)
# Where Helios spends its time, for the compiler; PGO=off builds from what tests have compiled.
PGO     ?= cmd/helios/cpu.pgo
BUILD   := $(if $(filter off,$(PGO)),,-pgo $(PGO))

.PHONY: demo build static dist test-install test-compose test-chart test-helm test-alerts test-console test test-long test-pauses units packages plain-node processes race plain figures seeds bugs quick lint format bench ratio performance profile e2e e2e-race clients acceptance thresholds coverage
MAKEFLAGS += --keep-going

demo: build
	./bin/helios demo $(DEMO)

build: bin/helios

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
export HELIOS_SAMPLE ?= $(shell git rev-list --count HEAD 2>/dev/null || echo 0)
# The sample also seeds the property tests, so that a failure repeats. 0 picks a random seed.
export RAPID_SEED ?= $(if $(HELIOS_LONG),0,1$(HELIOS_SAMPLE)000000)
# Debian's psql is a Perl wrapper, whose start costs more than most statements of the tests.
export PATH := $(addsuffix :,$(wildcard /usr/lib/postgresql/15/bin))$(PATH)
TIMEOUT := $(if $(HELIOS_LONG),24h,20m)

# Everything that CI runs: each test, and a sample of each long matrix. What fails is shown again
# at the end, and does not keep the rest from running.
test: units processes

# The tests of package node mostly wait for leases, so all others run beside them, at a lower priority:
# a process that is starved of processor time loses its leases. The race detector's tests precede the
# plain ones, because the longest of them would leave a processor idle at the end.
units:
	@$(MAKE) --no-print-directory --jobs 2 plain-node packages thresholds

packages:
	@MAKEFLAGS= nice -n 3 $(MAKE) --no-print-directory GO='$(GO)' lint race plain

# The end-to-end tests mostly wait, so the last two targets run beside them.
processes:
	@$(MAKE) --no-print-directory --jobs 2 --output-sync e2e bugs clients

# The same with whole matrices, and every test under the race detector. It takes hours.
test-long:
	HELIOS_LONG=1 $(MAKE) test

# gotestsum says at the end of each run what failed. Many tests wait for leases and disks, so
# more packages run at once than there are processors. "lint" runs vet, and a larger heap
# spares the linker and the tests most of their garbage collection.
SUM   := $(TOOL) gotestsum --format
UNITS := GOGC=300 $(SUM) pkgname -- -vet off -count 1 -timeout $(TIMEOUT) -p 4 -parallel 3

# The race detector watches packages that start goroutines, and with them all that they call.
# The corpus of SQL asks for answers, which it only delays. The test of large arguments starts a
# watchdog, but its bounds on time and memory are those of a build without the detector.
STARTS := (^|\s)go \S+\(|\.Go\(
CONCURRENT = $(shell grep -rlE '$(STARTS)' --include '*.go' --exclude large_test.go --exclude-dir difftest --exclude-dir clients --exclude-dir e2e --exclude-dir install --exclude-dir helm . | xargs dirname | sort -u)
# It makes these packages too slow for a default run. There, all of their tests run without it. With
# it, every eighth test of every third package runs, so that 24 consecutive samples cover them all.
SLOW       := ./node ./router ./shard ./vecindex ./vectorpart ./internal/test/simtest \
              ./bench ./centroids ./cmd/helios ./consensus ./ha ./reshard/driver ./sql ./storage ./wal ./backup ./logical
every       = awk '(NR + $(HELIOS_SAMPLE)) % $(if $(HELIOS_LONG),1,$(1)) == 0'
RACED_SLOW  = $(shell printf '%s\n' $(SLOW) | $(call every,3))
RACED       = $(shell grep -ho -e '^func Test\w*' -e '^func Example\w*' $(RACED_SLOW:%=%/*_test.go) | cut -c 6- | LC_ALL=C sort -u | $(call every,8) | paste -sd '|')

race:
	$(UNITS) -race $(filter-out $(SLOW),$(CONCURRENT))
	@echo 'With the race detector: sample $(HELIOS_SAMPLE) of $(RACED_SLOW)'
	@$(UNITS) -race -run '^($(RACED))$$' $(RACED_SLOW)

# The slowest packages start first.
plain:
	$(UNITS) $(NOT_DRAWN) ./internal/test/difftest $(filter-out ./node,$(SLOW)) $$($(GO) list ./... | grep -vxF "$$($(GO) list $(CONCURRENT) ./internal/test/difftest)")

plain-node:
	$(UNITS) $(NOT_DRAWN) ./node

# The corpus and the histories run with small thresholds, drawn from the sample (internal/threshold), as the
# simulation does by itself. Only a long run repeats them with those of the release.
DRAWN     := '^Test(Corpus|Histories)$$'
NOT_DRAWN := $(if $(HELIOS_LONG),,-skip $(DRAWN))
thresholds:
	HELIOS_THRESHOLDS=$(HELIOS_SAMPLE) $(UNITS) -run $(DRAWN) ./internal/test/difftest ./node

# The statements of the data path that those generated tests reach. COVERAGE keeps the merged profile.
# It lists the functions that none of them entered; HELIOS_LONG=1 runs enough seeds for that list to be short.
COVERED  := $(addprefix ./,storage txn wal ha shard router reshard/... vecindex internal/shard/...)
COVERAGE ?= bin/coverage.out
coverage:
	@mkdir -p bin
	HELIOS_THRESHOLDS=$(HELIOS_SAMPLE) $(GO) test -vet off -count 1 -timeout 6h -coverpkg $$(echo $(COVERED) | tr ' ' ,) -coverprofile $(COVERAGE) \
	  -run '^Test(Corpus|Writes|Histories|Seeds|Disasters|Random)$$' ./internal/test/difftest ./node ./internal/test/simtest ./ha
	@$(GO) tool cover -func $(COVERAGE) | awk '$$3 == "0.0%" { print $$1, $$2 }'
	@awk 'NR > 1 { size[$$1] = $$2; hits[$$1] += $$3 } END { for (b in size) { p = b; sub("/[^/]*$$", "", p); all[p] += size[b]; if (hits[b]) reached[p] += size[b] } \
	  for (p in all) printf "%5.1f %% of %5d  %s\n", 100 * reached[p] / all[p], all[p], p }' $(COVERAGE) | sort -k5

# Two parts of "plain", by themselves.
figures:
	$(UNITS) -run 'Cost$$|TestCellsFollowRows|TestRecall|TestBorderCopies|TestCopiesAmidChanges' ./shard ./router ./vectorpart

seeds:
	$(UNITS) -run TestSeeds ./internal/test/simtest

# Seeded bugs, each of which a test must find.
bugs:
	$(UNITS) -tags chaosbug -run TestFinds ./internal/test/simtest ./internal/shard/txntable ./ha ./shard ./router ./node

# The transaction and replication paths, with random pauses around their locks.
test-pauses:
	$(UNITS) -tags lockpause ./internal/syncutil ./internal/shard/... ./txn ./wal ./storage ./ha ./shard ./router ./reshard/... ./node

quick:
	$(GO) test ./...

e2e: build
	HELIOS=$(CURDIR)/bin/helios $(SUM) standard-verbose -- -tags e2e -count 1 -timeout $(TIMEOUT) -parallel 3 ./internal/test/e2e

# The same with the race detector in every process. It takes over an hour; TESTS selects some.
e2e-race:
	$(GO) build -race -ldflags '$(LDFLAGS)' -o bin/helios-race ./cmd/helios
	HELIOS=$(CURDIR)/bin/helios-race $(SUM) standard-verbose -- -tags e2e -count 1 -timeout 6h -parallel 1 -run '$(TESTS)' ./internal/test/e2e

# What a new user does, at full size, in every order of table, index and load. JOURNEY selects some,
# as in words/vector. HELIOS_DATA has the real vectors. "e2e" runs one of its journeys.
acceptance: build
	HELIOS=$(CURDIR)/bin/helios $(SUM) standard-verbose -- -tags e2e -count 1 -timeout 6h -run 'TestAcceptance/$(JOURNEY)' ./internal/test/e2e -acceptance

clients: build
	cd internal/test/clients/golang && $(GO) vet ./...
	HELIOS=$(CURDIR)/bin/helios $(SUM) pkgname -- -tags e2e -count 1 -timeout 10m ./internal/test/clients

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

# Measures the headline figures on an idle machine, and writes their table into the manual.
# It needs HELIOS_DATA, and pgvector in the PostgreSQL whose programs are in POSTGRES.
POSTGRES ?= /usr/lib/postgresql/15/bin
performance: build
	$(GO) run ./bench/ratio -headline -postgres $(POSTGRES) -write 'README.md docs/performance.md'

# Makes cmd/helios/cpu.pgo anew, of some of these comparisons.
PROFILED := (range|aggregate|join)/at=shard|(select|simple-update)/at=router.*clients=8|copy/at=router
profile: build
	dir=$$(mktemp -d) && cp bin/helios $$dir && \
	HELIOS_CPU_PROFILE=$$dir $(GO) run ./bench/ratio -helios $$dir/helios -run 'item=($(PROFILED))' -rounds 1 -seconds 2 && \
	$(GO) tool pprof -proto $$(find $$dir -name '*.prof' -size +0) > cmd/helios/cpu.pgo && rm -r $$dir
