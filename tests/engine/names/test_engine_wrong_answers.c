/* A lookup gives an address that does not work. The connection that works is kept. */
#include "tests/engine/names/wrong_answers_holders.h"
#include "tests/engine/names/wrong_answers_setups.h"
#include "tests/engine/names/wrong_answers_acquires.h"
#include "tests/engine/names/real_moves.h"
#include "tests/engine/names/brief_moves.h"
#include "tests/engine/names/old_answers.h"
#include "tests/engine/names/rotating_names.h"

int main(void)
{
    return run_suite();
}
