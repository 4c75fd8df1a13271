/* Smaller limits, so that a short input fills each buffer and table, and does so quickly. dlock.h
 * includes this file after its own limits. Inputs reach the other limits with repetitions: see
 * fuzz_expand. The target `ops` has the real limits, because it runs the real scripts. */

/* Replies. */
#undef DLOCKI_IN_MAX
#define DLOCKI_IN_MAX 1024
#undef DLOCKI_READS_MAX
#define DLOCKI_READS_MAX 2
#undef DLOCKI_REPLY_MAX
#define DLOCKI_REPLY_MAX 2048
#undef DLOCKI_QUERY_MAX
#define DLOCKI_QUERY_MAX 5120
#undef DLOCKI_GREETING_MAX
#define DLOCKI_GREETING_MAX 768

/* Commands under way, and batches. A listing needs at least as many probes as flights. */
#undef DLOCKI_FLIGHT_MAX
#define DLOCKI_FLIGHT_MAX 8
#undef DLOCKI_PROBES_MAX
#define DLOCKI_PROBES_MAX 8
#undef DLOCK_KEYS_MAX
#define DLOCK_KEYS_MAX 4
#undef DLOCKI_NEWS_MAX
#define DLOCKI_NEWS_MAX 4
#undef DLOCKI_RECORDS
#define DLOCKI_RECORDS 16
#undef DLOCKI_RESERVE_MAX
#define DLOCKI_RESERVE_MAX 100

/* Listings. */
#undef DLOCKI_NAMES_MAX
#define DLOCKI_NAMES_MAX 256
#undef DLOCKI_SHARE_BYTES
#define DLOCKI_SHARE_BYTES 128
#undef DLOCKI_SHARD_PROBES
#define DLOCKI_SHARD_PROBES 5
#undef DLOCKI_SCAN_COUNT
#define DLOCKI_SCAN_COUNT 1
#undef DLOCK_LISTED_MAX
#define DLOCK_LISTED_MAX 4

/* Servers. Each of these three must be more than the one before it, and the nodes hold a quorum. */
#undef DLOCKI_NODES_MAX
#define DLOCKI_NODES_MAX 9
#undef DLOCKI_SEEDS_MAX
#define DLOCKI_SEEDS_MAX 10
#undef DLOCKI_MEMBERS_MAX
#define DLOCKI_MEMBERS_MAX 12

#undef DLOCKI_ADDRESS_MAX
#define DLOCKI_ADDRESS_MAX 2
#undef DLOCKI_PARKED_MAX
#define DLOCKI_PARKED_MAX 4
#undef DLOCKI_MAPPINGS_MAX
#define DLOCKI_MAPPINGS_MAX 3
#undef DLOCKI_RELEASED_MAX
#define DLOCKI_RELEASED_MAX 2
#undef DLOCKI_SECRET_MAX
#define DLOCKI_SECRET_MAX 300
#undef DLOCKI_TOOL_SECRET_MAX
#define DLOCKI_TOOL_SECRET_MAX DLOCKI_SECRET_MAX

/* The library calls this before it wipes a block, which would hide an overflow. */
#undef DLOCKI_UNPOISON
#ifdef DLOCKI_ASAN
#define DLOCKI_UNPOISON(memory, size) \
    (__asan_unpoison_memory_region(memory, size), fuzz_unwatch(memory, size))
#else
#define DLOCKI_UNPOISON(memory, size) fuzz_unwatch(memory, size)
#endif
