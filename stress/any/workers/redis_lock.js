// The worker for npm's redis-lock, which needs node-redis 4. Its acquire retries after any error.
const readline = require('readline');
const { createClient } = require('redis');
const redisLock = require('redis-lock');

async function main() {
    const client = createClient({ url: process.env.REDIS_URL });
    await client.on('error', (e) => console.error(e.message)).connect();
    const lock = redisLock(client);
    let done;
    const calls = {
        async acquire(key, timeout) {
            done = await lock(key, timeout);
            return 'acquired';
        },
        // Its documentation gives the result of done() no meaning.
        release: () => done().then(() => 'done'),
        held: async () => 'unknown',
    };

    console.log('ready redis-lock', require('redis-lock/package.json').version);
    for await (const line of readline.createInterface({ input: process.stdin })) {
        const [verb, key, leaseMs] = line.split(' ');
        console.log(await calls[verb](key, Number(leaseMs)).catch((e) => `error ${e.message}`));
    }
    await client.disconnect();
}

main();
