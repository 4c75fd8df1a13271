import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** The worker for Redisson's RLock, with default settings and an explicit lease. */
public class Worker {
    private static final long WAIT_MS = 60_000;

    public static void main(String[] args) throws IOException, InterruptedException {
        Config config = new Config();
        config.useSingleServer().setAddress(System.getenv("REDIS_URL"));
        RedissonClient client = Redisson.create(config);
        String version = Redisson.class.getPackage().getImplementationVersion();
        System.out.println("ready redisson " + version);

        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        RLock lock = null;
        for (String line; (line = commands.readLine()) != null; ) {
            String[] words = line.split(" ");
            if (words[0].equals("acquire")) {
                lock = client.getLock(words[1]); // Kept, because it remembers the lease.
            }
            System.out.println(answer(lock, words));
        }
        System.exit(0); // Redisson's threads would keep the JVM alive.
    }

    private static String answer(RLock lock, String[] words) throws InterruptedException {
        try {
            return switch (words[0]) {
                case "acquire" -> {
                    long lease = Long.parseLong(words[2]);
                    yield lock.tryLock(WAIT_MS, lease, TimeUnit.MILLISECONDS) ? "acquired" : "busy";
                }
                case "release" -> {
                    lock.unlock();
                    yield "released";
                }
                default -> lock.isHeldByCurrentThread() ? "yes" : "no";
            };
        } catch (IllegalMonitorStateException notHeld) { // Other libraries have other exceptions.
            return "lost";
        } catch (RuntimeException error) {
            String cause = error.getCause() == null ? "" : "; caused by " + error.getCause();
            return ("error " + error + cause).replace('\n', ' ');
        }
    }
}
