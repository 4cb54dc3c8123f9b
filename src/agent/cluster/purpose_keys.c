#include "purpose_keys.h"

#include <string.h>

#include "agent_internal.h"
#include "base/assert.h"
#include "cluster_internal.h"
#include "keys.h"
#include "submit.h"

/* How long a node waits to receive a missing key from a peer before it generates the key itself. */
#define CREATE_MS 10000

static enum wire_key_purpose purpose_at(size_t index)
{
    return (enum wire_key_purpose)(WIRE_KEY_PURPOSE_AUTHORITY + index);
}

void secrets_reload(struct agent *agent)
{
    struct bytes ring = {agent->cluster->ring.data, agent->cluster->ring.size_bytes};
    for (size_t i = 0; i < AGENT_PURPOSES; i++)
        agent->cluster->secrets[i].count =
            core_keys_of_purpose(ring, purpose_at(i), agent->cluster->secrets[i].keys);
}

bool keys_secret(const struct agent *agent, enum wire_key_purpose purpose, uint64_t fingerprint,
                 struct wire_ring_key *ret_key)
{
    ASSERT(purpose >= WIRE_KEY_PURPOSE_AUTHORITY && purpose <= WIRE_KEY_PURPOSE_DATA);
    const struct agent_secrets *secrets =
        &agent->cluster->secrets[purpose - WIRE_KEY_PURPOSE_AUTHORITY];
    for (size_t i = 0; i < secrets->count; i++)
        if (fingerprint == 0 || secrets->keys[i].fingerprint == fingerprint) {
            *ret_key = secrets->keys[i];
            return true;
        }
    return false;
}

void secrets_generate(struct agent *agent, enum wire_key_purpose purpose,
                      struct wire_ring_key *ret_key)
{
    keys_generate(agent, ret_key);
    ret_key->purpose = purpose;
    ret_key->phase = WIRE_KEY_PHASE_USED;
}

/* ---- Creating keys that the cluster lacks */

static void on_created(void *user, enum error_code code, const char *message, struct bytes object)
{
    (void)user, (void)object;
    if (code != ERROR_NONE && code != ERROR_EXISTS)
        agent_warn("cannot create a cluster key: %s", message);
}

static void create_missing(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    bool missing = false;
    for (size_t i = 0; i < AGENT_PURPOSES; i++) {
        struct wire_ring_key key;
        if (keys_secret(agent, purpose_at(i), 0, &key))
            continue;
        missing = true;
        secrets_generate(agent, purpose_at(i), &key);
        const struct core_request request = {.verb = CORE_KEY_INSTALL, .ring_key = &key};
        host_submit(agent, &request, on_created, agent);
        memset(&key, 0, sizeof(key));
    }
    if (!missing)
        (void)uv_timer_stop(timer);
}

void secrets_open(struct agent *agent)
{
    (void)uv_timer_start(&agent->cluster->secrets_timer, create_missing, CREATE_MS, CREATE_MS);
}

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
