/* The built-in scenarios. */
#ifndef ANY_SCENARIOS_H
#define ANY_SCENARIOS_H

struct scenario {
    const char *name;
    const char *purpose;
    const char *story;   /* in the sentences of steps.c */
};

/* The last has no name. */
extern const struct scenario scenarios[];

#endif /* ANY_SCENARIOS_H */
