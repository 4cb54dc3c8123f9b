#include "host_info.h"

#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "agent_internal.h"
#include "base/integer.h"
#include "base/memory.h"
#include "cluster/seeds.h"
#include "model/admission/pod_security.h"
#include "model/units/quantity.h"
#include "network/floating_addresses.h"
#include "os/sockaddr.h"
#include "pods/devices.h"
#include "transport/net.h"

#define PODS_DEFAULT 250
/* Memory reserved for the system and the agent: 5% of the total, within these bounds. */
#define RESERVE_SHARE            20
#define RESERVE_MEMORY_BYTES_MIN ((uint64_t)100 << 20)
#define RESERVE_MEMORY_BYTES_MAX ((uint64_t)1 << 30)
/* The kubelet's threshold: pods are evicted when less than 10% of the disk is free. */
#define EVICTION_DISK_PERCENT 10

static int set_amount(struct wire_resources *capacity, const char *name, const char *value,
                      struct error *error)
{
    uint64_t amount = 0;
    if (strcmp(name, "cpu") == 0) {
        if (model_quantity_parse_milli(value, &amount) != MODEL_QUANTITY_OK)
            return error_set(error, ERROR_INVALID,
                             "--capacity: invalid cpu quantity '%s'; examples: 4, 500m", value);
        capacity->cpu_milli = amount;
        return 0;
    }
    if (model_quantity_parse_whole(value, &amount) != MODEL_QUANTITY_OK)
        return error_set(error, ERROR_INVALID,
                         "--capacity: invalid quantity '%s' for %s; examples: 8Gi, 500M", value,
                         name);
    if (strcmp(name, "memory") == 0)
        capacity->memory_bytes = amount;
    else if (strcmp(name, "ephemeral-storage") == 0)
        capacity->ephemeral_bytes = amount;
    else if (strcmp(name, "pods") == 0 && amount <= RUNTIME_PODS_MAX)
        capacity->pods = (uint32_t)amount;
    else
        return error_set(error, ERROR_INVALID,
                         "--capacity: invalid resource '%s'; expected cpu, memory, "
                         "ephemeral-storage or pods (at most %d)",
                         name, RUNTIME_PODS_MAX);
    return 0;
}

static int apply_option(const char *option, struct wire_resources *capacity, struct error *error)
{
    char *copy = mem_strdup(option);
    char *rest = NULL;
    int result = 0;
    for (char *part = strtok_r(copy, ",", &rest); part != NULL && result == 0;
         part = strtok_r(NULL, ",", &rest)) {
        char *equals = strchr(part, '=');
        if (equals == NULL) {
            result = error_set(error, ERROR_INVALID,
                               "--capacity: '%s' has no value; example: cpu=4,memory=8Gi,pods=110",
                               part);
            break;
        }
        *equals = '\0';
        result = set_amount(capacity, part, equals + 1, error);
    }
    mem_free(copy);
    return result;
}

int host_forbidden(const char *list, model_privileges_t *ret_forbidden, struct error *error)
{
    char *copy = mem_strdup(list != NULL ? list : "");
    char *rest = NULL;
    int result = 0;
    *ret_forbidden = 0;
    for (char *name = strtok_r(copy, ", ", &rest); name != NULL && result == 0;
         name = strtok_r(NULL, ", ", &rest)) {
        model_privileges_t found = model_privilege_find(name);
        *ret_forbidden |= found;
        if (found != 0)
            continue;
        struct buf names = BUF_INIT;
        model_privileges_list(&names);
        result =
            error_set(error, ERROR_INVALID, "--forbid: unknown value '%.64s'; valid values are %s",
                      name, buf_text(&names));
        buf_fini(&names);
    }
    mem_free(copy);
    return result;
}

uint64_t host_pods_memory_bytes(void)
{
    struct sysinfo info;
    if (sysinfo(&info) != 0)
        return 0;
    uint64_t total_bytes = (uint64_t)info.totalram * info.mem_unit;
    uint64_t reserve_bytes = total_bytes / RESERVE_SHARE;
    if (reserve_bytes < RESERVE_MEMORY_BYTES_MIN)
        reserve_bytes = RESERVE_MEMORY_BYTES_MIN;
    if (reserve_bytes > RESERVE_MEMORY_BYTES_MAX)
        reserve_bytes = RESERVE_MEMORY_BYTES_MAX;
    return total_bytes > 2 * reserve_bytes ? total_bytes - reserve_bytes : total_bytes / 2;
}

static uint64_t read_number(const char *path)
{
    unsigned long long number = 0;
    FILE *file = fopen(path, "re");
    if (file != NULL && fscanf(file, "%llu", &number) != 1)
        number = 0;
    if (file != NULL)
        (void)fclose(file);
    return number;
}

uint64_t host_pods_pids(void)
{
    uint64_t pids_max = read_number("/proc/sys/kernel/pid_max");
    uint64_t threads_max = read_number("/proc/sys/kernel/threads-max");
    uint64_t most = threads_max != 0 && threads_max < pids_max ? threads_max : pids_max;
    return most / 4 * 3;
}

int host_capacity(const struct agent *agent, struct wire_resources *ret_capacity,
                  struct error *error)
{
    struct wire_resources capacity = {.pods = PODS_DEFAULT,
                                      .memory_bytes = host_pods_memory_bytes()};
    struct statvfs disk;
    cpu_set_t cpus;
    long online = sysconf(_SC_NPROCESSORS_ONLN);
    if (sched_getaffinity(0, sizeof(cpus), &cpus) == 0)
        online = CPU_COUNT(&cpus);
    capacity.cpu_milli = (uint64_t)(online > 0 ? online : 1) * 1000;
    if (statvfs(agent->options->data_dir, &disk) == 0)
        capacity.ephemeral_bytes =
            (uint64_t)disk.f_blocks * disk.f_frsize / 100 * (100 - EVICTION_DISK_PERCENT);
    if (agent->options->capacity != NULL &&
        apply_option(agent->options->capacity, &capacity, error) < 0)
        return -1;
    devices_advertise(agent, &capacity);
    *ret_capacity = capacity;
    return 0;
}

/* ---- The advertised address */

/* Replaces a floating address with the host's own. The kernel chooses one as the source to reach
 * that same address, which may be a seed, and on an interface that has lost its own address.
 * Returns false if there is no replacement. */
static bool avoid_floating(struct address *address)
{
    if (!address_is_ipv4(address))
        return true;
    const uint32_t own = htonl(podnet_own_address(load_be32(address->ip + 12)));
    memcpy(address->ip + 12, &own, sizeof(own));
    return own != 0;
}

/* Gets the source address that the kernel would use to reach `peer`. Sends nothing. */
static bool address_towards(const struct address *peer, struct address *ret_address)
{
    union sockaddr_any sockaddr;
    socklen_t size_bytes = sizeof(sockaddr);
    int fd = sockaddr_socket(peer, SOCK_DGRAM, &sockaddr);
    if (fd < 0)
        return false;
    bool has_route = connect(fd, &sockaddr.sa, size_bytes) == 0 &&
                     getsockname(fd, &sockaddr.sa, &size_bytes) == 0;
    (void)close(fd);
    struct address from = sockaddr_to_address(&sockaddr.sa);
    if (!has_route || !avoid_floating(&from))
        return false;
    memcpy(ret_address->ip, from.ip, sizeof(ret_address->ip));
    return true;
}

/* Used to look up the default route. The address is reserved for documentation (RFC 5737). */
static const struct address default_route_probe = {.ip = {[10] = 0xff, 0xff, 192, 0, 2, 1},
                                                   .port = 9};

static bool first_of_host(struct address *ret_address)
{
    uv_interface_address_t *interfaces = NULL;
    int count = 0;
    bool found = false;
    if (uv_interface_addresses(&interfaces, &count) != 0)
        return false;
    for (int i = 0; i < count && !found; i++) {
        if (interfaces[i].is_internal || interfaces[i].address.address4.sin_family != AF_INET ||
            strncmp(interfaces[i].name, "shoal", 5) == 0)
            continue;
        memset(ret_address->ip, 0, 10);
        memset(ret_address->ip + 10, 0xff, 2);
        memcpy(ret_address->ip + 12, &interfaces[i].address.address4.sin_addr, 4);
        found = true;
    }
    uv_free_interface_addresses(interfaces, count);
    return found;
}

static bool is_wildcard(const struct address *address)
{
    static const uint8_t any6[16];
    static const uint8_t any4[16] = {[10] = 0xff, [11] = 0xff};
    return memcmp(address->ip, any6, 16) == 0 || memcmp(address->ip, any4, 16) == 0;
}

static bool is_loopback(const struct address *address)
{
    static const uint8_t loopback6[16] = {[15] = 1};
    return address_is_ipv4(address) ? address->ip[12] == IN_LOOPBACKNET
                                    : memcmp(address->ip, loopback6, 16) == 0;
}

/* Tests whether the host has the address by binding to it. */
static bool is_local(const struct address *address)
{
    union sockaddr_any at;
    struct address any_port = *address;
    any_port.port = 0;
    int fd = sockaddr_socket(&any_port, SOCK_DGRAM, &at);
    bool here = fd >= 0 && bind(fd, &at.sa, sizeof(at)) == 0;
    if (fd >= 0)
        (void)close(fd);
    return here;
}

/* Returns true if peers could use the address. Excludes the pod gateway, which the kernel may pick
 * for an interface that lost its address. */
static bool is_external(const struct agent *agent, const struct address *address)
{
    struct address gateway;
    podnet_gateway(agent->podnet, &gateway);
    return address_is_set(address) && !is_loopback(address) &&
           memcmp(address->ip, gateway.ip, sizeof(gateway.ip)) != 0;
}

struct search {
    const struct agent *agent;
    struct address found;
};

/* Stops at the first peer that has a route. */
static bool visit_member(void *context, const struct core_member *member)
{
    struct search *search = context;
    struct address peer = {.port = member->record->address.port};
    memcpy(peer.ip, member->record->address.ip, sizeof(peer.ip));
    return member->self || member->status == CORE_MEMBER_LEFT ||
           !address_towards(&peer, &search->found) || !is_external(search->agent, &search->found);
}

/* Infers from the routing table the address at which peers reach this node. */
static bool find_own_address(const struct agent *agent, struct address *ret_address)
{
    struct search search = {.agent = agent};
    core_each_member(agent->core, visit_member, &search);
    if (!is_external(agent, &search.found))
        (void)address_towards(&default_route_probe, &search.found);
    if (!is_external(agent, &search.found) &&
        !(is_loopback(&agent->advertise) && first_of_host(&search.found)))
        return false;
    *ret_address = search.found;
    ret_address->port = agent->advertise.port;
    return is_external(agent, ret_address);
}

bool host_address_changed(const struct agent *agent, struct address *ret_address)
{
    struct address bound = net_address(agent->net);
    if (agent->options->advertise != NULL || !is_wildcard(&bound) ||
        !find_own_address(agent, ret_address))
        return false;
    /* Keep the advertised address while the host still has it, unless a previously lost address has
     * come back. */
    bool kept = !is_loopback(&agent->advertise) && is_local(&agent->advertise) &&
                !address_equal(ret_address, &agent->lost_address);
    return !kept && !address_equal(ret_address, &agent->advertise);
}

int host_advertise(struct agent *agent, const struct address *bound, struct error *error)
{
    agent->advertise = *bound;
    if (agent->options->advertise != NULL)
        return address_parse(agent->options->advertise, bound->port, &agent->advertise, error) < 0
                   ? error_prefix(error, "--advertise")
                   : 0;
    if (!is_wildcard(bound))
        return 0;
    size_t seeds_count = 0;
    const struct address *seeds = seeds_list(agent, &seeds_count);
    for (size_t i = 0; i < seeds_count; i++)
        if (address_towards(&seeds[i], &agent->advertise))
            return 0;
    if (address_towards(&default_route_probe, &agent->advertise) ||
        first_of_host(&agent->advertise))
        return 0;
    return address_parse("127.0.0.1", bound->port, &agent->advertise, error);
}
