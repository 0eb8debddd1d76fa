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
WORKERS ?= $(shell $(PYTHON) -B -c 'from dev.tools import WORKERS; print(WORKERS)')
TOOL := $(BIN)/python -m dev

.DEFAULT_GOAL := help
.PHONY: $(shell sed -n 's/^\([a-z][a-z-]*\):.*/\1/p' Makefile)

# Pegel alone, which is enough to run it; with its C kernel, if there is a compiler.
KERNEL := $(wildcard client/pegel/protocol/record_batch/kernel/*.c)
$(INSTALLED): pyproject.toml $(KERNEL)
	@$(PYTHON) -c 'import sys; sys.exit(0 if sys.version_info >= (3, 11) else "Pegel needs Python 3.11 or newer; run: make setup PYTHON=/path/to/python3.11")'
	test -x $(BIN)/python || $(PYTHON) -m venv $(VENV)
	PEGEL_COMPILE=$(or $(PEGEL_COMPILE),kernel) $(BIN)/python -m pip install --quiet --disable-pip-version-check $(WHEELS) --editable .
	$(BIN)/python -m compileall -q -j 0 client tools controller broker bench deploy addons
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
SOURCES := $(shell find client tools controller broker bench deploy addons -name '*.py')
$(COMPILED): $(INSTALLED) hatch_build.py kernel_build.py $(SOURCES)
	@echo "compiling, which takes minutes"; rm -rf $@ $@.new; touch $@.began
	@$(BIN)/python -m pip install --quiet --disable-pip-version-check --no-deps --target $@.new .
	@mv $@.new $@ && touch -r $@.began $@ && $(WITH_COMPILED) $(BIN)/python -m pegel --version

# pytest compiles tests in its own way. Without this, each of its processes would compile all of them,
# and pytest itself too, if the environment turns bytecode files off.
COLLECT := env -u PYTHONDONTWRITEBYTECODE $(BIN)/python -m pytest --collect-only -q
$(VENV)/.compiled: $(TESTABLE)
	@echo "compiling the tests, once"
	@find tests -name 'test_*.py' | sort | xargs -n 200 -P $(WORKERS) $(COLLECT) > /dev/null || true
	@touch $@

##@ Every day

demo: $(INSTALLED) ## stream the standard library through three brokers, kill a leader, and check that nothing is lost
	@exec $(BIN)/python -m pegel_bench.demo

install: $(INSTALLED) ## install Pegel alone into .venv

up: $(INSTALLED) ## run a three-broker cluster on port 9092 until Ctrl-C; ARGS=--help
	@exec $(BIN)/pegel up --brokers 3 $(ARGS)

monitor: $(INSTALLED) ## run a cluster with Prometheus (and Alertmanager and Grafana, if installed); FETCH=1 unpacks Debian's packages; ARGS=--help
	@exec $(BIN)/python -m grafana.monitor $(if $(FETCH),--fetch) $(ARGS)

test: $(if $(ARGS),$(STAMP),$(VENV)/.compiled) ## run the first tier of tests, in about five minutes; or run pytest with ARGS=tests/broker/log
	$(if $(ARGS),$(BIN)/python -m pytest --dist worksteal -q -n $(WORKERS) $(ARGS),$(TOOL) test-first-tier)

# Without this rule, make would find the folder of that name, and report success.
tests: test

lint: $(STAMP) ## check formatting, rules, types, and the links of the manual
	$(BIN)/python -m dev.manual.site
	$(BIN)/ruff format --check .
	$(BIN)/ruff check .
	$(BIN)/mypy

format: $(STAMP) ## format the code, and fix what can be fixed automatically
	$(BIN)/ruff format .
	$(BIN)/ruff check --fix .

docs: $(STAMP) ## write all that is generated: the reference pages, dashboards, alerts, and the synchronous client
	$(BIN)/python -m dev.generate.facade
	$(BIN)/python -m dev.conformance --page
	$(BIN)/python -m pegel_controller.config.document > docs/reference/settings.md.new && mv docs/reference/settings.md.new docs/reference/settings.md
	$(BIN)/python -m pegel_broker.handlers.authorization.document > docs/reference/acl-operations.md.new && mv docs/reference/acl-operations.md.new docs/reference/acl-operations.md
	$(BIN)/python -m grafana.generate
	$(BIN)/python -m dev.measure.figures.publish
	$(BIN)/python -m grafana.document > docs/reference/metrics.md.new && mv docs/reference/metrics.md.new docs/reference/metrics.md
	$(BIN)/python -m dev.manual.commands > docs/reference/commands.md.new && mv docs/reference/commands.md.new docs/reference/commands.md
	$(BIN)/python -m dev.manual.python_api > docs/reference/python-api.md.new && mv docs/reference/python-api.md.new docs/reference/python-api.md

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

image: $(STAMP) ## build the container image, and run Compose files with it (options for podman build: BUILD=…)
	@if ! command -v podman > /dev/null || [ "$$(id -u)" != 0 ]; then echo "skipped: needs podman, and root"; else \
		podman build $(BUILD) --tag localhost/pegel --file deploy/Containerfile . \
		&& PEGEL_TEST_IMAGE=localhost/pegel unshare --net sh -c 'ip link set lo up && exec "$$@"' - \
			$(TOOL) test-image; fi

clean: ## remove what setup and tests created
	rm -rf $(VENV) .mypy_cache .ruff_cache .pytest_cache .hypothesis .nightly site

##@ More tests

test-ci: $(STAMP) $(VENV)/.compiled ## run the second tier: more cases, the compiled build, upgrades and real programs (needs Java, Maven and Chromium)
	$(TOOL) test-second-tier

test-nightly: $(STAMP) $(VENV)/.compiled ## run the third tier, which takes hours: the slowest tests, new seeds, campaigns and tools (ARGS=--list shows the parts and what they lack here; ARGS='PART PART' runs some)
	@exec $(BIN)/python -m dev.nightly $(if $(WITHOUT_ARM),--without arm) $(if $(filter command,$(origin NAME)),$(NAME)) $(ARGS)

release-gate: $(STAMP) ## build the last commit's wheel, and test it outside the checkout (needs Linux; ARGS='--wheel FILE', ARGS=--help)
	@exec $(BIN)/python -m dev.release_gate $(ARGS)

SEEDS ?= 1000
simulate: $(STAMP) ## simulate SEEDS=1000 clusters with different faults; prints how to repeat a failure
	$(BIN)/python -m dev.simulation.cluster --seeds $(SEEDS)

SECONDS ?= 60
fuzz: $(STAMP) ## send malformed data to every listener and to our client (SECONDS=60)
	@test "$(SECONDS)" -lt 60 || $(BIN)/python -c 'import atheris' 2>/dev/null \
		|| { echo "installing Atheris, once"; $(BIN)/python -m pip install --quiet --only-binary :all: --group fuzz; } \
		|| echo "no wheel of Atheris for this Python: without guidance by coverage"
	@$(BIN)/python -m dev.fuzz --seconds $(SECONDS)

ROUNDS ?= 20
# ONLY=3 plays round 3 alone; FAULTS=pulled-cable,cut-link draws from these; KEEP_GOING=1 goes on
# after a finding; `pegel chaos --help` has the rest.
hosts: $(STAMP) ## break three hosts, ROUNDS=20 times: cables, power, disks, clocks, upgrades (root on Linux); SYSTEMD=1: follow the deployment page
ifdef SYSTEMD
	@exec $(BIN)/python -m dev.campaigns.rehearsal $(ARGS)
else
	@reason=$$($(BIN)/python -c 'from pegel_bench.chaos.lan import why_not; print(why_not())'); \
	test -z "$$reason" || { echo "skipped: it $$reason"; exit 0; }; \
	exec $(BIN)/pegel chaos --hosts --rounds $(ROUNDS) --seed $(or $(SEED),0) --html hosts.html \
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
conformance: $(STAMP) ## compare the responses of Apache Kafka and Pegel to the same requests (KAFKA_BOOTSTRAP=host:port, with an authorizer for SEQUENCES=N; KEPT=1, ONLY=NAME)
	@$(BIN)/python -m dev.conformance

##@ Measure

bench: $(STAMP) $(COMPILED) ## run `pegel bench` with compiled modules, if there is a C compiler (ARGS="throughput --compare kafka")
	@$(WITH_COMPILED) exec $(BIN)/python -m pegel bench $(ARGS)

figures: $(STAMP) $(COMPILED) ## measure the published comparison with Apache Kafka, and write its tables (needs Java, Maven and Go; ARGS="--trial batches")
	@$(WITH_COMPILED) exec $(BIN)/python -m dev.measure.figures $(ARGS)

##@ Other tools

LIMITS = $(foreach name,SECONDS MINUTES ROUNDS SEED SEEDS,$(if $(filter command,$(origin $(name))),$(name)))
tool: $(INSTALLED) ## run one of the other tests, campaigns and tools, such as NAME=registry ARGS='--seconds 60'; without NAME, list them
	@GIVEN_LIMITS='$(LIMITS)' exec $(TOOL) '$(NAME)' $(ARGS)
