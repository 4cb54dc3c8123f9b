#include "src/agent/keys/authority_and_data_keys.h"

#include "base/assert.h"
#include "src/agent/agent_internal.h"
#include "src/agent/keys/keys.h"
#include "src/agent/keys/keys_internal.h"

bool keys_secret(const struct agent *agent, enum wire_key_purpose purpose, uint64_t fingerprint,
                 struct wire_ring_key *ret_key)
{
    ASSERT(purpose >= WIRE_KEY_PURPOSE_AUTHORITY && purpose <= WIRE_KEY_PURPOSE_DATA);
    const struct agent_secrets *secrets =
        &agent->keys->secrets[purpose - WIRE_KEY_PURPOSE_AUTHORITY];
    for (size_t i = 0; i < secrets->count; i++)
        if (fingerprint == 0 || secrets->keys[i].fingerprint == fingerprint) {
            *ret_key = secrets->keys[i];
            return true;
        }
    return false;
}

/* ---- Creating keys that the cluster lacks */

static void host_key_create(void *context, struct wire_ring_key *ret_key)
{
    keys_generate(context, ret_key);
}

static bool host_key_secret(void *context, enum wire_key_purpose purpose, uint64_t fingerprint,
                            struct wire_ring_key *ret_key)
{
    return keys_secret(context, purpose, fingerprint, ret_key);
}

static void host_key_each(void *context, void (*each)(void *user, uint8_t key_id, bool primary),
                          void *user)
{
    const struct seal_cluster *cluster = keys_current(context);
    for (uint8_t i = 0; i < cluster->keys_count; i++)
        each(user, cluster->keys[i].id, i == cluster->primary);
}

const struct api_host_keys host_keys = {
    .generate = host_key_create,
    .find = host_key_secret,
    .each = host_key_each,
};
