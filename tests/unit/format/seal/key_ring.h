/* Changes a key ring as a key rotation does. */
#ifndef SHOAL_TESTS_SEAL_KEY_RING_H
#define SHOAL_TESTS_SEAL_KEY_RING_H

#include <check.h>

#include "seal/cluster.h"

static inline void ring_use_key(struct seal_cluster *cluster, uint8_t key_id)
{
    const struct seal_key *key = seal_cluster_find_key(cluster, key_id);
    ck_assert_ptr_nonnull(key);
    cluster->primary = (uint8_t)(key - cluster->keys);
}

static inline void ring_remove_key(struct seal_cluster *cluster, uint8_t key_id)
{
    uint8_t primary_id = seal_cluster_primary(cluster)->id;
    const struct seal_key *key = seal_cluster_find_key(cluster, key_id);
    ck_assert_ptr_nonnull(key);
    cluster->keys[key - cluster->keys] = cluster->keys[--cluster->keys_count];
    ring_use_key(cluster, primary_id);
}

#endif
