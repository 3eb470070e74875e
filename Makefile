# make install: on a fresh machine with Python 3.11 or newer, into .venv
# make demo:    the same, and measure, predict and bound four methods on real data
# make verify:  the same as install, and check the claims on embedded real data
# make test:    the same as install with the development tools, and the tests; all are quick the second time

VENV := .venv
BIN := $(VENV)/bin
PIP := $(BIN)/python -m pip install --quiet --disable-pip-version-check --constraint constraints.txt
PYTHON ?= $(shell for p in python3.13 python3.12 python3.11 python3 python; do \
	command -v $$p >/dev/null && $$p -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null && echo $$p && break; done)
PROCESSES ?= 2
# Each process takes a stretch of neighbouring tests, which share their costly fixtures.
PYTEST := $(BIN)/python -m pytest -n $(PROCESSES) --dist worksteal
# Puts src/ on the path, where editors see it.  A checkout without symlinks needs the package mapping of pyproject.toml instead.
EDITABLE := $(if $(wildcard src/verify_rates/solvers/__init__.py),--config-settings editable_mode=compat) --editable

.PHONY: install demo lean verify test test-slow test-all test-seconds lint types imports stub notebooks notebooks-check figures figures-check docs docs-check gallery gallery-check comparisons complexities site clean

install: $(VENV)/.installed
	@echo "Installed. Next: source $(BIN)/activate && verify-rates --help"

demo: $(VENV)/.installed
	@mkdir -p build
	$(BIN)/verify-rates compare gd ef_sgd local_sgd dd_ef_sgd --plot build/demo.png

verify: $(VENV)/.installed
	@$(BIN)/verify-rates check --suite quick; code=$$?; case $$code in \
		0) echo "Every verdict is as expected.";; \
		4) echo "No verdict contradicts its claim. Some claims are inconclusive; the report above names them.";; \
		1) echo "Some verdicts are not as expected; the report above names them."; exit 1;; \
		*) echo "The check did not finish; the message above says why."; exit $$code;; esac

test: $(VENV)/.installed-dev
	$(PYTEST) -m "not slow"

test-slow: $(VENV)/.installed-dev
	$(PYTEST) -m "slow and not exhaustive"

test-all: $(VENV)/.installed-dev
	$(PYTEST)

# The stored times decide which tests are slow.
test-seconds: $(VENV)/.installed-dev
	$(PYTEST) -m "not exhaustive" --store-seconds

lint: $(VENV)/.installed-dev types imports
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/deptry .

types: $(VENV)/.installed-dev
	$(BIN)/mypy -p verify_rates

imports: $(VENV)/.installed-dev
	$(BIN)/lint-imports --no-cache

# What editors and type checkers see of the public names; run it after changing one.
stub: $(VENV)/.installed-dev
	$(BIN)/python tests/package/write_stub.py

# The notebooks are kept with their outputs.  This executes them in place; the check writes nothing.
notebooks: $(VENV)/.installed-dev
	$(BIN)/python notebooks/execute.py notebooks/*.ipynb

notebooks-check: $(VENV)/.installed-dev
	$(BIN)/python -m pytest tests/interface/test_notebooks.py

# The figures of the README and the manual; the check compares data.
figures: $(VENV)/.installed
	$(BIN)/verify-rates compare gd ef_sgd local_sgd dd_ef_sgd --plot docs/figures/compare.png
	$(BIN)/verify-rates simulate ef_sgd gamma=0.15/L_max --problem 'logistic(lam=0.1, batch=32)' --compressor topk:20 \
		--steps 100 --seeds 20 --measure distance --guarantee --worst-cases 2,4,6 --plot docs/figures/guarantee.png
	$(BIN)/verify-rates figures --out docs/figures --only error-feedback

figures-check: $(VENV)/.installed
	$(BIN)/verify-rates figures --out docs/figures --only error-feedback --check

# A page a paper and their index, from the record and the kept results of its checks; the check compares texts and data.
docs: $(VENV)/.installed
	$(BIN)/verify-rates docs --out docs/papers --index docs/papers.md

docs-check: $(VENV)/.installed
	$(BIN)/verify-rates docs --out docs/papers --index docs/papers.md --check

# The pages of the well-known methods; the check compares their texts and numbers.
gallery: $(VENV)/.installed
	$(BIN)/python website/gallery.py

gallery-check: $(VENV)/.installed
	$(BIN)/python website/gallery.py --check

# The runs beside bounds that papers declare; `make docs` then puts them on the pages.
comparisons: $(VENV)/.installed
	$(BIN)/python website/comparisons.py

# The table of complexities; a test checks its stored certificates.
complexities: $(VENV)/.installed
	$(BIN)/python website/complexities.py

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

$(VENV)/.installed-docs: pyproject.toml constraints.txt | $(VENV)/bin/python
	$(PIP) $(EDITABLE) ".[docs]"
	touch $@

$(VENV)/.installed-dev: pyproject.toml constraints.txt | $(VENV)/bin/python
	$(PIP) $(EDITABLE) ".[dev,docs]"
	touch $@ $(VENV)/.installed $(VENV)/.installed-docs

clean:
	rm -rf $(VENV) build src/*.egg-info .mypy_cache .ruff_cache .pytest_cache
