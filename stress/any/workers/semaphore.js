// The worker for redis-semaphore's Mutex.
const path = require('path');
const readline = require('readline');
const Redis = require('ioredis');
const { Mutex, TimeoutError } = require('redis-semaphore');

// The package does not export its package.json.
const { version } = require(path.join(require.resolve('redis-semaphore'), '../../package.json'));
const client = new Redis(process.env.REDIS_URL).on('error', (e) => console.error(e.message));
let mutex;
const calls = {
    acquire(key, lockTimeout) {
        const onLockLost = () => console.log(`lost ${key}`);
        mutex = new Mutex(client, key, { lockTimeout, onLockLost });
        return mutex.acquire().then(() => 'acquired');
    },
    release: () => mutex.release().then(() => 'done'),
    held: async () => (mutex.isAcquired ? 'yes' : 'no'),
};
const failure = (e) => (e instanceof TimeoutError ? 'busy' : `error ${e.message}`);

console.log('ready redis-semaphore', version);
readline.createInterface({ input: process.stdin }).on('line', async (line) => {
    const [verb, key, leaseMs] = line.split(' ');
    console.log(await calls[verb](key, Number(leaseMs)).catch(failure));
});
