/* A node's pod subnet is derived from its ID, stored on disk and published in its member record.
 * Two nodes may choose the same subnet before they know each other. The one with the larger ID then
 * chooses again (docs/adr/0030). */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/big_endian.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/text.h"
#include "network/podnet.h"
#include "os/file.h"
#include "src/agent/addresses/subnet.h"
#include "src/agent/agent_internal.h"

#define PREFIX_BITS 24
/* Candidates to try in each range before accepting a subnet that conflicts with a host route. */
#define ATTEMPTS_MAX 128u

static const struct {
    uint32_t network, subnets_count;
} pod_ranges[] = {
    {0x0a800000, 32768}, /* 10.128.0.0/9 */
    {0xac180000, 1024},  /* 172.24.0.0/14, for hosts that route all of the first range. */
};

struct bytes subnet_encode(const struct subnet *subnet, uint8_t storage[static 5])
{
    memcpy(storage, subnet->network.ip + 12, 4);
    storage[4] = subnet->prefix_bits;
    return (struct bytes){storage, 5};
}

bool subnet_decode(struct bytes record, struct subnet *ret_subnet)
{
    if (record.size_bytes != 5 || record.data[4] < PODNET_PREFIX_BITS_MIN ||
        record.data[4] > PODNET_PREFIX_BITS_MAX)
        return false;
    *ret_subnet =
        (struct subnet){.network.ip = {[10] = 0xff, [11] = 0xff}, .prefix_bits = record.data[4]};
    memcpy(ret_subnet->network.ip + 12, record.data, 4);
    return true;
}

static uint32_t number_of(const struct subnet *subnet)
{
    const uint8_t *ip = subnet->network.ip + 12;
    return load_be32(ip);
}

bool subnet_overlaps(const struct subnet *a, const struct subnet *b)
{
    uint8_t common_bits = a->prefix_bits < b->prefix_bits ? a->prefix_bits : b->prefix_bits;
    return number_of(a) >> (32 - common_bits) == number_of(b) >> (32 - common_bits);
}

struct subnet subnet_of_range(struct number_range range)
{
    struct subnet subnet = {.network.ip = {[10] = 0xff, [11] = 0xff},
                            .prefix_bits = model_service_range_bits(range)};
    store_be(subnet.network.ip + 12, range.first, 4);
    return subnet;
}

static bool overlaps_member(const struct core *core, const struct subnet *candidate)
{
    CORE_MEMBERS_FOREACH (member, core) {
        struct subnet pods, node = {.prefix_bits = 32};
        ARRAY_COPY(node.network.ip, member->record->address.ip);
        if (!member->self && member->status != CORE_MEMBER_LEFT &&
            (subnet_overlaps(&node, candidate) ||
             (subnet_decode(member->record->pod_subnet, &pods) &&
              subnet_overlaps(&pods, candidate))))
            return true;
    }
    return false;
}

static bool is_subnet_free(const struct agent *agent, const struct subnet *subnet)
{
    const struct subnet services = subnet_of_range(agent->service_range);
    bool is_taken = agent->core != NULL && overlaps_member(agent->core, subnet);
    for (size_t i = 0; i < agent->seeds_count; i++)
        is_taken |= subnet_overlaps(subnet, &(struct subnet){agent->seeds[i], 32});
    return !is_taken && !subnet_overlaps(subnet, &services) &&
           !podnet_is_routed(&subnet->network, subnet->prefix_bits);
}

void subnet_choose(const struct agent *agent, struct subnet *ret_subnet)
{
    for (size_t i = 0; i < ATTEMPTS_MAX * ARRAY_LENGTH(pod_ranges); i++) {
        const size_t range = i / ATTEMPTS_MAX;
        const uint32_t number =
            (uint32_t)(hash64_pair(agent->identity.id, i) % pod_ranges[range].subnets_count);
        const struct subnet subnet = subnet_of_range(ranges_of_subnet(
            pod_ranges[range].network + (number << (32 - PREFIX_BITS)), PREFIX_BITS));
        const bool is_free = is_subnet_free(agent, &subnet);
        if (i == 0 || is_free)
            *ret_subnet = subnet;
        if (is_free)
            return;
    }
}

#define ADVICE "choose a subnet that is unused in your network, or omit the option"

static int parse_given(const struct agent *agent, struct subnet *ret_subnet, struct error *error)
{
    if (podnet_parse_cidr(agent->options->pod_cidr, &ret_subnet->network, &ret_subnet->prefix_bits,
                          error) < 0)
        return error_prefix(error, "--pod-cidr");
    return 0;
}

int subnet_check_given(const struct agent *agent, struct error *error)
{
    struct subnet subnet;
    struct error conflict = ERROR_INIT;
    if (agent->options->pod_cidr == NULL)
        return 0;
    if (parse_given(agent, &subnet, error) < 0)
        return -1;
    if (podnet_check_subnet(&subnet.network, subnet.prefix_bits, &conflict) < 0)
        return error_set(error, ERROR_INVALID, "--pod-cidr: %s; " ADVICE, conflict.message);
    return 0;
}

int subnet_check_range(const struct agent *agent, struct number_range range, struct error *error)
{
    char text[MODEL_SERVICE_RANGE_TEXT_BYTES];
    const struct subnet services = subnet_of_range(range);
    struct subnet subnet;
    if (agent->options->pod_cidr == NULL)
        return 0;
    if (parse_given(agent, &subnet, error) < 0)
        return -1;
    if (subnet_overlaps(&subnet, &services))
        return error_set(error, ERROR_INVALID, "--pod-cidr: %s is in the Service range %s; " ADVICE,
                         agent->options->pod_cidr, model_service_range_format(range, text));
    return 0;
}

static void path_of(const struct agent *agent, char path[static 4096])
{
    snprintf(path, 4096, "%s/pod-subnet", agent->options->data_dir);
}

static bool read_saved(const struct agent *agent, struct subnet *ret_subnet)
{
    char path[4096], text[32] = "";
    struct error ignored = ERROR_INIT;
    path_of(agent, path);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false;
    bool read = fscanf(file, "%31s", text) == 1;
    (void)fclose(file);
    return read &&
           podnet_parse_cidr(text, &ret_subnet->network, &ret_subnet->prefix_bits, &ignored) == 0;
}

void subnet_save(const struct agent *agent, const struct subnet *subnet)
{
    char path[4096], new_path[4104];
    const uint8_t *ip = subnet->network.ip + 12;
    path_of(agent, path);
    TEXT_FORMAT(new_path, "%s.new", path);
    FILE *file = fopen(new_path, "we");
    bool written = file != NULL && fprintf(file, "%u.%u.%u.%u/%u\n", ip[0], ip[1], ip[2], ip[3],
                                           subnet->prefix_bits) > 0;
    written = written && fflush(file) == 0 && fsync(fileno(file)) == 0;
    if (file != NULL)
        written = fclose(file) == 0 && written;
    if (!written || rename(new_path, path) < 0 || directory_sync(agent->options->data_dir) < 0)
        agent_warn("cannot save the pod subnet in %s: %s", path, strerror(errno));
}

int subnet_open(const struct agent *agent, struct subnet *ret_subnet, struct error *error)
{
    if (agent->options->pod_cidr != NULL)
        return parse_given(agent, ret_subnet, error);
    if (read_saved(agent, ret_subnet))
        return 0;
    subnet_choose(agent, ret_subnet);
    subnet_save(agent, ret_subnet);
    return 0;
}
