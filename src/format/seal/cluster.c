#include "seal/cluster.h"

#include <sodium.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/big_endian.h"

uint64_t seal_key_fingerprint(const struct seal_key *key)
{
    uint8_t hash[32];
    crypto_generichash(hash, sizeof(hash), key->bytes, sizeof(key->bytes), NULL, 0);
    uint64_t fingerprint = load_be(hash, 8);
    return fingerprint != 0 ? fingerprint : 1;
}

void seal_cluster_init(struct seal_cluster *cluster, const uint8_t id[static SEAL_CLUSTER_ID_BYTES],
                       const struct seal_key *primary)
{
    *cluster = (struct seal_cluster){.keys = {*primary}, .keys_count = 1, .primary = 0};
    ARRAY_COPY(cluster->id, id);
}

void seal_cluster_fini(struct seal_cluster *cluster)
{
    if (cluster != NULL)
        sodium_memzero(cluster, sizeof(*cluster));
}

void seal_cluster_validate(const struct seal_cluster *cluster)
{
    ASSERT(cluster->keys_count >= 1 && cluster->keys_count <= SEAL_KEYS_MAX);
    ASSERT(cluster->primary < cluster->keys_count);
    for (size_t i = 0; i < cluster->keys_count; i++)
        for (size_t j = i + 1; j < cluster->keys_count; j++)
            ASSERT(cluster->keys[i].id != cluster->keys[j].id);
}

const struct seal_key *seal_cluster_find_key(const struct seal_cluster *cluster, uint8_t key_id)
{
    for (size_t i = 0; i < cluster->keys_count; i++)
        if (cluster->keys[i].id == key_id)
            return &cluster->keys[i];
    return NULL;
}

const struct seal_key *seal_cluster_primary(const struct seal_cluster *cluster)
{
    ASSERT(cluster->primary < cluster->keys_count);
    return &cluster->keys[cluster->primary];
}

int seal_cluster_install_key(struct seal_cluster *cluster, const struct seal_key *key,
                             struct error *error)
{
    const struct seal_key *present = seal_cluster_find_key(cluster, key->id);
    if (present != NULL) {
        if (sodium_memcmp(present->bytes, key->bytes, sizeof(key->bytes)) == 0)
            return 0;
        return error_set(error, ERROR_CONFLICT, "key ID %u is already used by another key",
                         key->id);
    }
    if (cluster->keys_count == SEAL_KEYS_MAX)
        return error_set(error, ERROR_LIMIT, "the key ring already has %d keys; remove one first",
                         SEAL_KEYS_MAX);
    cluster->keys[cluster->keys_count++] = *key;
    seal_cluster_validate(cluster);
    return 0;
}
