#include "src/agent/network/net_probes.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "dns/message.h"
#include "os/file.h"
#include "pool/pool.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/network/peer_paths.h"
#include "src/agent/network/services.h"

/* Time limit for a batch. It bounds the wait of a client that checks all nodes. */
#define RESPONSE_MS_MAX 1000
/* Datagrams are repeated this often. One may be lost, or the DNS server may still be starting. */
#define REPEAT_MS 100

struct probe_run {
    struct net_probes probes;
    int netns_fds[PATH_KINDS];
    void (*done)(void *user, const struct net_probes *results);
    void *user;
};

/* ---- Listing probes */

struct net_probe *net_probes_add(struct net_probes *probes, const struct net_probe *probe)
{
    MEM_GROW(probes->items, probes->count, probes->capacity);
    probes->items[probes->count] = *probe;
    return &probes->items[probes->count++];
}

void net_probes_add_local(const struct agent *agent, struct net_probes *probes)
{
    const struct subnet *subnet = &agent->network->pod_subnet;
    const uint32_t network = load_be32(subnet->network.ip + 12);
    struct net_probe probe = {.method = NET_PROBE_ECHO,
                              .is_from_pod = true,
                              .kind = PATH_DIRECT,
                              .ip = path_probe_ip(network, subnet->prefix_bits, PATH_TUNNEL),
                              .port = PATH_PROBE_PORT,
                              .size_bytes = PATH_PROBE_BYTES_MAX,
                              .what = "pods",
                              .hint = "between pods of this node",
                              .traffic = FIREWALL_FORWARDED};
    TEXT_COPY(probe.to, agent->name);
    (void)net_probes_add(probes, &probe);

    probe = (struct net_probe){.method = NET_PROBE_RESOLVE,
                               .ip = network + 1,
                               .port = DNS_PORT,
                               .what = "dns",
                               .hint = "the DNS server (shoal edge) does not respond"};
    TEXT_COPY(probe.to, agent->name);
    (void)net_probes_add(probes, &probe);

    probe.is_from_pod = true;
    probe.hint = "from a pod";
    probe.traffic = FIREWALL_TO_NODE;
    (void)net_probes_add(probes, &probe);

    probe.ip = services_dns_ip(agent);
    probe.what = "service";
    TEXT_FORMAT(probe.to, "kube-system/kube-dns");
    if (probe.ip != 0)
        (void)net_probes_add(probes, &probe);
}

/* ---- One probe, in the worker */

/* Returns the socket, or -1 with errno set. */
static int connect_probe(const struct probe_run *run, const struct net_probe *probe)
{
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(probe->port), .sin_addr.s_addr = htonl(probe->ip)};
    const int type = probe->method == NET_PROBE_CONNECT ? SOCK_STREAM : SOCK_DGRAM;
    if (probe->is_from_pod && run->netns_fds[probe->kind] < 0) {
        errno = ENODEV;
        return -1;
    }
    const int fd = probe->is_from_pod ? podnet_socket_in(run->netns_fds[probe->kind], type)
                                      : socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&at, sizeof(at)) == 0 ||
        errno == EINPROGRESS)
        return fd;
    fd_close(fd);
    return -1;
}

/* Returns a query for the address of the name (RFC 1035 4.1). */
static struct bytes encode_probe_query(uint8_t storage[static PATH_PROBE_BYTES_MAX])
{
    static const uint8_t header[DNS_HEADER_BYTES] = {[1] = 1, [2] = 1, [5] = 1};
    static const uint8_t question[] = {0, DNS_TYPE_A, 0, DNS_CLASS_IN};
    struct dns_name name;
    ASSERT(dns_name_parse(NET_PROBE_NAME, &name));
    memcpy(storage, header, sizeof(header));
    memcpy(storage + sizeof(header), name.data, name.size_bytes);
    memcpy(storage + sizeof(header) + name.size_bytes, question, sizeof(question));
    return (struct bytes){storage, sizeof(header) + name.size_bytes + sizeof(question)};
}

static void send_probe_datagram(struct net_probe *probe, int fd)
{
    uint8_t storage[PATH_PROBE_BYTES_MAX];
    const struct bytes payload =
        probe->method == NET_PROBE_RESOLVE
            ? encode_probe_query(storage)
            : path_probe_encode(&(struct path_probe){.size_bytes = probe->size_bytes}, storage);
    if (send(fd, payload.data, payload.size_bytes, 0) < 0)
        probe->errnum = errno;
}

/* Returns 0 or an errno value. */
static int read_probe_result(const struct net_probe *probe, int fd)
{
    uint8_t response[DNS_DATAGRAM_BYTES_MAX];
    struct dns_reader reader;
    int errnum = 0;
    if (probe->method == NET_PROBE_CONNECT)
        return getsockopt(fd, SOL_SOCKET, SO_ERROR, &errnum, &(socklen_t){sizeof(errnum)}) < 0
                   ? errno
                   : errnum;
    const ssize_t size_bytes = recv(fd, response, sizeof(response), 0);
    if (size_bytes < 0)
        return errno;
    return probe->method == NET_PROBE_ECHO ||
                   (dns_reader_init(&reader, (struct bytes){response, (size_t)size_bytes}) &&
                    reader.code == DNS_CODE_OK && reader.answers_count > 0)
               ? 0
               : EBADMSG;
}

/* ---- The batch, in the worker */

/* Collects results until `until_boot_ms`, and closes the sockets of the probes that are finished.
 * Returns true if all are. */
static bool await_probes(struct net_probes *probes, struct pollfd *waits, boot_ms_t began_boot_ms,
                         boot_ms_t until_boot_ms)
{
    for (;;) {
        const boot_ms_t now_boot_ms = agent_now().boot_ms;
        bool is_finished = true;
        for (size_t i = 0; i < probes->count; i++) {
            struct net_probe *probe = &probes->items[i];
            if (waits[i].fd >= 0 && waits[i].revents != 0) {
                probe->errnum = read_probe_result(probe, waits[i].fd);
                probe->took_ms = (uint32_t)(now_boot_ms - began_boot_ms);
                if (probe->errnum == 0 || probe->method == NET_PROBE_CONNECT) {
                    fd_close(waits[i].fd);
                    waits[i].fd = -1;
                }
            }
            waits[i].revents = 0;
            is_finished = is_finished && waits[i].fd < 0;
        }
        if (is_finished || now_boot_ms >= until_boot_ms)
            return is_finished;
        (void)poll(waits, probes->count, (int)(until_boot_ms - now_boot_ms));
    }
}

static void run_probes(void *context)
{
    struct probe_run *run = context;
    struct net_probes *probes = &run->probes;
    MEM_AUTO struct pollfd *waits = MEM_NEW_ARRAY(struct pollfd, probes->count + 1);
    bool is_finished = false;
    for (size_t i = 0; i < probes->count; i++) {
        struct net_probe *probe = &probes->items[i];
        waits[i].events = probe->method == NET_PROBE_CONNECT ? POLLOUT : POLLIN;
        waits[i].fd = connect_probe(run, probe);
        probe->errnum = waits[i].fd < 0 ? errno : ETIMEDOUT;
    }
    const boot_ms_t began_boot_ms = agent_now().boot_ms;
    for (uint32_t at_ms = 0; at_ms < RESPONSE_MS_MAX && !is_finished; at_ms += REPEAT_MS) {
        for (size_t i = 0; i < probes->count; i++)
            if (waits[i].fd >= 0 && probes->items[i].method != NET_PROBE_CONNECT)
                send_probe_datagram(&probes->items[i], waits[i].fd);
        is_finished = await_probes(probes, waits, began_boot_ms, agent_now().boot_ms + REPEAT_MS);
    }
    for (size_t i = 0; i < probes->count; i++) {
        fd_close(waits[i].fd);
        probes->needs_firewalls |= probes->items[i].errnum != 0;
    }
    if (probes->needs_firewalls)
        firewall_survey_read(&probes->firewalls);
}

static void on_probes_run(void *context)
{
    struct probe_run *run = context;
    run->done(run->user, &run->probes);
    mem_free(run->probes.items);
    mem_free(run);
}

void net_probes_run(struct agent *agent, const struct net_probes *probes,
                    void (*done)(void *user, const struct net_probes *results), void *user)
{
    struct probe_run *run = MEM_NEW(struct probe_run);
    *run = (struct probe_run){.probes = *probes, .done = done, .user = user};
    for (enum path_kind kind = 0; kind < PATH_KINDS; kind++)
        run->netns_fds[kind] = peer_paths_netns(agent, kind);
    pool_submit(agent->loop, POOL_NET_PROBES, run_probes, on_probes_run, run);
}
