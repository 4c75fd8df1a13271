/* Describes a lock and its clients, in the same words and JSON members for every output. */
#ifndef DESCRIBE_H
#define DESCRIBE_H

#include "cli/base/command.h"

/* Ends the label of a lock that --keep holds after its command has succeeded. */
#define FINISHED_SUFFIX " (finished)"

struct label {
    char text[81];      /* as the user wrote it, for JSON                    */
    char shown[81];     /* for people: no part of it looks like `mark`       */
    const char *mark;   /* follows `shown`: FINISHED_SUFFIX, or ""           */
};

/* The arguments are the members of a dlock_info or a dlock_client. */
struct label describe_label(const char *text, bool finished);

/* Have all its holders finished? */
bool describe_is_finished(const dlock_listing *lock);

/* "exclusive", "shared", "seats", "foreign" or "free". */
const char *describe_mode(const dlock_listing *lock);

/* The client's name, or words that say that it is unavailable. */
struct label describe_name(const dlock_client *client);

/* Does the label begin with the host and process id of the client's name? */
bool describe_label_repeats_name(const char *label, const dlock_client *client);

/* The client's label, or else its name. */
struct label describe_client(const dlock_client *client);

size_t describe_dead_waiters(const dlock_listing *lock);

struct holders_text {
    char first[81];   /* the first holder's label, or else its name */
    char note[48];    /* such as " (finished)" or " +2"; may be ""  */
};

struct holders_text describe_holders(const dlock_listing *lock);

/* These print members of a JSON object, without a comma before the first or after the last. */
void describe_json_key(const char *key, size_t length);
void describe_json_details(const dlock_listing *lock);   /* what dlock_inspect does not know */
void describe_json_lock(const dlock_listing *lock);      /* all members */

#endif /* DESCRIBE_H */
