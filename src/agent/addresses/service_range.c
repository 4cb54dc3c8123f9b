/* Chooses a Service range that does not overlap the host's networks, and stores it in the last four
 * bytes of the cluster ID (docs/adr/0155).
 *
 * A separate field would be worse. Every node must use the same range, and needs it before it has
 * synchronized any object. The cluster ID is the only immutable value that every join token, data
 * directory and backup already has, and nodes with different IDs cannot communicate. So nodes
 * cannot disagree on the range, and nothing has to detect or repair that. The ID is not a secret,
 * and its other 96 bits keep it unique. */
#include "src/agent/addresses/service_range.h"

#include "base/array.h"
#include "base/assert.h"
#include "network/podnet.h"
#include "src/agent/addresses/subnet.h"
#include "src/agent/agent_internal.h"

#define RANGE_OFFSET_BYTES (SEAL_CLUSTER_ID_BYTES - MODEL_SERVICE_RANGE_ENCODED_BYTES)

static int parse_service_cidr(const struct agent *agent, struct number_range *ret_range,
                              struct error *error)
{
    if (model_service_range_parse(agent->options->service_cidr, ret_range, error) < 0)
        return error_prefix(error, "--service-cidr");
    return 0;
}

/* Returns the first candidate that the host has no address in and no route to, or else the default.
 * The last one is OpenShift's, for hosts that route all of 10.0.0.0/8. */
static struct number_range find_unused_range(void)
{
    static const char *const candidates[] = {"10.96.0.0/12", "10.112.0.0/12", "172.30.0.0/16"};
    for (size_t i = 0; i < ARRAY_LENGTH(candidates); i++) {
        struct number_range range;
        ASSERT(model_service_range_parse(candidates[i], &range, &ERROR_INIT) == 0);
        const struct subnet subnet = subnet_of_range(range);
        if (!podnet_is_host_network(&subnet.network, subnet.prefix_bits))
            return range;
    }
    return MODEL_SERVICE_RANGE_DEFAULT;
}

static int parse_new_range(const struct agent *agent, struct number_range *ret_range,
                           struct error *error)
{
    struct error conflict = ERROR_INIT;
    if (parse_service_cidr(agent, ret_range, error) < 0)
        return -1;
    const struct subnet subnet = subnet_of_range(*ret_range);
    if (podnet_check_subnet(&subnet.network, subnet.prefix_bits, &conflict) < 0)
        return error_set(error, ERROR_INVALID,
                         "--service-cidr: %s; choose a subnet that is unused in your network, or "
                         "omit the option",
                         conflict.message);
    return 0;
}

int service_range_choose(const struct agent *agent,
                         uint8_t cluster_id[static SEAL_CLUSTER_ID_BYTES], struct error *error)
{
    struct number_range range;
    if (agent->options->service_cidr == NULL)
        range = find_unused_range();
    else if (parse_new_range(agent, &range, error) < 0)
        return -1;
    model_service_range_encode(range, cluster_id + RANGE_OFFSET_BYTES);
    return subnet_check_range(agent, range, error);
}

struct number_range service_range_of(const uint8_t cluster_id[static SEAL_CLUSTER_ID_BYTES])
{
    return model_service_range_decode(cluster_id + RANGE_OFFSET_BYTES);
}

int service_range_check(const struct agent *agent, struct number_range range, struct error *error)
{
    char text[MODEL_SERVICE_RANGE_TEXT_BYTES];
    struct number_range given = range;
    if (agent->options->service_cidr != NULL && parse_service_cidr(agent, &given, error) < 0)
        return -1;
    if (given.first != range.first || given.last != range.last)
        return error_set(error, ERROR_INVALID,
                         "--service-cidr: this cluster was created with the Service range %s, "
                         "which cannot be changed; omit the option, or create a new cluster",
                         model_service_range_format(range, text));
    return subnet_check_range(agent, range, error);
}
