// The workers for npm's Redlock packages, on one server or a quorum:
// node redlocks.js redlock | redlock5 | redlock-universal | redis-semaphore
const readline = require('readline');
const Redis = require('ioredis');

// Redlock's failures mean only "unavailable". Its documentation names an event that reports the
// errors of the Redis client, so a failure without that event is taken as a refusal by the server.
function classifier(redlock, event) {
    let trouble;
    redlock.on(event, (error) => {
        trouble = error.name === 'ResourceLockedError' ? trouble : error;
    });
    return (call, success, refusal) => {
        trouble = null;
        return call.then(() => success, () => (trouble ? Promise.reject(trouble) : refusal));
    };
}

let lock;
const keep = (acquired) => { lock = acquired; };

const libraries = {
    redlock(Redlock, clients) {
        const redlock = new Redlock(clients);
        const answer = classifier(redlock, 'clientError');
        return {
            acquire: (key, ttl) => answer(redlock.lock(key, ttl).then(keep), 'acquired', 'busy'),
            release: () => answer(lock.unlock(), 'released', 'lost'),
            held: () => 'unknown',
        };
    },
    redlock5({ default: Redlock }, clients) {
        const redlock = new Redlock(clients);
        const answer = classifier(redlock, 'error');
        return {
            acquire: (key, ms) => answer(redlock.acquire([key], ms).then(keep), 'acquired', 'busy'),
            release: () => answer(lock.release(), 'released', 'lost'),
            held: () => (lock.expiration > Date.now() ? 'yes' : 'no'),
        };
    },
    // On a quorum, it reports a held lock and a server's failure with the same error.
    'redlock-universal'({ createLock, createRedlock, IoredisAdapter }, clients) {
        const adapters = clients.map((client) => new IoredisAdapter(client));
        const isBusy = (e) => /already held|quorum not achieved/.test(e.cause ?? e);
        const refusal = (e) => (isBusy(e) ? 'busy' : Promise.reject(e));
        let mutex;
        return {
            acquire(key, ttl) {
                mutex = adapters.length > 1
                    ? createRedlock({ adapters, key, ttl })
                    : createLock({ adapter: adapters[0], key, ttl });
                return mutex.acquire().then(keep).then(() => 'acquired', refusal);
            },
            release: async () => ((await mutex.release(lock)) ? 'released' : 'lost'),
            held: () => 'unknown',
        };
    },
    // semaphore.js tests its Mutex, which is for one server.
    'redis-semaphore'({ RedlockMutex, TimeoutError }, clients) {
        const refusal = (e) => (e instanceof TimeoutError ? 'busy' : Promise.reject(e));
        return {
            acquire(key, lockTimeout) {
                const onLockLost = () => console.log(`lost ${key}`);
                lock = new RedlockMutex(clients, key, { lockTimeout, onLockLost });
                return lock.acquire().then(() => 'acquired', refusal);
            },
            release: () => lock.release().then(() => 'done'),
            held: () => (lock.isAcquired ? 'yes' : 'no'),
        };
    },
};

// Redlock needs a timeout for each server, and these libraries leave it to the Redis client.
function limitRequests(clients, leaseMs) {
    for (const client of clients) {
        client.options.commandTimeout = leaseMs / 5;
    }
}

async function main(module) {
    const connect = (url) => new Redis(url).on('error', (e) => console.error(e.message));
    const clients = process.env.REDIS_URLS.split(' ').map(connect);
    const library = libraries[module](require(module), clients);
    const { name, version } = require(`${process.env.NODE_PATH}/${module}/package.json`);
    console.log('ready', name, version.replace(/^v/, ''));
    for await (const line of readline.createInterface({ input: process.stdin })) {
        const [verb, key, leaseMs] = line.split(' ');
        if (verb === 'acquire' && clients.length > 1) {
            limitRequests(clients, Number(leaseMs));
        }
        try {
            console.log(await library[verb](key, Number(leaseMs)));
        } catch (error) {
            console.log('error', error.message.replace(/\n/g, ' '));
        }
    }
    clients.forEach((client) => client.disconnect());
}

main(process.argv[2]);
