/*
 * Images that somebody loaded by hand, at any machine: an object tells all members what the name
 * means, and three of them that can run it, chosen by its digest, keep it, so that the machine
 * where it was loaded may die.
 */
#ifndef SHOAL_LOOP_LOADED_H
#define SHOAL_LOOP_LOADED_H

#include "agent_internal.h"

#define LOADED_KEEPERS_MAX 3

struct loaded_image {
    char name[IMAGE_REFERENCE_BYTES_MAX]; /* canonical */
    char digest[IMAGE_DIGEST_BYTES_MAX];  /* of its manifest */
    char architecture[16];                /* that it runs on; "": nobody said */
    uint64_t node;                        /* where it was loaded */
};

/* What the cluster knows under this name; false: nobody loaded such an image. */
bool loaded_find(struct agent *agent, const struct image_reference *reference,
                 struct loaded_image *ret_image);

/* After a load here: tells the others, and calls `done` when they know and at least one more has
 * the images, or after LOADED_COPY_MS_MAX. Takes `references`. */
void loaded_tell(struct agent *agent, struct image_texts *references, void (*done)(void *user),
                 void *user);
#define LOADED_COPY_MS_MAX 60000

/* Tells all members that the name is free; ERROR_NOT_FOUND if nobody loaded it. `reply` comes later
 * from the loop. */
void loaded_forget(struct agent *agent, const struct image_reference *reference,
                   void (*reply)(void *user, enum error_code code, const char *message,
                                 struct bytes object),
                   void *user);

/* Has this node get what it should keep; now and then, and when an object has changed. */
void loaded_review(struct agent *agent);
void loaded_changed(struct agent *agent, struct bytes key);

#endif
