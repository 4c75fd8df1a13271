#!/bin/sh
# Builds the program FOLDER/worker, and lists the libraries of pom.xml in FOLDER/classpath. It needs
# Java 25, Maven 3.10 and redis-server. Build again if you move the folder or change the JDK.
set -e

mkdir -p "${1:?usage: build.sh FOLDER}"
out=$(realpath "$1")
mvn --batch-mode --quiet --file "$(dirname "$0")" -Dout="$out" \
    compiler:compile dependency:build-classpath -Dmdep.outputFile="$out/classpath"
cd "$out"
jar --create --file worker.jar -C classes .

# The test starts many JVMs, so these flags make a start cheap: it compiles less, touches less
# memory, and does not load the flight recorder for Netty. The JVM's warnings must not go to
# standard output, where they would count as answers.
cat >java.args <<END
-XX:TieredStopAtLevel=1 -XX:CompileThresholdScaling=5 -XX:+UseSerialGC -Xmn4m -XX:-UsePerfData
-Dio.netty.jfr.enabled=false -Dio.netty.allocator.type=unpooled
-Xlog:disable -Xlog:all=warning:stderr -Dslf4j.internal.verbosity=ERROR
-cp "$out/worker.jar:$(cat classpath)" Worker
END

port=$(shuf -i 20000-30000 -n 1)
: >server.log
${DLOCK_TEST_SERVER:-$(command -v valkey-server || echo redis-server)} \
    --bind 127.0.0.1 --port "$port" --save '' >server.log &
server=$!
trap 'kill $server 2>/dev/null' EXIT
until grep -q 'Ready to accept' server.log; do
    kill -0 $server 2>/dev/null || { cat server.log >&2 && exit 1; }
    sleep 0.1
done

# One trial on that private server archives the loaded classes, which later starts only map.
printf 'acquire trial 60000\nheld trial\nrelease trial\n' | REDIS_URL=redis://127.0.0.1:$port \
    java -XX:ArchiveClassesAtExit=worker.jsa @java.args >trial.log 2>&1 ||
    { cat trial.log >&2 && exit 1; }
if ! grep -q '^acquired' trial.log; then
    echo 'build.sh: the worker did not acquire a free lock. It wrote:' >&2
    grep -v '\[cds' trial.log >&2
    exit 1
fi

cat >worker <<END
#!/bin/sh
exec java "-XX:SharedArchiveFile=$out/worker.jsa" "@$out/java.args"
END
chmod +x worker
