#!/bin/sh
# Runs Worker.java. On two cores, the optimizing compilers of eight JVMs would still be at work
# during the measurement, so they are turned off. BENCH_JVM_FLAGS replaces these flags.
#
#     java.sh PORT

classes=build/bench/redisson
if [ ! -f $classes/Worker.class ]; then
    while read -r _; do
        echo 'failed its worker is not built: it needs Java 17 and Maven'
    done
    exit 1
fi

# shellcheck disable=SC2086 # flags are words
exec java ${BENCH_JVM_FLAGS--XX:TieredStopAtLevel=1 -XX:+UseSerialGC} \
    -cp "$classes:$(cat build/workers/redisson/classpath)" Worker "$@"
