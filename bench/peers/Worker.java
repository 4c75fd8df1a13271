import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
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
    private static final int THREADS = 64;
    private static final ExecutorService POOL = Executors.newCachedThreadPool();

    public static void main(String[] args) throws IOException, InterruptedException {
        System.setProperty("slf4j.internal.verbosity", "ERROR");
        try {
            serve(args[0].contains("://") ? connectWithDefaults(args[0]) : connect(args[0]));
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

    /** The URL is dlock's: redis+sentinel://HOSTS/NAME or redis+cluster://HOSTS. */
    private static RedissonClient connectWithDefaults(String url) {
        String[] parts = url.split("/+");
        String[] addresses = ("redis://" + parts[1].replace(",", ",redis://")).split(",");
        Config config = new Config();
        if (url.startsWith("redis+sentinel:")) {
            config.useSentinelServers().setMasterName(parts[2]).addSentinelAddress(addresses);
        } else {
            config.useClusterServers().addNodeAddress(addresses);
        }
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
            String turns =
                    runOrder(client, words[0], Long.parseLong(words[1]), Long.parseLong(words[2]));
            System.out.println(turns + "done " + version);
        }
    }

    private static String runOrder(RedissonClient client, String name, long holdMs, long until)
            throws ExecutionException, InterruptedException {
        if (!name.endsWith("-threads")) {
            RLock lock = name.endsWith("-fair") ? client.getFairLock(name) : client.getLock(name);
            return takeTurns(lock, holdMs, until);
        }

        List<Callable<String>> threads = new ArrayList<>();
        for (int i = 0; i < THREADS; i++) {
            RLock lock = client.getLock(name + i);
            threads.add(() -> takeTurns(lock, holdMs, until));
        }
        return runAll(threads);
    }

    private static String runAll(List<Callable<String>> threads)
            throws ExecutionException, InterruptedException {
        StringBuilder turns = new StringBuilder();
        for (Future<String> thread : POOL.invokeAll(threads)) {
            turns.append(thread.get());
        }
        return turns.toString();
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
        return runAll(threads).lines().count();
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
