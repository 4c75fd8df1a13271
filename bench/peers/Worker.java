import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Acquires a lock of Redisson again and again. peers.cc describes the input and the output. */
public class Worker {
    private static final long LEASE_SECONDS = 30;
    private static final long WARM_UP_SECONDS = 30;

    public static void main(String[] args) throws IOException, InterruptedException {
        System.setProperty("slf4j.internal.verbosity", "ERROR");
        try {
            serve(connect(args[0]));
        } catch (ExecutionException | RuntimeException error) {
            System.out.println("failed " + error.toString().replace('\n', ' '));
        }
        System.exit(0); // Redisson's threads would keep the JVM alive.
    }

    /** The PINGs of idle connections would count as commands of the library whose turn it is. */
    private static RedissonClient connect(String port) {
        Config config = new Config();
        config.useSingleServer().setAddress("redis://127.0.0.1:" + port);
        config.useSingleServer().setPingConnectionInterval(0);
        return Redisson.create(config);
    }

    private static void serve(RedissonClient client)
            throws ExecutionException, IOException, InterruptedException {
        String version = String.format("%s, Java %s %s, warmed up with %d acquisitions",
                Redisson.class.getPackage().getImplementationVersion(),
                System.getProperty("java.version"),
                ManagementFactory.getRuntimeMXBean().getInputArguments(), warmUp(client));

        BufferedReader orders = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = orders.readLine()) != null; ) {
            String[] words = line.split(" ");
            String name = words[0];
            RLock lock = name.endsWith("-fair") ? client.getFairLock(name) : client.getLock(name);
            String turns = takeTurns(lock, Long.parseLong(words[1]), Long.parseLong(words[2]));
            System.out.println(turns + "done " + version);
        }
    }

    /** Two threads compete for each kind of lock, so that the JIT also compiles the waits. */
    private static long warmUp(RedissonClient client)
            throws ExecutionException, InterruptedException {
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(WARM_UP_SECONDS);
        String key = "warm-up-" + ProcessHandle.current().pid();
        List<Callable<String>> threads = new ArrayList<>();
        for (int i = 0; i < 2; i++) {
            threads.add(() -> takeTurns(client.getLock(key), 0, until));
            threads.add(() -> takeTurns(client.getFairLock(key + "-fair"), 0, until));
        }

        long acquisitions = 0;
        for (Future<String> turns : Executors.newCachedThreadPool().invokeAll(threads)) {
            acquisitions += turns.get().lines().count();
        }
        return acquisitions;
    }

    /** On Linux, nanoTime() is CLOCK_MONOTONIC. */
    private static String takeTurns(RLock lock, long holdMs, long until)
            throws InterruptedException {
        StringBuilder turns = new StringBuilder();
        for (long acquired = 0; acquired < until; ) {
            long asked = System.nanoTime();
            lock.lock(LEASE_SECONDS, TimeUnit.SECONDS);
            acquired = System.nanoTime();

            if (holdMs > 0 && acquired < until) {
                Thread.sleep(holdMs);
            }

            long released = System.nanoTime();
            lock.unlock();
            turns.append(asked + " " + acquired + " " + released + "\n");
        }
        return turns.toString();
    }
}
