/* Reads from a timeline what worker A has sent and received while it was observed. */
#ifndef ANY_POINTS_H
#define ANY_POINTS_H

#include "stress/any/stage/shape.h"

enum { SIGNATURE_MAX = 6 * SHAPE_MAX };

/* A request or a reply, as a place to strike. */
struct point {
    bool is_reply;
    struct aim aim;
    char signature[SIGNATURE_MAX];   /* points with the same one are on the same path of the lock */
};

typedef void point_visitor(void *user, const struct point *point);

/* On a quorum it reads one server, so that a point is a round. */
void points_visit(const struct timeline *timeline, point_visitor *visit, void *user);

/* How long A waited for a delayed reply before it did something else; 0 if it kept waiting. */
int64_t points_timeout(const struct timeline *timeline);

#endif /* ANY_POINTS_H */
