/* Rotates the data key together with the cluster key (proto/keys.md 8). Each step is derived from
 * the current state, so an interrupted rotation resumes where it stopped. */
#ifndef SHOAL_DATA_KEY_H
#define SHOAL_DATA_KEY_H

#include "shoal/core.h"

struct data_key_step {
    enum {
        DATA_KEY_INSTALL, /* The data key is older than the cluster key: install a new one. */
        DATA_KEY_WAIT,    /* A live node has other keys than this one. */
        /* A node is unreachable. It may still use the old key, and resealing an object would undo
         * an update that only that node has. Leave the rest to `shoal key retire`. */
        DATA_KEY_DEFER,
        /* Seal all objects with the key `fingerprint`. Then remove the key `removable`, unless that
         * is 0. */
        DATA_KEY_RESEAL,
    } action;
    uint64_t fingerprint, removable;
};

/* O(members). */
struct data_key_step core_data_key_step(const struct core *core);

#endif
