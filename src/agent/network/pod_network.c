#include "src/agent/network/pod_network.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/floating.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/network/network_watch.h"
#include "src/agent/network/peer_paths.h"
#include "src/agent/network/policies.h"
#include "src/agent/network/port_watch_polling.h"
#include "src/agent/network/self_test.h"
#include "src/agent/network/services.h"
#include "transport/net.h"

void network_init(struct agent *agent)
{
    agent->network = MEM_NEW(struct network);
}

void network_name(const char *data_dir, char name[static PODNET_NAME_BYTES_MAX])
{
    char path[PATH_MAX];
    if (realpath(data_dir, path) != NULL)
        data_dir = path;
    if (string_equal(data_dir, AGENT_DATA_DIR_DEFAULT))
        snprintf(name, PODNET_NAME_BYTES_MAX, "%s", PODNET_NAME_DEFAULT);
    else
        snprintf(name, PODNET_NAME_BYTES_MAX, "shoal%08x",
                 (unsigned int)hash64(data_dir, strlen(data_dir), 0));
}

int network_open(struct agent *agent, struct error *error)
{
    char name[PODNET_NAME_BYTES_MAX];
    struct podnet_config config = {.name = name, .agents_port = net_address(agent->net).port};
    network_name(agent->options->data_dir, name);
    if (subnet_open(agent, &agent->network->pod_subnet, error) < 0)
        return -1;
    config.subnet = agent->network->pod_subnet.network;
    config.prefix_bits = agent->network->pod_subnet.prefix_bits;
    config.encrypts = agent->options->encrypts;
    config.behind_nat = agent->behind_nat;
    config.virtual_network = subnet_of_range(agent->service_range).network;
    config.virtual_bits = model_service_range_bits(agent->service_range);
    if (podnet_open(&config, &agent->podnet, error) < 0)
        return -1;
    /* Pods must not reach the gossip port. */
    return net_block_subnet(agent->net, &config.subnet, config.prefix_bits, error);
}

const struct subnet *network_pod_subnet(const struct agent *agent)
{
    return &agent->network->pod_subnet;
}

void network_close(struct agent *agent)
{
    floating_close(agent);
    network_watch_close(agent);
    peer_paths_close(agent);
    self_test_close(agent);
    services_close(agent);
    policies_close(agent);
    port_watch_close(agent);
}

void network_free(struct agent *agent)
{
    floating_free(agent);
    network_watch_free(agent);
    peer_paths_free(agent);
    self_test_free(agent);
    services_release(agent);
    podnet_close(agent->podnet);
    policies_release(agent);
    port_watch_free(agent);
    json_decref(agent->network->metadata_namespaces);
    mem_free(agent->network);
}

/* Converts a runtime pod to the pod network's type; the two modules are independent. */
static struct podnet_pod pod_of(const struct agent *agent, const struct runtime_pod *pod)
{
    struct podnet_port *ports = MEM_NEW_ARRAY(struct podnet_port, pod->ports_count + 1);
    for (size_t i = 0; i < pod->ports_count; i++)
        ports[i] = (struct podnet_port){.host = pod->ports[i].host,
                                        .pod_port = pod->ports[i].pod_port,
                                        .protocol = pod->ports[i].protocol};
    const char *namespace_name = pod->namespace_name != NULL ? pod->namespace_name : "";
    return (struct podnet_pod){.id = pod->id,
                               .namespace_name = namespace_name,
                               .is_confined = !port_watch_approves_pods(agent, namespace_name),
                               .has_docker_resolver = pod->has_docker_resolver,
                               .ports = ports,
                               .ports_count = pod->ports_count};
}

static int attach(void *user, int netns_fd, const struct runtime_pod *pod,
                  const struct address *wanted, struct address *ret_address, struct error *error)
{
    const struct agent *agent = user;
    struct podnet_pod converted = pod_of(agent, pod);
    int result = podnet_attach(agent->podnet, netns_fd, &converted, wanted, ret_address, error);
    mem_free((void *)(uintptr_t)converted.ports);
    return result;
}

static void adopt(void *user, const struct runtime_pod *pod, const struct address *address)
{
    const struct agent *agent = user;
    struct podnet_pod converted = pod_of(agent, pod);
    podnet_adopt(agent->podnet, &converted, address);
    mem_free((void *)(uintptr_t)converted.ports);
}

static void release(void *user, const struct address *address)
{
    const struct agent *agent = user;
    podnet_release(agent->podnet, address);
}

static void disconnect(void *user, const char *pod_id)
{
    const struct agent *agent = user;
    podnet_disconnect(agent->podnet, pod_id);
}

struct runtime_network network_of_runtime(struct agent *agent)
{
    return (struct runtime_network){.user = agent,
                                    .attach = attach,
                                    .adopt = adopt,
                                    .release = release,
                                    .disconnect = disconnect};
}
