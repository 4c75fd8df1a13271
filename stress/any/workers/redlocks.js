// The workers for three npm packages: node redlocks.js redlock | redlock5 | redlock-universal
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
    redlock(Redlock, client) {
        const redlock = new Redlock([client]);
        const answer = classifier(redlock, 'clientError');
        return {
            acquire: (key, ttl) => answer(redlock.lock(key, ttl).then(keep), 'acquired', 'busy'),
            release: () => answer(lock.unlock(), 'released', 'lost'),
            held: () => 'unknown',
        };
    },
    redlock5({ default: Redlock }, client) {
        const redlock = new Redlock([client]);
        const answer = classifier(redlock, 'error');
        return {
            acquire: (key, ms) => answer(redlock.acquire([key], ms).then(keep), 'acquired', 'busy'),
            release: () => answer(lock.release(), 'released', 'lost'),
            held: () => (lock.expiration > Date.now() ? 'yes' : 'no'),
        };
    },
    'redlock-universal'({ createLock, IoredisAdapter }, client) {
        const adapter = new IoredisAdapter(client);
        const refusal = (e) => (/already held/.test(e.cause ?? e) ? 'busy' : Promise.reject(e));
        let simple;
        return {
            acquire(key, ttl) {
                simple = createLock({ adapter, key, ttl });
                return simple.acquire().then(keep).then(() => 'acquired', refusal);
            },
            release: async () => ((await simple.release(lock)) ? 'released' : 'lost'),
            held: () => 'unknown',
        };
    },
};

async function main(module) {
    const client = new Redis(process.env.REDIS_URL).on('error', (e) => console.error(e.message));
    const library = libraries[module](require(module), client);
    const { name, version } = require(`${process.env.NODE_PATH}/${module}/package.json`);
    console.log('ready', name, version.replace(/^v/, ''));
    for await (const line of readline.createInterface({ input: process.stdin })) {
        const [verb, key, leaseMs] = line.split(' ');
        try {
            console.log(await library[verb](key, Number(leaseMs)));
        } catch (error) {
            console.log('error', error.message.replace(/\n/g, ' '));
        }
    }
    client.disconnect();
}

main(process.argv[2]);
