// Takes a lock with a library of npm, again and again. peers.cc says how it is told to.
//
//     node worker.js PORT
'use strict';

const fs = require('fs');
const path = require('path');
const readline = require('readline');

const LEASE_MS = 30000;
const FOREVER = Number.MAX_SAFE_INTEGER;

const now = () => process.hrtime.bigint(); // CLOCK_MONOTONIC
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// Each waits as it does by itself, but for as long as it takes.
const takers = {
    redlock(client, key) {
        const Redlock = require('redlock');
        const redlock = new Redlock([client], { retryCount: -1 });
        return { acquire: () => redlock.lock(key, LEASE_MS), release: (lock) => lock.unlock() };
    },
    'redis-semaphore'(client, key) {
        const { Mutex } = require('redis-semaphore');
        const mutex = new Mutex(client, key, { acquireTimeout: FOREVER });
        return { acquire: () => mutex.acquire(), release: () => mutex.release() };
    },
    'redlock-universal'(client, key) {
        const { createLock, IoredisAdapter } = require('redlock-universal');
        const adapter = new IoredisAdapter(client);
        const lock = createLock({ adapter, key, retryAttempts: FOREVER });
        return { acquire: () => lock.acquire(), release: (handle) => lock.release(handle) };
    },
};

async function takeTurns(taker, holdMs, until) {
    const turns = [];
    let acquired;
    do {
        const asked = now();
        const held = await taker.acquire();
        acquired = now();
        if (holdMs > 0 && acquired < until) {
            await sleep(holdMs);
        }
        const released = now();
        await taker.release(held);
        turns.push(`${asked} ${acquired} ${released}\n`);
    } while (acquired < until);
    return turns.join('');
}

function version(library) {
    const file = path.join(process.env.NODE_PATH, library, 'package.json');
    return JSON.parse(fs.readFileSync(file)).version;
}

async function main(port) {
    const Redis = require('ioredis');
    const client = new Redis(port, '127.0.0.1');
    const ready = {};
    for await (const line of readline.createInterface({ input: process.stdin })) {
        const [library, holdMs, until] = line.split(' ');
        try {
            ready[library] ??= takers[library](client, library);
            const turns = await takeTurns(ready[library], Number(holdMs), BigInt(until));
            const by = `ioredis ${version('ioredis')}, node ${process.versions.node}`;
            process.stdout.write(`${turns}done ${version(library)}, ${by}\n`);
        } catch (error) {
            process.stdout.write(`failed ${error.message.split('\n')[0]}\n`);
        }
    }
    client.disconnect();
}

main(Number(process.argv[2]));
