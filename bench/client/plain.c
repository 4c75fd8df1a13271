/* The client without OpenSSL, whose loading would hide the cost of a thread. */
#include "bench/client/client.h"

int main(int count, char **words)
{
    return client_run(count, words);
}
