#!/bin/sh
# Runs Worker.java, with the JVM_FLAGS of bench/bench.mk.
#
#     java.sh PORT|URL

classes=build/bench/redisson
if [ ! -f $classes/Worker.class ]; then
    while read -r _; do
        echo 'failed its worker is not built: it needs Java 17 and Maven'
    done
    exit 1
fi

# shellcheck disable=SC2086 # flags are words
exec java ${JVM_FLAGS:-} -cp "$classes:$(cat build/workers/redisson/classpath)" Worker "$@"
