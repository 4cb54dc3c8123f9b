/*
 * The trail names the objects that are being processed, so that a crash or a hang can be attributed
 * to one of them (docs/adr/0051). It is plain memory without pointers: a signal handler may read it
 * at any time.
 */
#ifndef SHOAL_BASE_TRAIL_H
#define SHOAL_BASE_TRAIL_H

#include <stddef.h>
#include <stdint.h>

/* Large enough for any object key and its NUL. */
#define TRAIL_KEY_BYTES 384
/* Maximum nesting depth of recorded objects. It is enough for a controller that scans objects,
 * writes one and reads its owners. Deeper levels are counted but not recorded. */
#define TRAIL_DEPTH_MAX 6

/* The `node` value that marks a subject as a client's write request. A write that crashes the agent
 * is never stored, so it has no version. */
#define TRAIL_REQUEST 0

/* One version of one object. */
struct trail_subject {
    uint64_t hlc, node;        /* The object's version. */
    char key[TRAIL_KEY_BYTES]; /* "" if there is no object. */
};

/* A zeroed trail is empty. */
struct trail {
    size_t depth;
    uint64_t visits_count; /* Incremented whenever an outermost subject is entered. */
    struct trail_subject subjects[TRAIL_DEPTH_MAX];
};

/* Records that processing of an object starts. Each call needs a matching `trail_leave`. A NULL or
 * overlong key records no object. */
void trail_enter(struct trail *trail, const char *key, uint64_t hlc, uint64_t node);
void trail_leave(struct trail *trail);

/* Return the innermost object being processed, the outermost object, and the client request,
 * respectively; NULL if there is none. Async-signal-safe. */
const struct trail_subject *trail_innermost(const struct trail *trail);
const struct trail_subject *trail_outermost(const struct trail *trail);
const struct trail_subject *trail_request(const struct trail *trail);

#endif
