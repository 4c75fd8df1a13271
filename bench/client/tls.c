/* The client with TLS. */
#define DLOCK_TLS
#include "bench/client/client.h"

int main(int count, char **words)
{
    return client_run(count, words);
}
