# The Python package. pip builds it for users; here it is built for the tests and the benchmark.

# Debian's modules are installed for this interpreter.
PYTHON := /usr/bin/python3
PYTHON_CFLAGS = \
    -isystem $(shell $(PYTHON) -c 'import sysconfig; print(sysconfig.get_path("include"))')
NEEDS_python_headers := $(PYTHON)-config=python3-dev
NEEDS_python := $(NEEDS_cc) $(NEEDS_python_headers) openssl/ssl.h=libssl-dev pip.py=python3-pip \
    setuptools.py=python3-setuptools wheel.py=python3-wheel
NEEDS_python_tests := $(NEEDS_python) $(NEEDS_redis) $(NEEDS_certificates) gcc=gcc git=git \
    mypy=mypy pytest.py=python3-pytest gevent.py=python3-gevent eventlet.py=python3-eventlet \
    uwsgi_python3=uwsgi-plugin-python3 gunicorn.py=python3-gunicorn uvicorn.py=python3-uvicorn \
    fastapi.py=python3-fastapi celery.py=python3-celery redis.py=python3-redis \
    apscheduler.py=python3-apscheduler django.py=python3-django uvloop.py=python3-uvloop \
    rest_framework.py=python3-djangorestframework twine=twine strace=strace $(NEEDS_redis_cli)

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
    $(wildcard python/*.* python/dlock/*.* python/native/* cli/base/* tools/hiredis/*) | deps
	@echo '  PIP  build/python'; rm -rf build/python build/python-source; mkdir -p build
	$(Q)cp -RP python build/python-source
	$(Q)for link in $(PYTHON_LINKS); do rm -r build/python-source/$$link && \
	    cp -RL $$link build/python-source/$$link || exit; done
	$(Q)PIP_ROOT_USER_ACTION=ignore $(PYTHON) -m pip install --quiet --no-index --no-cache-dir \
	    --no-build-isolation --target build/python build/python-source
