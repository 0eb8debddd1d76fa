# Needs only Python >= 3.11 with its venv module, and make.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
LOCKED := dev/constraints.txt
# Where the lock leaves a choice, an older wheel is better than sources that need a compiler.
WHEELS := --prefer-binary --constraint $(LOCKED)
INSTALLED := $(VENV)/.installed
TESTABLE := $(VENV)/.testable
STAMP := $(VENV)/.complete
WORKERS ?= 4
PYTEST := $(BIN)/python -m pytest --dist worksteal -q
REAL := (java or prometheus or browser)
# Each takes minutes, most of them waiting for MirrorMaker's timeouts.
MIRROR_MAKER_TESTS := tests/system/interop/test_java_mirror.py

.DEFAULT_GOAL := help
.PHONY: $(shell sed -n 's/^\([a-z][a-z-]*\):.*/\1/p' Makefile)

# Pegel alone, which is enough to run it; with its C kernel, if there is a compiler.
KERNEL := client/pegel/protocol/record_batch/kernel/kernel.c
$(INSTALLED): pyproject.toml $(KERNEL)
	@$(PYTHON) -c 'import sys; sys.exit(0 if sys.version_info >= (3, 11) else "Pegel needs Python 3.11 or newer; run: make setup PYTHON=/path/to/python3.11")'
	test -x $(BIN)/python || $(PYTHON) -m venv $(VENV)
	PEGEL_COMPILE=$(or $(PEGEL_COMPILE),kernel) $(BIN)/python -m pip install --quiet --disable-pip-version-check $(WHEELS) --editable .
	$(BIN)/python -m compileall -q -j 0 client tools controller broker bench deploy
	@touch $@

# With what `make test` needs. Python compiles the few of these modules that are ever imported.
$(TESTABLE): $(INSTALLED) $(LOCKED)
	$(BIN)/python -m pip install --quiet --upgrade 'pip>=25.1'
	$(BIN)/python -m pip install --quiet --no-compile $(WHEELS) --group test
	@touch $@

# With all development tools.
$(STAMP): $(TESTABLE)
	$(BIN)/python -m pip install --quiet --no-compile $(WHEELS) --group dev
	@touch $@

# A copy of Pegel with compiled modules, for measurements. The editable installation has none, and
# this copy is built again whenever a source has changed, so neither can hide an edit.
COMPILED := $(VENV)/compiled
WITH_COMPILED := PYTHONPATH="$(abspath $(COMPILED))"
SOURCES := $(shell find client tools controller broker bench deploy -name '*.py')
$(COMPILED): $(INSTALLED) hatch_build.py kernel_build.py $(SOURCES)
	@echo "compiling, which takes minutes"; rm -rf $@ $@.new; touch $@.began
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-deps --target $@.new .
	@mv $@.new $@ && touch -r $@.began $@ && $(WITH_COMPILED) $(BIN)/python -m pegel --version

# pytest compiles tests in its own way. Without this, each of its processes would compile all of them.
$(VENV)/.compiled: $(TESTABLE)
	@echo "compiling the tests, once"
	@find tests -name 'test_*.py' | sort | xargs -n 200 -P $(WORKERS) $(BIN)/python -m pytest --collect-only -q > /dev/null || true
	@touch $@

$(VENV)/.everyday: $(TESTABLE)
	@echo "compiling the everyday tests, once"
	@$(BIN)/python -m pytest --collect-only -q -m everyday > /dev/null || true
	@touch $@

##@ Every day

demo: $(INSTALLED) ## stream the standard library through three brokers, kill a leader, and check that nothing is lost
	@exec $(BIN)/python -m pegel_bench.demo

install: $(INSTALLED) ## install Pegel alone into .venv

up: $(INSTALLED) ## run a three-broker cluster on port 9092 until Ctrl-C
	@exec $(BIN)/pegel up --brokers 3

monitor: $(INSTALLED) ## run a cluster with Prometheus (and Alertmanager and Grafana, if installed); FETCH=1 unpacks Debian's packages; ARGS=--help
	@exec $(BIN)/python -m grafana.monitor $(if $(FETCH),--fetch) $(ARGS)

test: $(if $(ARGS),$(STAMP),$(VENV)/.everyday) ## test the core, and each feature with real processes, in three minutes; or run pytest with ARGS=tests/broker/log
	$(PYTEST) -n $(WORKERS) $(if $(ARGS),$(ARGS),-m everyday)

quick: $(VENV)/.everyday ## run the part of `make test` that starts no process (ARGS='-k raft')
	@$(PYTEST) -n 2 -m 'everyday and not (process or interop)' $(ARGS)

lint: site ## check formatting, rules, types, and the links of the manual
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/mypy

format: $(STAMP) ## format the code, and fix what can be fixed automatically
	$(BIN)/ruff format .
	$(BIN)/ruff check --fix .

docs: $(STAMP) ## write all generated pages: settings, ACLs, metrics, differences, commands, Python API; dashboards and alerts
	$(BIN)/python -m dev.conformance --page
	$(BIN)/python -m pegel_controller.config.document > docs/reference/settings.md.new && mv docs/reference/settings.md.new docs/reference/settings.md
	$(BIN)/python -m pegel_broker.handlers.authorization.document > docs/reference/acl-operations.md.new && mv docs/reference/acl-operations.md.new docs/reference/acl-operations.md
	$(BIN)/python -m grafana.generate
	$(BIN)/python -m dev.measure.figures.publish
	$(BIN)/python -m grafana.document > docs/reference/metrics.md.new && mv docs/reference/metrics.md.new docs/reference/metrics.md
	$(BIN)/python -m dev.manual.commands > docs/reference/commands.md.new && mv docs/reference/commands.md.new docs/reference/commands.md
	$(BIN)/python -m dev.manual.python_api > docs/reference/python-api.md.new && mv docs/reference/python-api.md.new docs/reference/python-api.md

site: $(STAMP) ## build the manual as a searchable site, in site/
	@$(BIN)/python -m dev.manual.site

# An action of awk that prints a target with its description, within 80 columns.
DESCRIBE = {line = sprintf("  make %-16s", $$1); count = split($$2, words, " "); \
	for (i = 1; i <= count; i++) { \
		if (length(line words[i]) >= 80) {print line; line = sprintf("%23s", "")} \
		line = line " " words[i]} \
	print line}
help: ## show the everyday targets; ALL=1 describes all
ifdef ALL
	@awk -F ':.*## ' '/^##@/ {printf "%s%s\n", end, substr($$0, 5); end = "\n"} \
		/^[a-z-]+:.*## / $(DESCRIBE)' $(MAKEFILE_LIST)
else
	@awk -F ':.*## ' '/^##@/ && seen++ {exit} /^[a-z-]+:.*## / $(DESCRIBE)' $(MAKEFILE_LIST)
	@echo; awk -F ':' '/^##@/ && seen++ {printf "%s%s:", end, substr($$0, 5); end = "\n"} \
		seen > 1 && /^[a-z-]+:.*## / {printf " %s", $$1} END {print ""}' $(MAKEFILE_LIST) | fold -s -w 80
endif

##@ Set up and build

setup: $(STAMP) ## install Pegel and the development tools into .venv; other targets do this when they need it

facade: $(STAMP) ## generate the synchronous client from the asynchronous one
	$(BIN)/python -m dev.generate.facade

image: $(STAMP) ## build the container image, and run Compose files with it (options for podman build: BUILD=…)
	@if ! command -v podman > /dev/null || [ "$$(id -u)" != 0 ]; then echo "skipped: needs podman, and root"; else \
		podman build $(BUILD) --tag pegel --file deploy/Containerfile . \
		&& PEGEL_TEST_IMAGE=pegel unshare --net sh -c 'ip link set lo up && exec "$$@"' - \
			$(BIN)/python -m pytest -q -m long tests/deploy/test_image.py; fi

clean: ## remove what setup and tests created
	rm -rf $(VENV) .mypy_cache .ruff_cache .pytest_cache .hypothesis site

##@ More tests

# Runs the tests with the marker $(1) that need no real program; and those that do.
WITHOUT_PROGRAMS = $(PYTEST) -n $(WORKERS) -m '$(1) and not ($(REAL) or monitoring)'
WITH_PROGRAMS = $(BIN)/python -m dev.install_programs java prometheus browser \
	&& $(PYTEST) -n 2 -m '$(1) and $(REAL) and not monitoring' --ignore $(MIRROR_MAKER_TESTS)

test-first-tier: $(VENV)/.compiled ## run the whole first tier, which needs nothing but Python
	$(PYTEST) -n $(WORKERS) -m 'not (ci or nightly)'

test-ci: $(STAMP) $(VENV)/.compiled ## run the rest of the first tier, and the second: more cases, the compiled build, upgrades and real programs (needs Java, Maven and Chromium)
	$(call WITHOUT_PROGRAMS,not (everyday or nightly))
	$(call WITH_PROGRAMS,ci and not nightly)

test-nightly: $(STAMP) $(VENV)/.compiled ## run the third tier: the slowest tests, those of the last release, new seeds and campaigns (also needs Go, npm, PostgreSQL, Patroni, systemd-nspawn, etcd and root)
	$(call WITHOUT_PROGRAMS,nightly)
	$(call WITH_PROGRAMS,nightly)
	@$(MAKE) --no-print-directory test-released
	@$(MAKE) --no-print-directory test-new-seeds
	@$(MAKE) --no-print-directory test-campaigns

CAMPAIGN := $(BIN)/python -m dev.campaigns
test-campaigns: $(STAMP) ## run short versions of campaigns that no test runs (needs Java, Maven, Go, PostgreSQL, Patroni, systemd-nspawn, etcd, and root on Linux)
	$(CAMPAIGN).programs.etcd_answers
	$(CAMPAIGN).programs.debezium
	$(CAMPAIGN).registry --seconds 20
	$(CAMPAIGN).one_of_many --seconds 20 --copies 3
	$(CAMPAIGN).mirror.backlog --megabytes 300 900
	$(CAMPAIGN).mirror.move --seconds 10
	$(CAMPAIGN).small_site --times 2
	$(CAMPAIGN).small_site.churn --minutes 1 --partitions 1000
	$(CAMPAIGN).small_site.flink_week --minutes 1
	$(CAMPAIGN).ordinary_life --minutes 3
	$(CAMPAIGN).uneventful_day
	$(CAMPAIGN).kubernetes.rolling_update
	$(CAMPAIGN).corrected --times 1 --workers 0 -k test_each_order_once
	$(CAMPAIGN).overload --seconds 90
	$(CAMPAIGN).mirror.outage --kills 3 --down 30
	$(CAMPAIGN).mirror.slow --rate 128
	$(CAMPAIGN).programs.patroni
	$(CAMPAIGN).rehearsal

# The time in seconds, so that the ranges of two runs do not overlap.
test-new-seeds: SEED := $(if $(filter command line environment,$(origin SEED)),$(SEED),$(shell date +%s))
test-new-seeds: $(STAMP) $(VENV)/.compiled ## run the first tier, both simulations and the fuzzers with new seeds (SEED=N repeats a run)
	@echo "repeat with: make test-new-seeds SEED=$(SEED)"
	PEGEL_TEST_SEED=$(SEED) $(PYTEST) -n $(WORKERS) -m 'not (ci or nightly)' --hypothesis-seed $(SEED)
	$(BIN)/python -m dev.simulation.raft --first $(SEED) --seeds 1000
	$(BIN)/python -m dev.simulation.cluster --first $(SEED) --seeds 200
	$(BIN)/python -m dev.simulation.cluster --first $(SEED)0 --seeds 50
	$(BIN)/python -m dev.fuzz --seed $(SEED) --seconds 60 --unguided

test-long: $(STAMP) $(VENV)/.compiled ## run the tests of the second and third tier that need no real program
	$(call WITHOUT_PROGRAMS,(ci or nightly))

test-real: $(STAMP) $(VENV)/.compiled ## run all tests with a real Apache Kafka, Prometheus and Chromium (needs Java, Maven and Chromium)
	$(call WITH_PROGRAMS,(ci or nightly))

test-released: $(STAMP) ## run the last release's tests of the public interface, unchanged, against this source
	$(BIN)/python -m dev.public_interface.released_tests $(ARGS)

release-gate: $(STAMP) ## build the last commit's wheel, and test it outside the checkout (needs Linux; ARGS='--wheel FILE', ARGS=--help)
	@exec $(BIN)/python -m dev.release_gate $(ARGS)

check-monitoring: $(STAMP) ## cause each alert, follow the runbook, and check what the dashboards draw (needs npm and Chromium)
	$(BIN)/python -m dev.install_programs prometheus browser
	$(BIN)/python -m pytest -q -m 'prometheus or monitoring' tests/grafana

# Variables of other targets. A tool would ignore them, and run for much longer than was asked.
NOT_FOR_TOOLS = $(strip $(foreach name,SECONDS MINUTES ROUNDS SEED SEEDS,$(if $(filter command,$(origin $(name))),$(name))))
tool: $(STAMP) ## run one of the other campaigns and tools, such as NAME=registry ARGS='--seconds 60'; without NAME, list them
	@test -z '$(NOT_FOR_TOOLS)' || { echo 'Tools do not read $(NOT_FOR_TOOLS). Put options into ARGS: see ARGS=--help.' >&2; exit 2; }
	@exec $(BIN)/python -m dev '$(NAME)' $(ARGS)

##@ Simulate and fuzz

SEEDS ?= 1000
simulate: $(STAMP) ## simulate SEEDS=1000 clusters with different faults; prints how to repeat a failure
	$(BIN)/python -m dev.simulation.cluster --seeds $(SEEDS)

sensitivity: $(STAMP) ## remove each safeguard in turn, and see which test fails; writes docs/contributing/safeguards.md
	$(BIN)/python -m dev.safeguards.sensitivity $(ARGS)

SECONDS ?= 60
fuzz: $(STAMP) ## send malformed data to every listener and to our client (SECONDS=60)
	@test "$(SECONDS)" -lt 60 || $(BIN)/python -c 'import atheris' 2>/dev/null \
		|| { echo "installing Atheris, once"; $(BIN)/python -m pip install --quiet --only-binary :all: --group fuzz; } \
		|| echo "no wheel of Atheris for this Python: without guidance by coverage"
	@$(BIN)/python -m dev.fuzz --seconds $(SECONDS)

##@ Break real clusters

ROUNDS ?= 20
SEED ?= 0
chaos: $(INSTALLED) ## break three real brokers under load, ROUNDS=20 times; writes a timeline to chaos.html
	@exec $(BIN)/pegel chaos --rounds $(ROUNDS) --seed $(SEED) --html chaos.html

MINUTES ?= 10
soak: $(INSTALLED) ## run three brokers under load for MINUTES=10, with retention, compaction and restarts; nothing may grow or be lost
	@exec $(BIN)/pegel soak --minutes $(MINUTES)

aged: $(STAMP) $(COMPILED) ## kill three brokers with a long history under load (SCALE=0.1: less history; KAFKA=1: Apache Kafka too)
	@$(WITH_COMPILED) exec $(BIN)/python -m pegel_bench.aged --scale $(or $(SCALE),1) $(if $(KAFKA),--kafka)

# ONLY=3 plays round 3 alone; FAULTS=pulled-cable,cut-link draws from these; KEEP_GOING=1 goes on
# after a finding; `pegel chaos --help` has the rest.
hosts: $(STAMP) ## break three hosts, ROUNDS=20 times: cables, power, disks, clocks, upgrades (root on Linux); SYSTEMD=1: follow the deployment page
ifdef SYSTEMD
	@exec $(BIN)/python -m dev.campaigns.rehearsal $(ARGS)
else
	@reason=$$($(BIN)/python -c 'from pegel_bench.chaos.lan import why_not; print(why_not())'); \
	test -z "$$reason" || { echo "skipped: it $$reason"; exit 0; }; \
	exec $(BIN)/pegel chaos --hosts --rounds $(ROUNDS) --seed $(SEED) --html hosts.html \
		$(if $(ONLY),--only $(ONLY)) $(if $(FAULTS),--faults $(FAULTS)) $(if $(KEEP_GOING),--keep-going)
endif

# Kafka Streams needs java, javac and Maven, which brings it; WITH='streams librdkafka pegel' are all.
exactly-once: SECONDS := $(if $(filter command line environment,$(origin SECONDS)),$(SECONDS),300)
exactly-once: $(STAMP) ## check that Kafka Streams and two loops count exactly while all are killed in turn, SECONDS=300 each (WITH=streams)
	@$(BIN)/python -m dev.campaigns.exactly_once --seconds $(SECONDS) $(WITH)

jobs: $(STAMP) ## check that none of JOBS=10000 jobs is lost while they fail, hang, crash or take minutes, and workers and brokers die
	@$(BIN)/python -m dev.campaigns.jobs --jobs $(or $(JOBS),10000) $(ARGS)

debezium: $(STAMP) ## copy a table of PostgreSQL with Debezium and Kafka Connect while brokers are killed (needs Java and Maven; ARGS=--exactly-once)
	@$(BIN)/python -m dev.campaigns.programs.debezium $(ARGS)

patroni: $(STAMP) ## run Patroni and PostgreSQL with Pegel in the place of etcd, and kill brokers and the primary (PATRONI=PROGRAM)
	@$(BIN)/python -m dev.campaigns.programs.patroni $(if $(PATRONI),--patroni $(PATRONI))

mirror: $(STAMP) ## run a campaign of the mirror: WITH=verdicts, outage or slow (both need root), move (needs Java) or backlog
	@$(BIN)/python -m dev.campaigns.mirror.$(or $(WITH),outage) $(ARGS)

mirrormaker: $(STAMP) ## copy between Apache Kafka and Pegel with MirrorMaker 2, which is killed meanwhile (needs Java and Maven)
	$(BIN)/python -m pytest -q -m java $(MIRROR_MAKER_TESTS)

##@ Compare with others

# The same conversations with Apache Kafka and with Pegel; exits with 1 if a difference has no reason.
#   KAFKA_BOOTSTRAP=host:port    an empty Apache Kafka that runs; else one is started from its jars:
#   PEGEL_KAFKA_CLASSPATH=...    a Java class path, else Maven brings them
#   KEPT=1                       neither: compare with the answers that are kept
#   ONLY='groups/JoinGroup'      conversations whose name has this in it, or matches it
#   NEW=1                        conversations of which an answer is not kept yet
#   RECORD=1                     keep what Apache Kafka answers, in dev/conformance/answers
#   REASONS=1                    show the differences that have a reason as well
#   SEQUENCES=N SEED=S           N random sequences of requests instead, from seed S on; ONLY=STORY
# SEQUENCES and the conversations rights/* and sequences/* need an Apache Kafka with an authorizer and
# allow.everyone.if.no.acl.found=true, all other conversations one without.
conformance: $(STAMP) ## compare the responses of Apache Kafka and Pegel to the same requests (KAFKA_BOOTSTRAP=host:port, with an authorizer for SEQUENCES=N; KEPT=1, ONLY=NAME)
	@$(BIN)/python -m dev.conformance

# Needs Java, Maven and Go; ONLY='franz-go sarama' tries some again.
clients: $(STAMP) ## compare the transactions of other clients on Apache Kafka and on Pegel (ONLY='Java sarama')
	@$(BIN)/python -m dev.compatibility.clients $(ONLY)

# ARGS="--doing records --stored-bytes 600" measures a part; ARGS=--help for the rest.
compare-clients: $(STAMP) $(COMPILED) ## compare the compiled client with confluent-kafka and aiokafka (needs a C compiler; ARGS="--rounds 1")
	@$(WITH_COMPILED) $(BIN)/python -m pegel bench clients --lines --rounds 5 $(ARGS)

##@ Measure

bench: $(STAMP) $(COMPILED) ## run `pegel bench` with compiled modules, if there is a C compiler (ARGS="throughput --compare kafka")
	@$(WITH_COMPILED) exec $(BIN)/python -m pegel bench $(ARGS)

figures: $(STAMP) $(COMPILED) ## measure the published comparison with Apache Kafka, and write its tables (needs Java, Maven and Go; ARGS="--trial batches")
	@$(WITH_COMPILED) exec $(BIN)/python -m dev.measure.figures $(ARGS)

scale: $(STAMP) ## measure the pure controller with 1,000 brokers and 100,000 partitions: CPU and memory
	$(BIN)/python -m dev.simulation.scale

calls: $(STAMP) ## count the function calls of small requests; REQUEST=commit lists those of one
	@$(BIN)/python -m dev.measure.calls $(REQUEST)
