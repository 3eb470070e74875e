# make install: on a fresh machine with Python 3.11 or newer, into .venv
# make demo:    the same, and draw the README's two figures: four methods on slow networks, and runs under their bound
# make verify:  the same as install, and check the claims on embedded real data
# make test:    the same as install with the tools for testing, and the quick tests; all are quick the second time

VENV := .venv
BIN := $(VENV)/bin
PIP := $(BIN)/python -m pip install --quiet --disable-pip-version-check --constraint constraints.txt
PYTHON ?= $(shell for p in python3.13 python3.12 python3.11 python3 python; do \
	command -v $$p >/dev/null && $$p -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null && echo $$p && break; done)
PROCESSES ?= 2
# RECORD=build/NAME keeps the outcomes and CPU times of the tests there, with a cache of their own, so that they run cold.
# Such a run leaves out what has passed.  Delete the folder to begin anew.
RECORDING = $(if $(RECORD),--outcomes="$(RECORD)/outcomes.jsonl")
OWN_CACHE = $(if $(RECORD),VERIFY_RATES_CACHE="$(abspath $(RECORD))/cache")
# Each process takes a stretch of neighbouring tests, which share their costly fixtures.
PYTEST = $(OWN_CACHE) $(BIN)/python -m pytest -n $(PROCESSES) --dist worksteal --listed-skips $(RECORDING)
# Puts src/ on the path, where editors see it.  A checkout without symlinks needs the package mapping of pyproject.toml instead.
EDITABLE := $(if $(wildcard src/verify_rates/solvers/__init__.py),--config-settings editable_mode=compat) --editable

STEPS := theorems verdicts proofs comparisons complexities limits tables docs gallery figures notebooks reference stub

.PHONY: install demo lean verify test test-slow test-all test-seconds lint types imports renew renew-check $(STEPS) release-check site clean

install: $(VENV)/.installed
	@echo "Installed. Next: source $(BIN)/activate && verify-rates --help"

demo: $(VENV)/.installed
	@mkdir -p build
	$(BIN)/verify-rates compare gd 'sgd_momentum(beta=0.9)' ef_sgd local_sgd --problem 'logistic(data=digits, lam=0.0005, batch=8)' --problem 'logistic(data=digits, lam=0.0005, batch=8, shards=label)' --latency 1ms,1s --bandwidth 100Mbit/s,10Gbit/s --no-worst-case --plot build/compare.png
	@$(BIN)/verify-rates simulate ef_sgd gamma=0.15/L_max --problem 'logistic(lam=0.1, batch=32)' --compressor topk:20 --steps 100 --seeds 20 --measure distance --guarantee --plot build/bound.png > build/bound.txt
	@echo "Wrote build/bound.png, and its theorem to build/bound.txt."

verify: $(VENV)/.installed
	@$(BIN)/verify-rates check --suite quick; code=$$?; case $$code in \
		0) echo "Every verdict is as expected.";; \
		4) echo "No verdict contradicts its claim. Some claims are inconclusive; the report above names them.";; \
		1) echo "Some verdicts are not as expected; the report above names them."; exit 1;; \
		*) echo "The check did not finish; the message above says why."; exit $$code;; esac

# One process by default: a second one would collect and compile everything again.
test: PROCESSES = 0
test: $(VENV)/.installed-test
	$(PYTEST) -m "not slow"

test-slow: $(VENV)/.installed-dev
	$(PYTEST) -m "slow and not exhaustive"

# It goes on after an interrupt, and PART=1 to PART=6 run a sixth each.
test-all: RECORD = build/all
test-all: $(VENV)/.installed-dev
	$(PYTEST) $(if $(PART),--part=$(PART))

# Stores the recorded times, which choose the cases of `make test` and of CI.  It runs no test.
test-seconds: | $(VENV)/bin/python
	$(BIN)/python tests/support/case_seconds.py $(wildcard build/*/outcomes.jsonl)

lint: $(VENV)/.installed-dev types imports
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/deptry .

types: $(VENV)/.installed-dev
	$(BIN)/mypy -p verify_rates

imports: $(VENV)/.installed-dev
	$(BIN)/lint-imports --no-cache

# All generated files, in order; ONLY="docs gallery" picks steps.  Each step is also a target.  The check replays what is stored.
renew: $(VENV)/.installed-dev
	$(BIN)/python website/renew.py $(ONLY)

renew-check: $(VENV)/.installed-dev
	$(BIN)/python website/renew.py --check --jobs $(PROCESSES) $(ONLY)

$(STEPS): $(VENV)/.installed-dev
	$(BIN)/python website/renew.py $@

# The stored results, the archives and the tests.  It goes on after an interrupt.
release-check: $(VENV)/.installed-dev lean lint
	PYTHONPATH=tests/support:website $(BIN)/python tests/package/check_release.py --jobs $(PROCESSES)

# The manual as a site.  It takes the stored pages and notebooks as they are, and any warning is an error.
site: $(VENV)/.installed-docs
	NO_MKDOCS_2_WARNING=1 $(BIN)/python -m mkdocs build
	@echo "Open build/site/index.html."

# Lean from conda-forge, for `verify-rates prove --check` and its tests.
LEAN_VERSION := $(shell sed 's/.*:v//' proofs_check/lean/lean-toolchain)
lean: | $(VENV)/bin/python
	@$(VENV)/lean/bin/lean --version 2>/dev/null | grep -F "$(LEAN_VERSION)" || { \
		command -v micromamba >/dev/null || { echo "make lean needs micromamba on the PATH." >&2; exit 2; }; \
		micromamba create --quiet --yes --prefix "$(abspath $(VENV))/lean" --channel conda-forge lean4=$(LEAN_VERSION); }

$(VENV)/bin/python:
	@test -n "$(PYTHON)" || { echo "verify-rates needs Python 3.11 or newer; name it with make PYTHON=..." >&2; exit 2; }
	$(PYTHON) -m venv $(VENV)

$(VENV)/.installed: pyproject.toml constraints.txt | $(VENV)/bin/python
	$(PIP) $(EDITABLE) . pytest
	touch $@

$(VENV)/.installed-test: pyproject.toml constraints.txt | $(VENV)/bin/python
	$(PIP) $(EDITABLE) ".[test]"
	touch $@ $(VENV)/.installed

$(VENV)/.installed-docs: pyproject.toml constraints.txt | $(VENV)/bin/python
	$(PIP) $(EDITABLE) ".[docs]"
	touch $@

$(VENV)/.installed-dev: pyproject.toml constraints.txt | $(VENV)/bin/python
	$(PIP) $(EDITABLE) ".[dev,docs]"
	touch $@ $(VENV)/.installed $(VENV)/.installed-test $(VENV)/.installed-docs

clean:
	rm -rf $(VENV) build src/*.egg-info .mypy_cache .ruff_cache .pytest_cache
