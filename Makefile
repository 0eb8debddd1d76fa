# Needs only Python >= 3.11 with its venv module, and make.
PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
STAMP := $(VENV)/.complete
WORKERS ?= 4

.DEFAULT_GOAL := help
.PHONY: help setup up demo test simulate sensitivity lint format facade clean scale healing moving
.PHONY: simulate-raft monitor check-monitoring chaos soak

help: ## show this help
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-17s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

setup: $(STAMP) ## create .venv with all dependencies (takes a second if nothing has changed)

$(STAMP): pyproject.toml
	@$(PYTHON) -c 'import sys; sys.exit(0 if sys.version_info >= (3, 11) else "Pegel needs Python 3.11 or newer; run: make setup PYTHON=/path/to/python3.11")'
	test -x $(BIN)/python || $(PYTHON) -m venv $(VENV)
	$(BIN)/python -m pip install --quiet --upgrade 'pip>=25.1'
	$(BIN)/python -m pip install --quiet --editable . --group dev
	$(BIN)/python -m compileall -q -j 0 client tools controller broker bench deploy dev tests
	@touch $@

up: $(STAMP) ## run a three-broker cluster on port 9092 until Ctrl-C
	@exec $(BIN)/pegel up --brokers 3 --base-port 9092

demo: $(STAMP) ## stream the standard library through three brokers, kill a leader, and check that nothing is lost
	@exec $(BIN)/python -m pegel_bench.demo

healing: $(STAMP) ## kill one of five brokers for good under load, and measure how the rebuild affects clients
	@$(BIN)/python -m dev.measure.healing

moving: $(STAMP) ## measure how fast 500 MB move between brokers, and how that affects a producer
	@$(BIN)/python -m dev.measure.moving

scale: $(STAMP) ## measure the pure controller with 1,000 brokers and 100,000 partitions: CPU and memory
	$(BIN)/python -m dev.simulation.scale

# pytest compiles tests in its own way. Without this, each of its processes would compile all of them.
$(VENV)/.compiled: $(STAMP)
	@find tests -name 'test_*.py' | sort | xargs -n 200 -P 4 $(BIN)/python -m pytest --collect-only -q > /dev/null || true
	@touch $@

test: $(VENV)/.compiled ## run the tests
	$(BIN)/python -m pytest -n $(WORKERS) --dist worksteal -q

.PHONY: test-long
test-long: $(VENV)/.compiled ## run the long tests: more seeds, more processes, the oldest supported dependencies
	$(BIN)/python -m pytest -n $(WORKERS) --dist worksteal -q -m long

.PHONY: image
image: $(STAMP) ## build the container image, and run Compose files with it (options for podman build: BUILD=…)
	@if ! command -v podman > /dev/null || [ "$$(id -u)" != 0 ]; then echo "skipped: needs podman, and root"; else \
		podman build $(BUILD) --tag pegel --file deploy/Containerfile . \
		&& PEGEL_TEST_IMAGE=pegel unshare --net sh -c 'ip link set lo up && exec "$$@"' - \
			$(BIN)/python -m pytest -q -m long tests/deploy/test_image.py; fi

SEEDS ?= 1000
simulate: $(STAMP) ## simulate SEEDS=1000 clusters with different faults; prints how to repeat a failure
	$(BIN)/python -m dev.simulation.cluster --seeds $(SEEDS)

simulate-raft: $(STAMP) ## simulate random histories of the Raft core (SEEDS=1000)
	@$(BIN)/python -m dev.simulation.raft --seeds $(SEEDS)

.PHONY: model-raft
model-raft: $(STAMP) ## explore every state of small worlds of Raft, up to a million each
	@$(BIN)/python -m dev.simulation.raft.model --large

.PHONY: crash-points
crash-points: $(STAMP) ## test a node with each file damaged at each byte, and with a crash at each disk call
	@$(BIN)/python -m dev.campaigns.crash_points

.PHONY: fuzz
SECONDS ?= 60
fuzz: $(STAMP) ## send malformed data to every listener and to our client (SECONDS=60)
	@test "$(SECONDS)" -lt 60 || $(BIN)/python -c 'import atheris' 2>/dev/null \
		|| { echo "installing Atheris, once"; $(BIN)/python -m pip install --quiet --only-binary :all: --group fuzz; } \
		|| echo "no wheel of Atheris for this Python: without guidance by coverage"
	@$(BIN)/python -m dev.fuzz --seconds $(SECONDS)

sensitivity: $(STAMP) ## remove each safeguard in turn, and see which test fails; writes docs/safeguards.md
	$(BIN)/python -m dev.simulation.cluster.sensitivity

monitor: $(STAMP) ## run a cluster with Prometheus (and Alertmanager and Grafana, if installed); FETCH=1 unpacks Debian's packages; ARGS=--help
	@exec $(BIN)/python -m grafana.monitor $(if $(FETCH),--fetch) $(ARGS)

check-monitoring: $(STAMP) ## test dashboards, rules, alerts and the runbook with a real Prometheus, fetched if it is missing (minutes)
	PEGEL_FETCH_MONITORING_TOOLS=1 PEGEL_MONITORING_SCENARIOS=1 $(BIN)/python -m pytest -q tests/grafana

ROUNDS ?= 20
SEED ?= 0
chaos: $(STAMP) ## break three real brokers under load, ROUNDS=20 times; writes a timeline to chaos.html
	@exec $(BIN)/pegel chaos --rounds $(ROUNDS) --seed $(SEED) --html chaos.html

.PHONY: aged
aged: $(STAMP) ## kill three brokers with a long history under load (SCALE=0.1: less history; KAFKA=1: Apache Kafka too)
	@exec $(BIN)/python -m pegel_bench.aged --scale $(or $(SCALE),1) $(if $(KAFKA),--kafka)

# ONLY=3 plays round 3 alone; FAULTS=pulled-cable,cut-link draws from these; KEEP_GOING=1 goes on
# after a finding; `pegel chaos --help` has the rest.
.PHONY: hosts
hosts: $(STAMP) ## break three hosts, ROUNDS=20 times: cables, power, disks, clocks, upgrades (root on Linux); SYSTEMD=1: follow the deployment page
ifdef SYSTEMD
	@exec $(BIN)/python -m dev.campaigns.rehearsal $(ARGS)
else
	@reason=$$($(BIN)/python -c 'from pegel_bench.chaos.lan import why_not; print(why_not())'); \
	test -z "$$reason" || { echo "skipped: it $$reason"; exit 0; }; \
	exec $(BIN)/pegel chaos --hosts --rounds $(ROUNDS) --seed $(SEED) --html hosts.html \
		$(if $(ONLY),--only $(ONLY)) $(if $(FAULTS),--faults $(FAULTS)) $(if $(KEEP_GOING),--keep-going)
endif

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
.PHONY: conformance differences
conformance: $(STAMP) ## compare the responses of Apache Kafka and Pegel to the same requests (KAFKA_BOOTSTRAP=host:port, with an authorizer for SEQUENCES=N; KEPT=1, ONLY=NAME)
	@$(BIN)/python -m dev.conformance

differences: $(STAMP) ## write docs/differences.md from the list of known differences
	@$(BIN)/python -m dev.conformance --page

.PHONY: docs
docs: differences ## write all generated pages: settings, rights, metrics, differences
	$(BIN)/python -m pegel_controller.config.document > docs/settings.md.new && mv docs/settings.md.new docs/settings.md
	$(BIN)/python -m pegel_broker.handlers.authorization.document > docs/rights.md.new && mv docs/rights.md.new docs/rights.md
	$(BIN)/python -m grafana.document > docs/metrics.md.new && mv docs/metrics.md.new docs/metrics.md

# Needs Java and Maven, which brings the releases; ON='4.3 2.8 pegel' tries some again,
# ONLY=login a part.
.PHONY: compatibility
compatibility: $(STAMP) ## test our client with Apache Kafka 0.11 to 4.3 and other brokers; writes docs/compatibility.md (ON='4.3 peer')
	@$(BIN)/python -m dev.compatibility $(ON) $(if $(ONLY),--only '$(ONLY)')

# Needs Java, Maven and Go; ONLY='franz-go sarama' tries some again.
.PHONY: clients
clients: $(STAMP) ## compare the transactions of other clients on Apache Kafka and on Pegel (ONLY='Java sarama')
	@$(BIN)/python -m dev.compatibility.clients $(ONLY)

# Needs root on Linux; the Java client needs Java and Maven. ONLY=librdkafka,pegel leaves it out.
.PHONY: vanished
vanished: $(STAMP) ## unplug a broker's host, and measure how long librdkafka, the Java client and ours wait (ONLY=pegel)
	@$(BIN)/python -m dev.compatibility.vanished $(if $(ONLY),--only $(ONLY))

TIMES ?= 10
.PHONY: corrected
corrected: $(STAMP) ## run correct programs of four clients under all faults, TIMES=10 times (1,600 runs); none may fail
	@$(BIN)/python -m dev.campaigns.corrected --times $(TIMES)

# Kafka Streams needs java, javac and Maven, which brings it; WITH='streams librdkafka pegel' are all.
.PHONY: exactly-once
exactly-once: SECONDS := $(if $(filter command line environment,$(origin SECONDS)),$(SECONDS),300)
exactly-once: $(STAMP) ## check that Kafka Streams and two loops count exactly while all are killed in turn, SECONDS=300 each (WITH=streams)
	@$(BIN)/python -m dev.campaigns.exactly_once --seconds $(SECONDS) $(WITH)

.PHONY: jobs
jobs: $(STAMP) ## check that none of JOBS=10000 jobs is lost while they fail, and workers and brokers die
	@$(BIN)/python -m dev.campaigns.jobs --jobs $(or $(JOBS),10000)

.PHONY: one-of-many
one-of-many: SECONDS := $(if $(filter command line environment,$(origin SECONDS)),$(SECONDS),600)
one-of-many: $(STAMP) ## kill and pause ten copies of a program like cron at random, for SECONDS=600: never two at once
	@$(BIN)/python -m dev.campaigns.one_of_many --seconds $(SECONDS)

.PHONY: shared-state
shared-state: SECONDS := $(if $(filter command line environment,$(origin SECONDS)),$(SECONDS),600)
shared-state: $(STAMP) ## kill, pause and restart nodes for SECONDS=600 (HOSTS=1: cables too), and check locks and values
	@$(BIN)/python -m dev.campaigns.shared_state --seconds $(SECONDS) $(if $(HOSTS),--hosts)

# ETCD=PROGRAM if it is not on the PATH; ARGS=--quick for a minute, ARGS=--help for the rest.
.PHONY: compare-etcd
compare-etcd: $(STAMP) ## compare locks and shared values with those of etcd, in turns (ARGS=--quick)
	@$(BIN)/python -m dev.measure.etcd $(if $(ETCD),--etcd $(ETCD)) $(ARGS)

# ARGS="--doing records --stored-bytes 600" measures a part; ARGS=--help for the rest.
.PHONY: compare-clients
compare-clients: $(STAMP) ## compare the compiled client with confluent-kafka and aiokafka (needs a C compiler; ARGS="--rounds 1")
	@echo "compiling the client"; folder=$$(mktemp -d); trap 'rm -rf "$$folder"' EXIT; \
	HATCH_BUILD_HOOKS_ENABLE=1 $(BIN)/python -m pip install --quiet --no-deps --target "$$folder" . \
	&& PYTHONPATH="$$folder" $(BIN)/python -m pegel bench clients --lines --rounds 5 $(ARGS)

.PHONY: compare-celery
compare-celery: $(STAMP) ## compare jobs of queues with those of Celery and Redis (ARGS="--celery PYTHON --redis PROGRAM")
	@$(BIN)/python -m dev.measure.celery $(ARGS)

MINUTES ?= 10
soak: $(STAMP) ## run three brokers under load for MINUTES=10, with retention, compaction and restarts; nothing may grow or be lost
	@exec $(BIN)/pegel soak --minutes $(MINUTES)

lint: $(STAMP) ## check formatting, rules and types
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/mypy

format: $(STAMP) ## format the code, and fix what can be fixed automatically
	$(BIN)/ruff format .
	$(BIN)/ruff check --fix .

facade: $(STAMP) ## generate the synchronous client from the asynchronous one
	$(BIN)/python -m dev.generate.facade

.PHONY: page-libraries page-picture page-pictures page-search page-viewers
page-pictures: $(STAMP) ## take pictures of every view of the live page into pictures/, to look at them after a change
	@$(BIN)/python -m dev.page.pictures pictures

page-search: $(STAMP) ## measure how long the live page searches among ten million records
	@$(BIN)/python -m dev.measure.page_search

page-viewers: $(STAMP) ## show ten tabs and fifty viewers the live page of one node for MINUTES=10; it may not grow or get slower
	@$(BIN)/python -m dev.page.viewers --minutes $(MINUTES)

page-picture: $(STAMP) ## take a new screenshot of the live page for the README (needs Chromium)
	@$(BIN)/python -m dev.page.picture

page-libraries: $(STAMP) ## fetch the newest libraries of the live page from npm, with their licences
	@$(BIN)/python -m dev.page.vendor

.PHONY: compiled
compiled: $(STAMP) ## build a wheel whose client reads records faster, into dist/ (needs a C compiler)
	HATCH_BUILD_HOOKS_ENABLE=1 $(BIN)/python -m pip wheel --no-deps --wheel-dir dist .

clean: ## remove what setup and tests created
	rm -rf $(VENV) .mypy_cache .ruff_cache .pytest_cache .hypothesis
