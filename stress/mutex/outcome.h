/* What the program says about a run. */
#ifndef MUTEX_OUTCOME
#define MUTEX_OUTCOME

void announce(void);

/* Both return the exit status. */
int say_verdict(void);
int abandon(int status);

#endif /* MUTEX_OUTCOME */
