/* Ends the daemons that workers have left behind. */
#ifndef ANY_ORPHANS_H
#define ANY_ORPHANS_H

/* For the main process, before all runs and after each round. A daemon that a worker has started
 * lives until the second call, because other workers may use it. */
void process_adopt_orphans(void);
void process_kill_orphans(void);

#endif /* ANY_ORPHANS_H */
