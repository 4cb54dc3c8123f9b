/*
 * What the edge process has been told, object by object, so that a change sends only what differs
 * and a new process can be told all of it. Only reverse names may belong to several objects
 * (edge_pointers.h). Pure.
 */
#ifndef SHOAL_LOOP_EDGE_MIRROR_H
#define SHOAL_LOOP_EDGE_MIRROR_H

#include <stdbool.h>

#include "base/buf.h"

/* Limits the frames of the objects whose names are the same up to the last '/': the Services of a
 * namespace. That is room for some 50,000 pods behind headless Services. */
#define EDGE_MIRROR_GROUP_BYTES_MAX ((size_t)16 << 20)

struct edge_mirror;

struct edge_mirror *edge_mirror_new(void);
void edge_mirror_free(struct edge_mirror *mirror); /* NULL is fine */

/* The frames of this object have to be made anew. */
void edge_mirror_mark(struct edge_mirror *mirror, const char *object);
/* The object that is marked for longest; NULL: none. Valid until it is set. */
const char *edge_mirror_marked(const struct edge_mirror *mirror);
/* Call before edge_mirror_set for an object with a budget. Returns false and empties `frames` if
 * they exceed it. The object is marked again when its group has room. */
bool edge_mirror_admit(struct edge_mirror *mirror, const char *object, struct buf *frames);
/* Unmarks the object and takes its new frames over; appends to `changes` what is to be told: new
 * and changed entries, then empty ones for those that are gone. O(n log n) of its frames. */
void edge_mirror_set(struct edge_mirror *mirror, const char *object, struct buf *frames,
                     struct buf *changes);

/* The size of the largest group, or the limit if one has rejected an object. O(groups). */
size_t edge_mirror_largest_bytes(struct edge_mirror *mirror);

/* An object whose name begins so has frames. O(log n). */
bool edge_mirror_has(const struct edge_mirror *mirror, const char *prefix);

/* All frames, object by object: call edge_mirror_rewind, then this until it returns false. */
void edge_mirror_rewind(struct edge_mirror *mirror);
bool edge_mirror_repeat(struct edge_mirror *mirror, struct buf *frames);

#endif
