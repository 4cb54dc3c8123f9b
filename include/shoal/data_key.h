/* Rotates the data key together with the cluster key (proto/keys.md 8). Each step is derived from
 * the current state, so an interrupted rotation resumes where it stopped. */
#ifndef SHOAL_DATA_KEY_H
#define SHOAL_DATA_KEY_H

#include "shoal/core.h"

/* A sealed value is this mark, and the base64 of the key's fingerprint and the ciphertext. */
#define DATA_KEY_SEALED_MARK       '!'
#define DATA_KEY_FINGERPRINT_BYTES 8

struct data_key_step {
    enum {
        DATA_KEY_INSTALL, /* The data key is older than the cluster key: install a new one. */
        DATA_KEY_WAIT,    /* A live node has other keys than this one. */
        /* A node is unreachable. It may still use the old key, and resealing an object would undo
         * an update that only that node has. Leave the rest to `shoal key retire`. */
        DATA_KEY_DEFER,
        /* Seal all objects with the current key. Then remove the key `removable`, unless that
         * is 0. */
        DATA_KEY_RESEAL,
    } action;
    uint64_t removable;
};

/* O(members). */
struct data_key_step core_data_key_step(const struct core *core);

/* Encodes the ring of a node that has received `theirs` for its token. It keeps the data keys of
 * `ours`, which may be empty, until the core knows whether its Secrets need them. */
int core_keys_rejoin(struct bytes ours, struct bytes theirs, struct buf *ret_ring,
                     struct error *error);

/* Returns false to stop. It must not step the core. */
typedef bool core_stale_secret_visit(void *context, const struct store_object *object);
/* Visits the objects that need an old data key, including quarantined ones. O(Secrets). */
void core_each_stale_secret(const struct core *core, core_stale_secret_visit *visit, void *context);

#endif
