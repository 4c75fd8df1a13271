/* Large blocks that are used again by later inputs. AddressSanitizer maps and unmaps each large
 * block, and the page faults of a new factory would take longer than most inputs do.
 *
 * Each block comes from malloc with its exact size, so an overflow is noticed as usual. A freed
 * block is poisoned, and the same input never gets it again. A use after that is reported as
 * "use-after-poison". */
#ifndef FUZZ_BLOCKS_H
#define FUZZ_BLOCKS_H

#include "fuzz/buffers.h"

enum { FUZZ_LARGE_BYTES = 16384, FUZZ_LARGE_BLOCKS = 64 };

static struct fuzz_large {
    void *at;
    size_t size;
    enum { FUZZ_SPARE, FUZZ_IN_USE, FUZZ_FREED } state;
} fuzz_large[FUZZ_LARGE_BLOCKS];

/* Call before an input's first block: those that earlier inputs have freed may be used again. */
static FUZZ_PLAIN void fuzz_blocks_recycle(void)
{
    for (int i = 0; i < FUZZ_LARGE_BLOCKS; i++) {
        if (fuzz_large[i].state == FUZZ_FREED) {
            fuzz_large[i].state = FUZZ_SPARE;
        }
    }
}

static FUZZ_PLAIN void *fuzz_block_allocate(size_t size)
{
    for (int i = 0; size >= FUZZ_LARGE_BYTES && i < FUZZ_LARGE_BLOCKS; i++) {
        struct fuzz_large *block = &fuzz_large[i];
        if (block->at == NULL) {
            *block = (struct fuzz_large){malloc(size), size, FUZZ_IN_USE};
            return block->at;
        }

        if (block->state == FUZZ_SPARE && block->size == size) {
            block->state = FUZZ_IN_USE;
            DLOCKI_UNPOISON(block->at, size);
            return block->at;
        }
    }
    return malloc(size);
}

static FUZZ_PLAIN void fuzz_block_free(void *at)
{
    for (int i = 0; i < FUZZ_LARGE_BLOCKS && fuzz_large[i].at != NULL; i++) {
        struct fuzz_large *block = &fuzz_large[i];
        if (block->at == at) {
            FUZZ_CHECK(block->state == FUZZ_IN_USE);
            block->state = FUZZ_FREED;
            DLOCKI_POISON(at, block->size);
            return;
        }
    }
    free(at);
}

#endif /* FUZZ_BLOCKS_H */
