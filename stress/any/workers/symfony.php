<?php
// The worker for Symfony's Lock with a RedisStore and phpredis, from Debian's packages.
require 'Symfony/Component/Lock/autoload.php';

use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore;

// The store's first request sets a lease of its own, 300 s by default, which a second request
// replaces with the lock's lease. Here both are the test's lease.
function create_lock(Redis $client, string $key, float $seconds)
{
    static $factories = [];
    $factories["$seconds"] ??= new LockFactory(new RedisStore($client, $seconds));
    return $factories["$seconds"]->createLock($key, $seconds, autoRelease: false);
}

$server = parse_url(getenv('REDIS_URL'));
$client = new Redis();
// The component does not know its version.
$version = strtok(exec('dpkg-query --show --showformat=\'${Version}\' php-symfony-lock'), '+-');
echo "ready symfony-lock $version\n";
while (($line = fgets(STDIN)) !== false) {
    [$verb, $key, $lease_ms] = explode(' ', trim($line)) + [2 => 0];
    try {
        // phpredis gives up a connection for good if it once fails to connect again.
        if (!$client->isConnected()) {
            $client->connect($server['host'], $server['port']);
        }
        if ($verb === 'acquire') {
            $lock = create_lock($client, $key, $lease_ms / 1000);
            $answer = $lock->acquire() ? 'acquired' : 'busy';
        } elseif ($verb === 'release') {
            $lock->release();
            $answer = 'done';
        } else {
            $answer = $lock->isAcquired() ? 'yes' : 'no';
        }
    } catch (Exception $error) {
        $answer = trim("error {$error->getMessage()} {$error->getPrevious()?->getMessage()}");
    }
    echo "$answer\n";
}
