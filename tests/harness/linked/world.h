/* The code of the scripted world that suites share. Each size of a world needs its own copy. That
 * code must keep its state in struct world, because each object has its own static variables. */
#ifndef LINKED_WORLD_H
#define LINKED_WORLD_H

#define WORLD_IS_LINKED
#include "tests/harness/scripted/parts/kernel.h"

const dlocki_kernel fake_kernel = FAKE_KERNEL_TABLE;

void server_serve(struct world *world)
{
    server_serve_all(world);
}

#endif /* LINKED_WORLD_H */
