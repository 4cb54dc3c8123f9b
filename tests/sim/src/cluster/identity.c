/* A simulated node's configuration, record and signature, and the unknown fields of a newer
 * node. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "tests/sim/src/cluster/acme_server.h"
#include "tests/sim/src/cluster/nat.h"
#include "tests/sim/src/sim_internal.h"

#define API_PORT 6443

/* Fakes a signature with a hash, because a real one costs 60 us. This is enough, because the
 * simulated attacker never signs as another node. */
static uint64_t signature_of(uint64_t node, struct bytes statement)
{
    return hash64_pair(hash64(statement.data, statement.size_bytes, 78), node);
}

void sim_sign(const void *context, struct bytes statement,
              uint8_t ret_signature[static SIGNER_SIGNATURE_BYTES])
{
    uint64_t node;
    memcpy(&node, context, sizeof(node));
    uint64_t signature = signature_of(node, statement);
    memset(ret_signature, 0, SIGNER_SIGNATURE_BYTES);
    memcpy(ret_signature, &signature, sizeof(signature));
}

static bool verify(const void *context, uint64_t node, struct bytes public_key,
                   struct bytes statement, struct bytes signature)
{
    uint64_t expected = signature_of(node, statement);
    return public_key.size_bytes == sizeof(node) &&
           memcmp(public_key.data, &node, sizeof(node)) == 0 &&
           signature.size_bytes == SIGNER_SIGNATURE_BYTES &&
           memcmp(signature.data, &expected, sizeof(expected)) == 0;
}

/* A field and a message from a future protocol version: 60000: 1, and [60001, {1: 1}]. */
static const uint8_t unknown_field[] = {0xcd, 0xea, 0x60, 0x01};
static const uint8_t unknown_message[] = {0x92, 0xcd, 0xea, 0x61, 0x81, 0x01, 0x01};

struct bytes node_unknown_messages(void)
{
    return (struct bytes){unknown_message, sizeof(unknown_message)};
}

static uint64_t node_memory_bytes(uint32_t index)
{
    return index % 4 == 3 ? SIM_MEMORY_SMALL_BYTES : SIM_MEMORY_BYTES;
}

#define TEXT(text) {(const uint8_t *)(text), sizeof(text) - 1}
#define LABELS(zone)                                                                               \
    {                                                                                              \
        {.name = TEXT("zone"), .value = TEXT(zone)},                                               \
        {                                                                                          \
            .name = TEXT("disk"), .value = TEXT("fast")                                            \
        }                                                                                          \
    }
/* Node labels for each zone. The second label applies only to nodes with a fast disk. */
static struct wire_label labels[][2] = {LABELS("a"), LABELS("b"), LABELS("c")};

void node_configure(struct sim *sim, struct sim_node *node, char name[static 16],
                    struct core_config *config)
{
    struct address address = sim_current_address(sim, node->index);
    snprintf(name, 16, "m%u", node->index);
    config->self.node = node->node_id;
    config->self.public_key =
        (struct bytes){(const uint8_t *)&node->node_id, sizeof(node->node_id)};
    config->signer = (struct signer){.context = &node->node_id, .sign = sim_sign, .verify = verify};
    config->self.generation = node->generation;
    config->shared = sim->shared;
    config->secrets = &acme_server_host;
    config->self.name = bytes_of_string(name);
    memcpy(config->self.address.ip, address.ip, sizeof(address.ip));
    config->self.address.port = address.port;
    config->self.behind_nat = nat_hides(sim, node->index);
    config->self.temporary = node->index + sim->options.temporary_count >= sim->options.nodes;
    config->self.api_port = sim->options.no_api ? 0 : API_PORT;
    config->self.capacity = (struct wire_resources){.cpu_milli = SIM_CPU_MILLI,
                                                    .memory_bytes = node_memory_bytes(node->index),
                                                    .ephemeral_bytes = SIM_MEMORY_BYTES,
                                                    .pods = SIM_PODS_MAX};
    if (node->newer)
        config->self.unknown = (struct bytes){unknown_field, sizeof(unknown_field)};
    config->seed = prng_next(&sim->prng);
    config->self.labels = labels[node->index % 3];
    config->self.labels_count = node->index % 2 == 0 ? 2 : 1;
    config->joining = sim->options.nodes > 1 && node->index != 0;
    /* Node 0 starts the cluster. The others use it and one random node as seeds. */
    if (sim->no_seeds)
        return;
    if (node->index != 0)
        config->seeds[config->seeds_count++] = sim_address(0);
    if (node->index > 1)
        config->seeds[config->seeds_count++] =
            sim_address((uint32_t)prng_below(&sim->prng, node->index));
}
