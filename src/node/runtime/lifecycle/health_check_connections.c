/* A raw socket in the pod's network namespace gets a copy of each TCP segment that arrives there.
 * The kernel's filter keeps the start of those that have data and come from outside the pod. The
 * pod's own traffic does not depend on the socket: when it is full, only copies are lost. */
#include "src/node/runtime/lifecycle/health_check_connections.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/filter.h>
#include <linux/sock_diag.h>

#include "base/array.h"
#include "base/memory.h"
#include "http1/health_check_requests.h"
#include "os/file.h"
#include "src/node/runtime/common/netns.h"

/* Enough for the headers of IP and TCP, and the whole request of a scraper. */
#define COPY_BYTES 1024
/* The kernel doubles it, and charges about 1 KiB for a small segment. */
#define QUEUE_BYTES 106496
/* More than the queue holds. It limits the time on the event loop during a flood. */
#define SEGMENTS_PER_READ_MAX 512
/* The oldest is forgotten, and then counts as an ordinary connection until its next request. */
#define MONITORS_MAX 256

struct request_tap {
    int fd;
    struct tap_client monitors[MONITORS_MAX]; /* A ring. Unused entries have port 0. */
    size_t next;
};

static struct sock_filter filter[] = {
    /* Never written; `struct sock_fprog` lacks `const`. */
    /* Connections within the pod have the same address at both ends. */
    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct iphdr, saddr)),
    BPF_STMT(BPF_MISC | BPF_TAX, 0),
    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct iphdr, daddr)),
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_X, 0, 0, 1),
    BPF_STMT(BPF_RET | BPF_K, 0),
    /* Add the lengths of both headers. The 13th byte of TCP's has its length in words. */
    BPF_STMT(BPF_LDX | BPF_B | BPF_MSH, 0),
    BPF_STMT(BPF_LD | BPF_B | BPF_IND, 12),
    BPF_STMT(BPF_ALU | BPF_RSH | BPF_K, 4),
    BPF_STMT(BPF_ALU | BPF_MUL | BPF_K, 4),
    BPF_STMT(BPF_ALU | BPF_ADD | BPF_X, 0),
    BPF_STMT(BPF_MISC | BPF_TAX, 0),
    /* A load past the end drops the segment, so only those with data pass. */
    BPF_STMT(BPF_LD | BPF_B | BPF_IND, 0),
    BPF_STMT(BPF_RET | BPF_K, COPY_BYTES),
};

struct request_tap *request_tap_new(pid_t pause_pid, const char *pod_id, struct error *error)
{
    const struct sock_fprog program = {ARRAY_LENGTH(filter), filter};
    fd_auto_t netns_fd = netns_open(pause_pid, pod_id, error);
    const int fd =
        netns_fd >= 0 ? netns_socket(netns_fd, AF_INET, SOCK_RAW, IPPROTO_TCP, error) : -1;
    if (fd < 0)
        return NULL;
    if (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) < 0 ||
        setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){QUEUE_BYTES}, sizeof(int)) < 0) {
        error_set_errno(error, errno, "cannot configure a raw socket");
        close(fd);
        return NULL;
    }
    struct request_tap *tap = MEM_NEW(struct request_tap);
    tap->fd = fd;
    return tap;
}

void request_tap_free(struct request_tap *tap)
{
    if (tap != NULL)
        close(tap->fd);
    mem_free(tap);
}

/* Returns MONITORS_MAX if the client is not a monitor. */
static size_t find_monitor(const struct request_tap *tap, struct tap_client client)
{
    size_t at = 0;
    while (at < MONITORS_MAX &&
           (tap->monitors[at].port != client.port || tap->monitors[at].ip != client.ip))
        at++;
    return at;
}

bool request_tap_is_monitor(const struct request_tap *tap, struct tap_client client)
{
    return client.port != 0 && find_monitor(tap, client) < MONITORS_MAX;
}

/* Returns true if the data uses the server. A proxy sends both kinds on one connection. */
static bool note_data(struct request_tap *tap, struct tap_client client, struct bytes data)
{
    const size_t at = find_monitor(tap, client);
    if (at < MONITORS_MAX)
        tap->monitors[at] = (struct tap_client){.port = 0};
    if (http1_purpose_of(data) == HTTP1_PURPOSE_USE)
        return true;
    tap->monitors[tap->next++ % MONITORS_MAX] = client;
    return false;
}

/* Segments that arrived before the filter was attached may have no data, or no valid header. */
static bool split_segment(struct bytes packet, struct tap_client *ret_client, uint16_t *ret_port,
                          struct bytes *ret_data)
{
    struct iphdr ip;
    struct tcphdr tcp;
    if (packet.size_bytes < sizeof(ip))
        return false;
    memcpy(&ip, packet.data, sizeof(ip));
    const size_t tcp_at = (size_t)ip.ihl * 4;
    if (packet.size_bytes < tcp_at + sizeof(tcp))
        return false;
    memcpy(&tcp, packet.data + tcp_at, sizeof(tcp));
    const size_t data_at = tcp_at + (size_t)tcp.doff * 4;
    if (packet.size_bytes <= data_at)
        return false;
    *ret_client = (struct tap_client){ip.saddr, tcp.source};
    *ret_port = ntohs(tcp.dest);
    *ret_data = (struct bytes){packet.data + data_at, packet.size_bytes - data_at};
    return true;
}

/* The queue only grows between two reads, so one that is half empty has lost nothing. */
static bool may_have_overflowed(const struct request_tap *tap)
{
    uint32_t memory[SK_MEMINFO_VARS];
    socklen_t size_bytes = sizeof(memory);
    return getsockopt(tap->fd, SOL_SOCKET, SO_MEMINFO, memory, &size_bytes) < 0 ||
           memory[SK_MEMINFO_RMEM_ALLOC] >= memory[SK_MEMINFO_RCVBUF] / 2;
}

bool request_tap_read(struct request_tap *tap, tap_port_filter *is_served, const void *context)
{
    const bool is_incomplete = may_have_overflowed(tap);
    bool is_used = is_incomplete;
    for (size_t i = 0; i < SEGMENTS_PER_READ_MAX; i++) {
        uint8_t packet[COPY_BYTES];
        struct tap_client client;
        struct bytes data;
        uint16_t port;
        const ssize_t size_bytes = recv(tap->fd, packet, sizeof(packet), 0);
        if (size_bytes < 0)
            break;
        if (split_segment((struct bytes){packet, (size_t)size_bytes}, &client, &port, &data) &&
            is_served(context, port))
            is_used |= note_data(tap, client, data);
    }
    /* A lost segment may have been a real request on a monitor, which a stop has to wait for. */
    if (is_incomplete)
        memset(tap->monitors, 0, sizeof(tap->monitors));
    return is_used;
}
