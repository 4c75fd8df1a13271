# The Python package. pip builds it for users; here it is built for the tests and the benchmark.

# The tests, the linters and the benchmark share one virtual environment. As a word among a target's
# needs, $(VENV) makes the target create it first.
VENV := build/venv/installed
PYTHON := build/venv/bin/python
PYTHON_CFLAGS = \
    -isystem $(shell python3 -c 'import sysconfig; print(sysconfig.get_path("include"))')
NEEDS_python := $(VENV) $(NEEDS_cc) openssl/ssl.h=libssl-dev
NEEDS_python_tests := $(NEEDS_python) $(NEEDS_redis) $(NEEDS_certificates) gcc=gcc git=git \
    strace=strace $(NEEDS_redis_cli)

$(VENV): .python-version tests/python/requirements.txt | deps
	@wanted=$$(cat .python-version); found=$$(python3 --version); \
	printf '%s\n' "Python $$wanted" "$$found" | sort -C -V || { echo "This target needs" \
	    "Python $$wanted or later, but python3 on the PATH is $${found:-missing}." >&2; exit 1; }
	@echo '  PIP  $(@D)'
	$(Q)python3 -m venv --clear $(@D)
	$(Q)$(PYTHON) -m pip install --quiet --no-deps --requirement tests/python/requirements.txt
	$(Q)touch $@

PYTHON_SUITES := 'tests/python/test_package.sh build/debug/any' tests/python/test_package_asan.sh

$(call TARGET,test-python,build/debug/any $(NEEDS_python_tests))
test-python:  ## test the Python package, also under ASan
	@exec $(RUNNER) build/debug/log $(PYTHON_SUITES)

# pip writes into the folder that it builds, so it gets a copy. Git for Windows checks out a link
# as a file of text, so the links are replaced with the originals.
PYTHON_LINKS := dlock.h cli/base tools/hiredis
$(call TARGET,python,$(NEEDS_python))
python: build/python/dlock/py.typed  ## install the Python package into build/python
build/python/dlock/py.typed: dlock.h \
    $(wildcard python/*.* python/dlock/*.* python/native/* cli/base/* tools/hiredis/*) | $(VENV)
	@echo '  PIP  build/python'; rm -rf build/python build/python-source; mkdir -p build
	$(Q)cp -RP python build/python-source
	$(Q)for link in $(PYTHON_LINKS); do rm -r build/python-source/$$link && \
	    cp -RL $$link build/python-source/$$link || exit; done
	$(Q)$(PYTHON) -m pip install --quiet --no-index --no-cache-dir --no-build-isolation \
	    --target build/python build/python-source
