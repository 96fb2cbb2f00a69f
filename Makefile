# Helios. "make demo" and "make test" are all that a newcomer needs.

GO      ?= go
TOOL    := $(GO) tool -modfile=tools/go.mod
VERSION := $(shell git describe --tags --always 2>/dev/null || echo dev)
LDFLAGS := -X main.version=0.1.0-$(VERSION)
# Where Helios spends its time, for the compiler; PGO=off builds from what tests have compiled.
PGO     ?= cmd/helios/cpu.pgo
BUILD   := $(if $(filter off,$(PGO)),,-trimpath -pgo $(PGO))

.PHONY: demo build static test race plain figures seeds bugs quick lint format bench ratio profile proto e2e clients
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

# Everything that CI runs. What fails is shown again at the end, and does not keep the rest from
# running.
test: lint race plain figures seeds bugs e2e clients

# gotestsum says at the end of each run what failed.
SUM := $(TOOL) gotestsum --format

# The detector of races watches packages that start goroutines, and with them all that they call.
# The corpus of SQL asks for answers, which it only delays. Tests that mostly wait for leases
# run side by side.
CONCURRENT = grep -rlE '(^|\s)go \S+\(|\.Go\(' --include '*.go' --exclude-dir difftest --exclude-dir clients --exclude-dir e2e . | xargs dirname | sort -u

race:
	$(SUM) pkgname -- -race -parallel 3 -timeout 20m $$($(CONCURRENT))

plain:
	$(SUM) pkgname -- -timeout 20m $$($(GO) list ./... | grep -vxF "$$($(GO) list $$($(CONCURRENT)))")

figures:
	$(SUM) pkgname -- -timeout 10m -run 'Cost$$|TestCellsFollowRows|TestRecall|TestBorderCopies|TestCopiesAmidChanges' ./shard ./router ./vectorpart

seeds:
	$(SUM) pkgname -- -timeout 10m -run TestSeeds ./internal/simtest

# Seeded bugs, each of which a test must find.
bugs:
	$(SUM) pkgname -- -timeout 10m -tags chaosbug -run TestFinds ./internal/simtest ./ha ./shard ./router

quick:
	$(GO) test ./...

e2e: build
	HELIOS=$(CURDIR)/bin/helios $(SUM) standard-verbose -- -tags e2e -count 1 -timeout 20m ./internal/e2e

clients: build
	cd internal/clients/golang && $(GO) vet ./...
	HELIOS=$(CURDIR)/bin/helios $(SUM) pkgname -- -tags e2e -count 1 -timeout 10m ./internal/clients

lint:
	$(GO) vet -tags e2e ./...
	$(TOOL) staticcheck -tags e2e ./...
	@out=$$($(TOOL) gofumpt -l $$(git ls-files '*.go' | grep -v '\.pb\.go$$')); test -z "$$out" || { echo "gofumpt: $$out"; exit 1; }

format:
	$(TOOL) gofumpt -w $$(git ls-files '*.go' | grep -v '\.pb\.go$$')

bench:
	$(GO) test -run - -bench . -benchtime 3s ./bench

# Helios against PostgreSQL 15, interleaved: RATIO='-run item=select -save name'.
ratio: build
	$(GO) run ./bench/ratio $(RATIO)

# Makes cmd/helios/cpu.pgo anew, of some of these comparisons.
PROFILED := (range|aggregate|join)/at=shard|(select|simple-update)/at=router.*clients=8|copy/at=router
profile: build
	dir=$$(mktemp -d) && cp bin/helios $$dir && \
	HELIOS_CPU_PROFILE=$$dir $(GO) run ./bench/ratio -helios $$dir/helios -run 'item=($(PROFILED))' -rounds 1 -seconds 2 && \
	$(GO) tool pprof -proto $$(find $$dir -name '*.prof' -size +0) > cmd/helios/cpu.pgo && rm -r $$dir
