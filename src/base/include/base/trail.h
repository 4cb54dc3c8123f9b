/*
 * The trail names the objects that are being processed, so that a crash or a hang can be attributed
 * to one of them (docs/adr/0051). It is plain memory without pointers: a signal handler may read it
 * at any time.
 */
#ifndef SHOAL_BASE_TRAIL_H
#define SHOAL_BASE_TRAIL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Holds any object key with its NUL. */
#define TRAIL_KEY_BYTES 384
/* A controller scans objects and writes one, whose owners are read. Deeper levels are counted but
 * not named. */
#define TRAIL_DEPTH_MAX 6

/* In place of the writer of a version: the subject is a client's request to write under the key.
 * What crashes the node that takes a write is never stored, so it has no version to blame. */
#define TRAIL_REQUEST 0

/* One version of one object. */
struct trail_subject {
    uint64_t hlc, node;        /* the version */
    char key[TRAIL_KEY_BYTES]; /* "": no object */
};

/* All zero is an empty trail. */
struct trail {
    size_t depth;
    uint64_t visits_count; /* rises whenever an outermost subject is entered */
    struct trail_subject subjects[TRAIL_DEPTH_MAX];
};

/* Begins the processing of an object. Each call needs one trail_leave. A key that is NULL or too
 * long names no object. */
void trail_enter(struct trail *trail, const char *key, uint64_t hlc, uint64_t node);
void trail_leave(struct trail *trail);

/* Return the object that was entered last, the one that was entered first, and the request under
 * way; NULL if there is none. Async-signal-safe. */
const struct trail_subject *trail_innermost(const struct trail *trail);
const struct trail_subject *trail_outermost(const struct trail *trail);
const struct trail_subject *trail_request(const struct trail *trail);

#endif
