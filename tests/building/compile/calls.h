/* One call of each kind that needs no server, for C and C++. A program that only includes the
 * header would also compile with a misspelt macro and no implementation at all. */
#include "tests/harness/servers/closed.h"

#include <string.h>

static int calls(void)
{
    dlock_error error;
    dlock_lock lock = DLOCK_INIT;
    dlock_factory *factory;
    int wrong = 0;

    wrong += dlock_version() != DLOCK_VERSION;
    wrong += strlen(dlock_code_text(DLOCK_BUSY)) == 0;
    wrong += dlock_open("http://nonsense", NULL, &error) != NULL;
    wrong += error.code != DLOCK_ARGUMENT || error.text[0] == '\0';

    /* To open connects to nothing; to acquire does. */
    factory = dlock_open(closed_port_url(), NULL, &error);
    wrong += factory == NULL || error.code != DLOCK_OK;
    wrong += dlock_acquire(factory, &lock, "key", NULL);
#ifdef DLOCK_NO_THREADS   /* then a blocking acquire must name a lease */
    dlock_options named = DLOCK_INIT;
    named.expiry_ms = DLOCK_DEFAULT_EXPIRY_MS;
    wrong += dlock_why(&lock)->code != DLOCK_ARGUMENT;
    wrong += dlock_acquire(factory, &lock, "key", &named);
#endif
    wrong += dlock_why(&lock)->code != DLOCK_UNREACHABLE;
    wrong += dlock_release(&lock) || dlock_release_all(&lock, 1);
    wrong += dlock_is_acquired(&lock) || dlock_is_degraded(&lock);
    wrong += dlock_fence(&lock) != 0 || dlock_remaining_ms(&lock) != 0;
    wrong += dlock_owner(&lock)[0] != '\0' || dlock_key(&lock)[0] != '\0';
    wrong += dlock_extend(&lock, 1000);
    wrong += dlock_once_begin(&lock, "id", DLOCK_ONCE_DEFAULT) != -1;
    wrong += dlock_once_finish(&lock, "id", DLOCK_ONCE_FORGET);
    wrong += dlock_seat(&lock) != -1 || !dlock_acquire_all(factory, &lock, NULL, 0, NULL);
    wrong += dlock_adopt(factory, &lock, "key", "no owner", NULL);
    wrong += dlock_inspect_seat(factory, "key", 0, -1, NULL, NULL);
    wrong += dlock_inspect_start(factory, &lock, "key", 0, NULL, NULL, NULL);
    wrong += dlock_cause(&lock) != DLOCK_CAUSE_NONE || dlock_progress_get(&lock, NULL);
    dlock_cancel(&lock);
    dlock_forget(&lock);
    dlock_abandon(&lock);
    {
        DLOCK_SCOPED(scoped);
        wrong += dlock_acquire(factory, &scoped, "", NULL);
        wrong += dlock_why(&scoped)->code != DLOCK_ARGUMENT;
        wrong += !dlock_move(&lock, &scoped);
    }
    dlock_close(factory);
    return wrong;
}
