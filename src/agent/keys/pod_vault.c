#include "src/agent/keys/pod_vault.h"

#include <string.h>

#include "seal/at_rest.h"
#include "src/agent/agent_internal.h"

/* Derives the encryption key for pod descriptions from the node key, since only this node reads
 * them. Cluster key rotation does not affect it. */
static void derive_key(const struct agent *agent, uint8_t ret_key[static SEAL_TEXT_KEY_BYTES])
{
    uint8_t seed[SEAL_SEED_BYTES];
    seal_identity_seed(&agent->identity, seed);
    seal_text_derive(seed, "shoal pod description", ret_key);
    explicit_bzero(seed, sizeof(seed));
}

static void seal_description(void *user, const char *pod_id, struct bytes plain, struct buf *sealed)
{
    uint8_t key[SEAL_TEXT_KEY_BYTES];
    derive_key(user, key);
    seal_text(key, pod_id, plain, sealed);
    explicit_bzero(key, sizeof(key));
}

static bool open_description(void *user, const char *pod_id, struct bytes sealed, struct buf *plain)
{
    uint8_t key[SEAL_TEXT_KEY_BYTES];
    derive_key(user, key);
    bool opened = seal_text_open(key, pod_id, sealed, plain);
    explicit_bzero(key, sizeof(key));
    return opened;
}

struct runtime_cipher pod_vault_of(struct agent *agent)
{
    return (struct runtime_cipher){
        .user = agent, .seal = seal_description, .open = open_description};
}
