# `make help` prints the headings (###) and the descriptions (##) of this file. The gate is .ci/run, which is `make check`.

FUZZTIME ?= 10s
SEEDS    ?= 1..10000
SIMTIME  ?= 60s
COUNT    ?= 6
SHELL    := bash -o pipefail

# The faults of `make crash`. SEED is also the first seed of the score, and 0 chooses one at random.
FAULTS ?= crash,power,break
ROUNDS ?= 33
SEED   ?= 0

# The seconds of `make stress`.
STRESSTIME ?= 30

# The systems of `make archives`.
SYSTEMS ?= linux/amd64 linux/arm64 linux/386 darwin/arm64 openbsd/amd64 windows/amd64

# The files of the working tree that match the patterns after it, without those that git ignores.
FILES := git -c core.quotePath=false ls-files --cached --others --exclude-standard --

# The directories of the root module and of the nested modules.
MODULES = . $(patsubst %/go.mod,%,$(shell $(FILES) '*/go.mod' ':!.ci'))

# The go command on the source with the seeded bugs in it, as in $(SEEDED) test ./pbft/core.
SEEDED := go run ./internal/bug/overlay
SCORE   = $(SEEDED) run ./cmd/twothirds score --seed $(SEED)

# Appended to a `go test -run` command, this fails if the pattern selects no test in a package, as after a rename.
SOME_RAN := | awk '{ print } /no tests to run/ { none = 1 } END { exit none }'

# $(call any,a b c) is the pattern a|b|c.
any = $(subst $() ,|,$(strip $1))

# These targets run the long campaigns in full (see internal/dev/longtest).
test-long known seeded misuse budgets cover verifier: export TWOTHIRDS_LONG := 1

.PHONY: help
help:
	@awk -F ':.*## ' '/^### / { printf "\n%s\n", substr($$0, 5) } /^[a-z-]+:.*## / { printf "  %-13s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

### To try it

# The arguments reach the command through the environment, so that neither make nor the shell interprets them.
unexport DIR FROM
.PHONY: new
new: DIR =
new: FROM = tally
new: export SERVICE_DIR = $(value DIR)
new: export SERVICE_FROM = $(value FROM)
new: ## start a service of your own in DIR=PATH, as a copy of examples/tally; FROM=auction copies the auction, and needs npm
	@go run ./internal/dev/newservice -from "$$SERVICE_FROM" -- "$$SERVICE_DIR"

.PHONY: auction
auction: ## run examples/auction with its web page, four replicas and two gateways, until Ctrl-C; needs npm
	npm --prefix verifier ci --prefer-offline --ignore-scripts --no-audit --no-fund
	verifier/node_modules/.bin/esbuild examples/auction/page/page.ts --bundle --format=esm --outdir=examples/auction/page
	go build ./internal/dev/auctiondemo
	./auctiondemo

### While you work

.PHONY: test
test: ## after each change: the quick tests of the root module
	go test ./...

.PHONY: fmt
fmt: ## before a commit: format all Go files
	.ci/tool golangci-lint fmt

.PHONY: formatted
formatted:
	@$(FILES) '*.go' ':!*.pb.go' | while IFS= read -r file; do [ ! -f "$$file" ] || printf '%s\0' "$$file"; done | \
	xargs -0 gofmt -l | awk '{ print $$0 " is not formatted; run make fmt" } END { exit NR > 0 }'

.PHONY: modules
modules:
	@printf '%s\n' $(MODULES)

.PHONY: lint
lint: golangci ## before a commit: run the linters and the project's own rules
	go test ./internal/dev/lint -run .

.PHONY: golangci
golangci: ## after a finding of the linters: run only them, in every module
	@status=0; for dir in $(MODULES); do \
		echo "$$dir"; \
		(cd "$$dir" && "$(CURDIR)/.ci/tool" golangci-lint run --config "$(CURDIR)/.golangci.yml" ./...) || status=1; \
	done; exit $$status

.PHONY: lint-ci
lint-ci: ## after a change of .ci/ or .github/: check the scripts and the workflows; needs shellcheck
	git grep -lE --untracked '^#(!| shellcheck shell)' -- .ci | xargs shellcheck -x -P .ci --severity warning
	.ci/tool actionlint

.PHONY: stress
stress: ## for a new concurrent test: repeat TEST=NAME for STRESSTIME (30) seconds; PKG=DIR selects its package
	@.ci/stress '$(TEST)' '$(STRESSTIME)' '$(PKG)'

.PHONY: generate
generate: ## after a change of proto/: regenerate the Go code
	go generate ./...

### Before a pull request

.PHONY: check
check: ## for every change: the gate; ".ci/run full STEP" has the longer checks
	.ci/run

.PHONY: test-long
test-long: ## after a change across packages: all tests of the root module, with the campaigns in full
	go test ./...

.PHONY: race
race: ## after a change of goroutines or locks: the race detector on the library, with its slow tests
	.ci/run full race

.PHONY: released
released: ## after a change of an API or a format: compatibility with each release
	.ci/released

.PHONY: typescript
typescript: ## check the types of the TypeScript package and of the auction's page, lint both, and run the unit tests
	npm --prefix verifier ci --prefer-offline --ignore-scripts --no-audit --no-fund
	npm --prefix verifier run lint
	npm --prefix verifier test
	verifier/node_modules/.bin/tsc --project examples/auction/page
	cd examples/auction/page && ../../../verifier/node_modules/.bin/biome ci --error-on-warnings

.PHONY: verifier
verifier: ## after a change of proofs: test the TypeScript verifier; ARGS="-mutations 20000"
	go test ./cert -run 'Vectors|JavaScript' $(ARGS) $(SOME_RAN)
	go test -C internal/dev/heavytests -timeout 20m -run 'VerifierInABrowser|TypeScriptClient' . $(SOME_RAN)

.PHONY: cosmos
cosmos: ## after a change of the ABCI adapter: follow docs/cosmos.md with wasmd and CosmJS; WASMD=PROGRAM skips the build
	WASMD=$(or $(abspath $(WASMD)),$$(.ci/wasmd)) && export WASMD && \
	go test -C abci ./internal/acceptance -v -count 1 -timeout 20m -run '^TestCosmosGuide$$' $(SOME_RAN)

.PHONY: fuzz
fuzz: ## after a change of a parser: run each fuzz target for FUZZTIME (10s)
	@git grep -oE '^func Fuzz[A-Za-z0-9_]*' -- '*_test.go' ':!tools' ':!benchmarks/compare' | \
	while IFS=: read -r file target; do \
		echo "--- $${target#func } in $$(dirname $$file)"; \
		go test -C $$(dirname $$file) -run '^$$' -fuzz "^$${target#func }$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1x . </dev/null || exit 1; \
	done

.PHONY: vulncheck
vulncheck: ## after a change of dependencies: look for known vulnerabilities in the modules that users import
	.ci/tool govulncheck ./...
	.ci/tool govulncheck -C abci ./...

.PHONY: cover
cover: ## to find untested code: write coverage.html
	go test -coverpkg ./... -coverprofile coverage.out ./...
	go tool cover -html coverage.out -o coverage.html
	go tool cover -func coverage.out | tail -n 1

### After a change of the protocol

.PHONY: adversary
adversary: ## always: the next three targets
	@$(MAKE) --no-print-directory seeds known seeded && echo "the adversary took $$SECONDS s on $$(nproc) cores"

.PHONY: seeds
seeds: ## to find new failures: simulate SEEDS (1..10000), which must reach every rare state
	go run ./cmd/twothirds simulate --seeds $(SEEDS) | awk '{ print } /^never reached/ { missed = 1 } END { exit missed }'

# The tests of known scenarios: each attack, each run that once failed, and a crash after each effect.
KNOWN := TestHonestEngine|TestReplays|TestSweep

.PHONY: known
known: ## to find old failures: simulate known attacks, saved failures and crash points
	go test -run '^($(KNOWN))$$' ./adversary/attack ./adversary/sim $(SOME_RAN)

# The test files that only the build with the seeded bugs contains, their packages and their tests.
SEEDED_FILES    = $(shell git grep -l --untracked '^//go:build.*[^!]twothirds_bug' -- '*_test.go')
SEEDED_PACKAGES = $(sort $(dir $(SEEDED_FILES:%=./%)))
SEEDED_TESTS    = $(sort $(shell grep -hoE '^func Test[A-Za-z0-9_]+' $(SEEDED_FILES) | cut -d ' ' -f 2))

# Unless `make seeded` runs it, this target has the gate's samples of the campaigns.
.PHONY: seeded-tests
seeded-tests:
	$(SEEDED) test -run '^($(call any,$(SEEDED_TESTS)))$$' $(SEEDED_PACKAGES) $(SOME_RAN)

.PHONY: seeded
seeded: SEED = 1
seeded: seeded-tests ## to test the tests: they must find the easy seeded bugs from any SEED (1), and raise no false alarm
	$(SCORE) --quick --class E
	$(SCORE) --quick --bugs none --strategies swarm,attacks

.PHONY: vet-seeded
vet-seeded:
	$(SEEDED) vet $(SEEDED_PACKAGES)

.PHONY: sim
sim: ## if you have time to spare: search for bugs by simulation for SIMTIME (60s)
	go run ./cmd/twothirds simulate --for $(SIMTIME)

.PHONY: exhaust
exhaust: ## for a rule of safety: explore every execution of a small cluster
	go run ./cmd/twothirds exhaust

.PHONY: mutate
mutate: ## for a check against a faulty party: remove it, and check that a test notices; ARGS="-match Core.adopt: -v"
	go run ./internal/bug/mutate $(ARGS)

.PHONY: same
same: SEEDS = 1..1000
same: ## for a refactoring of the core: compare all its outputs with those of the commit BASE, for SEEDS (1..1000) and four loads
	go run ./internal/dev/same -base "$(BASE)" -seeds $(SEEDS)

.PHONY: loads
loads: SEEDS = 1..200
loads: ## for timers or flow control: compare random loads for SEEDS (1..200) with the last release; ARGS=-whole ends no run early
	.ci/loads $(SEEDS) $(ARGS)

### After a change of storage or recovery

.PHONY: crash
crash: ## for the log: real replicas through ROUNDS (33) of FAULTS (crash,power,break); power needs root
	go run ./cmd/twothirds chaos --faults $(FAULTS) --rounds $(ROUNDS) --seed $(SEED) $(ARGS)

.PHONY: soak
soak: ## for each release: an hour of load and restarts on real replicas, whose resources must level off; ARGS="-for 5m"
	TWOTHIRDS_LONG=1 go test ./internal/dev/soak -run Soak -v -count 1 -timeout 0 -for 1h $(ARGS)

.PHONY: large-state
large-state: ## for package state: more state than memory; needs root and 30 GB; ARGS="-state 800 -memory 384"
	MALLOC_ARENA_MAX=1 go test ./internal/dev/largestate -run Life -v -count 1 -timeout 0 -state 800 -rounds 3 -scatter $(ARGS)

.PHONY: large-voter
large-voter: ## for package state: the costs of one voter with 1 GiB of small entries; needs root; ARGS="-state 10240" needs 80 GB
	MALLOC_ARENA_MAX=1 go test ./internal/dev/largestate -run OneVoter -v -count 1 -timeout 0 -state 1024 -entry 256 -memory 3072 -scatter $(ARGS)

.PHONY: abci-crash
abci-crash: KILLS = 50
abci-crash: ## for the ABCI adapter: CometBFT's applications and tools, with KILLS (50) kills under load
	TWOTHIRDS_LONG=1 go test -C abci ./internal/acceptance -v -count 1 -timeout 2h -kills $(KILLS) -rate 2000 -seed $(SEED)

### After a change of the adversary

.PHONY: score
score: ## for the simulator: search for the easy seeded bugs and a sample of the others, from SEED (random)
	$(SCORE) --quick

# The regression tests get only the bugs that the default search misses.
.PHONY: score-full
score-full: ## for the published score: search for every seeded bug from SEED (random), and rewrite the results in docs
	rm -f docs/score.json
	$(SCORE) --cpu 30s --first-kill --strategies swarm,attacks --add docs/score.json --doc docs/internals/score.md $(ARGS) >/dev/null

.PHONY: figures
figures: ## after a change of the simulator: print the speed of the simulator and the figures of docs/score.json
	go run ./cmd/twothirds score figures

.PHONY: misuse
misuse: ## for adversary.Check: check that it finds each typical application bug in 20 runs
	go test ./adversary/misuse -run Table -v -runs 20 -timeout 2h

### To measure

.PHONY: bench
bench: ## before and after an optimization: run the Go benchmarks COUNT (6) times
	go test -run '^$$' -bench . -benchmem -count $(COUNT) ./... | tee bench.txt
	.ci/tool benchstat bench.txt

.PHONY: performance
performance: ## for each release: measure the published figures, and rewrite their tables and pictures; see internal/dev/performance
	go test ./internal/dev/performance -run TestMeasure -v -count 1 -timeout 0 -measure

.PHONY: bench-auction
bench-auction: FOR = 40s
bench-auction: ## for package state and the gateway: measure examples/auction with loads of length FOR (40s); ARGS="-loads go" has one
	go run ./benchmarks/internal/auctionbench -for $(FOR) $(ARGS)

.PHONY: bench-floods
bench-floods: FOR = 30s
bench-floods: ## measure what one party's flood of length FOR (30s) costs the auction's callers; needs root; ARGS="-floods bait" has one
	go run ./benchmarks/internal/auctionbench -floods all -for $(FOR) -quota 0.25 -keep 1GiB $(ARGS)

.PHONY: budgets
budgets: ## after an optimization: lower the budgets of benchmarks/budget to the current costs
	go test ./benchmarks/budget -run Budget -rewrite

.PHONY: compare
compare: $(if $(ARGS),,compare-etcd) ## for the manual: benchmark beside etcd, CometBFT and the Raft library; any ARGS omit the etcd server
	go run -C benchmarks/compare . $(ARGS)

.PHONY: compare-etcd
compare-etcd: ## for the README: benchmark beside the etcd of the PATH or of the full run, in four runs; ARGS="--loads 16x1" makes one
	$(BESIDE_ETCD) $(ARGS)
ifeq ($(ARGS),)
	$(BESIDE_ETCD) --keys 1000000 --loads 64x128,64x128/zipf,16x1/reads
	$(BESIDE_ETCD) --keys 1000000 --loads 64x128,64x128/zipf,16x1/reads --state-memory 24MiB
	$(BESIDE_ETCD) --keys 1000000 --loads 64x128/inserts,16x1/pages --rounds 3
endif

BESIDE_ETCD = PATH="$$PATH:$${XDG_CACHE_HOME:-$$HOME/.cache}/twothirds-ci/conda/bin" go run -C benchmarks/compare ./servers

### To release

.PHONY: release
release: ## for each release: the full run, and then the next target
	.ci/run full
	@$(MAKE) --no-print-directory archives

.PHONY: archives
archives: ## to ship: build archives and SHA256SUMS in dist/ for SYSTEMS, stamped with VERSION (git describe)
	go run ./internal/dev/release -version '$(VERSION)' $(ARGS) $(SYSTEMS)
