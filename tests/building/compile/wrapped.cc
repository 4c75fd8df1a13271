/* Many C++ programs include every C header in this way. */
extern "C" {
#include "dlock.h"
}

#include "calls.h"

int main()
{
    return calls();
}
