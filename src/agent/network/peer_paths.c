#include "src/agent/network/peer_paths.h"

#include <errno.h>
#include <sodium.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/integer.h"
#include "base/memory.h"
#include "os/file.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/network/network_watch.h"

/* Requests get a new source port this often. A stateful firewall would otherwise keep accepting
 * them after its rules have changed. */
#define CLIENT_MS_MAX 4000

struct probe_socket {
    uv_udp_t udp;
    struct peer_paths *paths;
    boot_ms_t opened_boot_ms;
};

/* `list` and the peers of `finder` have the same order. */
struct peer_paths {
    struct agent *agent;
    struct path_finder *finder;
    struct podnet_paths *list;
    size_t count;
    int netns_fds[PATH_KINDS];
    struct probe_socket *servers[PATH_KINDS], *clients[PATH_KINDS]; /* Each may be NULL. */
    uv_timer_t timer;
    char datagram[PATH_PROBE_BYTES_MAX];
};

static void on_finder_due(uv_timer_t *timer)
{
    struct peer_paths *paths = timer->data;
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    bool has_changed = false;
    const boot_ms_t next_boot_ms = path_finder_advance(paths->finder, now_boot_ms, &has_changed);
    if (next_boot_ms != BOOT_MS_NEVER)
        uv_timer_start(timer, on_finder_due, next_boot_ms - now_boot_ms, 0);
    if (has_changed)
        network_paths_changed(paths->agent);
}

static void advance_finder_soon(struct peer_paths *paths)
{
    uv_timer_start(&paths->timer, on_finder_due, 0, 0);
}

/* ---- Sockets */

static void send_path_probe(struct probe_socket *socket, const struct sockaddr *to,
                            const struct path_probe *probe)
{
    uint8_t storage[PATH_PROBE_BYTES_MAX];
    const size_t size_bytes = path_probe_encode(probe, storage).size_bytes;
    const uv_buf_t buffer = uv_buf_init((char *)storage, (unsigned)size_bytes);
    (void)uv_udp_try_send(&socket->udp, &buffer, 1, to); /* A failure counts as packet loss. */
}

static void on_probe_buffer(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    struct peer_paths *paths = ((struct probe_socket *)handle->data)->paths;
    *ret_buffer = uv_buf_init(paths->datagram, sizeof(paths->datagram));
}

static void on_path_probe(uv_udp_t *udp, ssize_t size_bytes, const uv_buf_t *buffer,
                          const struct sockaddr *from, unsigned flags)
{
    struct probe_socket *socket = udp->data;
    struct peer_paths *paths = socket->paths;
    struct path_probe probe;
    if (size_bytes <= 0 ||
        !path_probe_decode((struct bytes){(uint8_t *)buffer->base, (size_t)size_bytes}, &probe))
        return;
    if (probe.is_response) {
        path_finder_receive(paths->finder, &probe, agent_now().boot_ms);
    } else {
        const uint32_t ip =
            ntohl(((const struct sockaddr_in *)(const void *)from)->sin_addr.s_addr);
        const struct path_probe response = path_finder_respond(paths->finder, ip, &probe);
        send_path_probe(socket, from, &response);
    }
    advance_finder_soon(paths);
}

static void close_probe_socket(struct probe_socket **socket)
{
    if (*socket != NULL)
        uv_close((uv_handle_t *)&(*socket)->udp, loop_free_data);
    *socket = NULL;
}

/* Returns NULL and sets errno on failure. Port 0 picks a free one. */
static struct probe_socket *open_probe_socket(struct peer_paths *paths, enum path_kind kind,
                                              uint16_t port)
{
    const struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port)};
    const int fd = podnet_socket_in(paths->netns_fds[kind], SOCK_DGRAM);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&at, sizeof(at)) < 0) {
        fd_close(fd);
        return NULL;
    }
    struct probe_socket *socket = MEM_NEW(struct probe_socket);
    *socket = (struct probe_socket){.paths = paths, .opened_boot_ms = agent_now().boot_ms};
    ASSERT(uv_udp_init(paths->agent->loop, &socket->udp) == 0 &&
           uv_udp_open(&socket->udp, fd) == 0 &&
           uv_udp_recv_start(&socket->udp, on_probe_buffer, on_path_probe) == 0);
    socket->udp.data = socket;
    return socket;
}

static void send_finder_request(void *user, enum path_kind kind, uint32_t ip,
                                const struct path_probe *request)
{
    struct peer_paths *paths = user;
    struct probe_socket **client = &paths->clients[kind];
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(PATH_PROBE_PORT), .sin_addr.s_addr = htonl(ip)};
    if (*client == NULL || agent_now().boot_ms - (*client)->opened_boot_ms >= CLIENT_MS_MAX) {
        struct probe_socket *fresh = open_probe_socket(paths, kind, 0);
        if (fresh != NULL) { /* Otherwise the agent is out of descriptors. */
            close_probe_socket(client);
            *client = fresh;
        }
    }
    send_path_probe(*client != NULL ? *client : paths->servers[kind], (const struct sockaddr *)&to,
                    request);
}

/* ---- Peers */

static int compare_paths_to_network(const void *key, const void *element)
{
    const uint32_t x = *(const uint32_t *)key;
    const uint32_t y = ((const struct podnet_paths *)element)->peer.network;
    return x < y ? -1 : x > y;
}

static struct podnet_paths *paths_of_member(const struct peer_paths *paths,
                                            const struct core_member *member)
{
    struct subnet subnet;
    if (paths == NULL || paths->count == 0 || member->self || member->banned ||
        !subnet_decode(member->record->pod_subnet, &subnet))
        return NULL;
    const uint32_t network = load_be32(subnet.network.ip + 12);
    struct podnet_paths *found = bsearch(&network, paths->list, paths->count,
                                         sizeof(paths->list[0]), compare_paths_to_network);
    return found != NULL && found->peer.node == load_be32(member->record->address.ip + 12) ? found
                                                                                           : NULL;
}

void peer_paths_update(struct agent *agent, struct podnet_paths *list, size_t count)
{
    struct peer_paths *paths = agent->network->paths;
    MEM_AUTO struct path_peer *peers = MEM_NEW_ARRAY(struct path_peer, count + 1);
    mem_free(paths->list);
    paths->list = list;
    paths->count = count;
    CORE_MEMBERS_FOREACH (member, agent->core) {
        struct podnet_paths *found = paths_of_member(paths, member);
        if (found != NULL && member->status == CORE_MEMBER_ALIVE)
            found->peer.generation = member->record->generation;
    }
    for (size_t i = 0; i < count; i++)
        peers[i] = list[i].peer;
    path_finder_set_peers(paths->finder, peers, count);
    advance_finder_soon(paths);
}

struct path_peer *peer_paths_choices(const struct agent *agent, size_t *ret_count)
{
    const struct peer_paths *paths = agent->network->paths;
    *ret_count = paths != NULL ? paths->count : 0;
    struct path_peer *peers = MEM_NEW_ARRAY(struct path_peer, *ret_count + 1);
    for (size_t i = 0; i < *ret_count; i++)
        peers[i] = *path_finder_peer(paths->finder, i);
    return peers;
}

bool peer_paths_find(const struct agent *agent, const struct core_member *member,
                     struct podnet_paths *ret_paths)
{
    const struct peer_paths *paths = agent->network->paths;
    const struct podnet_paths *found = paths_of_member(paths, member);
    if (found == NULL)
        return false;
    *ret_paths = *found;
    ret_paths->peer = *path_finder_peer(paths->finder, (size_t)(found - paths->list));
    return true;
}

int peer_paths_netns(const struct agent *agent, enum path_kind kind)
{
    const struct peer_paths *paths = agent->network->paths;
    return paths != NULL ? paths->netns_fds[kind] : -1;
}

/* ---- Lifecycle */

int peer_paths_open(struct agent *agent, const int netns_fds[static PATH_KINDS],
                    struct error *error)
{
    uint64_t seed = 0;
    ASSERT(agent->network->paths == NULL);
    struct peer_paths *paths = MEM_NEW(struct peer_paths);
    paths->agent = agent;
    for (enum path_kind kind = 0; kind < PATH_KINDS; kind++) {
        paths->netns_fds[kind] = netns_fds[kind];
        paths->servers[kind] = open_probe_socket(paths, kind, PATH_PROBE_PORT);
        if (paths->servers[kind] == NULL) {
            error_set_errno(error, errno, "cannot open the socket of a probe endpoint");
            close_probe_socket(&paths->servers[0]);
            mem_free(paths);
            return -1;
        }
    }
    randombytes_buf(&seed, sizeof(seed));
    paths->finder = path_finder_new(&(struct path_finder_host){paths, send_finder_request},
                                    load_be32(agent->network->pod_subnet.network.ip + 12), seed);
    loop_timer_init(agent, &paths->timer, paths);
    agent->network->paths = paths;
    return 0;
}

void peer_paths_close(struct agent *agent)
{
    struct peer_paths *paths = agent->network->paths;
    if (paths == NULL)
        return;
    for (size_t i = 0; i < PATH_KINDS; i++) {
        close_probe_socket(&paths->servers[i]);
        close_probe_socket(&paths->clients[i]);
    }
    uv_close((uv_handle_t *)&paths->timer, NULL);
}

void peer_paths_free(struct agent *agent)
{
    struct peer_paths *paths = agent->network->paths;
    if (paths == NULL)
        return;
    path_finder_free(paths->finder);
    mem_free(paths->list);
    mem_free(paths);
}
