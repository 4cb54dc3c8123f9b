#include "tests/unit/node/network/netns.h"

#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netlink/netlink.h>

#include "base/text.h"
#include "src/node/network/nft_internal.h"

static int here(void)
{
    int fd = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    return fd;
}

void netns_enter(int netns)
{
    ck_assert_int_eq(setns(netns, CLONE_NEWNET), 0);
}

static void leave_for(int own_fd)
{
    netns_enter(own_fd);
    close(own_fd);
}

int netns_new(void)
{
    int own_fd = here();
    ck_assert_msg(unshare(CLONE_NEWNET) == 0, "needs root: %s", strerror(errno));
    int fd = here();
    leave_for(own_fd);
    return fd;
}

struct podnet *netns_network(const char *cidr)
{
    struct podnet_config config = {.name = NULL, .agents_port = NETNS_AGENTS_PORT};
    struct podnet *podnet;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(podnet_parse_cidr(NETNS_SERVICE_CIDR, &config.virtual_network,
                                       &config.virtual_bits, &error),
                     0);
    ck_assert_int_eq(podnet_parse_cidr(cidr, &config.subnet, &config.prefix_bits, &error), 0);
    ck_assert_msg(podnet_open(&config, &podnet, &error) == 0, "%s", error.message);
    return podnet;
}

/* Uses netlink, because the test VM lacks the nft program. */
void netns_unguard(void)
{
    static const char *const chains[] = {"guard-input", "guard-forward"};
    struct nl_sock *socket = nl_socket_alloc();
    struct error error = ERROR_INIT;
    struct nft nft;
    ck_assert_int_eq(nl_connect(socket, NETLINK_NETFILTER), 0);
    nft_init(&nft, PODNET_NAME_DEFAULT);
    for (size_t i = 0; i < 2; i++) {
        nft_begin(&nft, NFT_MSG_DELRULE, 0);
        nft_put_text(nft.message, NFTA_RULE_TABLE, nft.table);
        nft_put_text(nft.message, NFTA_RULE_CHAIN, chains[i]);
        nft_end(&nft);
    }
    ck_assert_msg(nft_commit(&nft, socket, &error) == 0, "%s", error.message);
    nft_fini(&nft);
    nl_socket_free(socket);
}

void netns_attach(struct podnet *podnet, int netns, unsigned number,
                  const struct podnet_port *ports, size_t ports_count, struct address *ret_address)
{
    char id[33];
    struct address any = {.port = 0};
    struct error error = ERROR_INIT;
    TEXT_FORMAT(id, "%032x", number);
    const struct podnet_pod pod = {.id = id, .ports = ports, .ports_count = ports_count};
    ck_assert_msg(podnet_attach(podnet, netns, &pod, &any, ret_address, &error) == 0, "%s",
                  error.message);
}

static struct sockaddr_in socket_address(const struct address *address, uint16_t port)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
    memcpy(&to.sin_addr, address->ip + 12, 4);
    return to;
}

#define RESPONSE_MS_MAX 5000

/* Sets socket timeouts, so that a test fails instead of hanging. */
static void limit_waiting(int fd, unsigned limit_ms)
{
    const struct timeval limit = {.tv_sec = limit_ms / 1000, .tv_usec = limit_ms % 1000 * 1000};
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
}

int netns_listen(int netns, const struct address *address, int type, uint16_t port)
{
    int own_fd = here();
    struct sockaddr_in at = socket_address(address, port);
    netns_enter(netns);
    int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0);
    /* A connection of the previous listener holds the port until its last ACK arrives. */
    const int reuse = type == SOCK_STREAM;
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof(reuse)), 0);
    ck_assert_msg(bind(fd, (struct sockaddr *)&at, sizeof(at)) == 0, "%s", strerror(errno));
    ck_assert(type != SOCK_STREAM || listen(fd, 4) == 0);
    limit_waiting(fd, RESPONSE_MS_MAX);
    leave_for(own_fd);
    return fd;
}

int netns_client(int netns, const struct address *address, uint16_t port)
{
    int own_fd = here();
    struct sockaddr_in to = socket_address(address, port);
    netns_enter(netns);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&to, sizeof(to)), 0);
    leave_for(own_fd);
    return fd;
}

int netns_stream(int netns, const struct address *address, uint16_t port)
{
    int own_fd = here();
    struct sockaddr_in to = socket_address(address, port);
    netns_enter(netns);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    limit_waiting(fd, RESPONSE_MS_MAX);
    ck_assert_msg(connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0, "%s", strerror(errno));
    leave_for(own_fd);
    return fd;
}

void netns_accept(int listener, struct address *ret_peer)
{
    struct sockaddr_in from;
    socklen_t from_bytes = sizeof(from);
    int fd = accept(listener, (struct sockaddr *)&from, &from_bytes);
    ck_assert_int_ge(fd, 0);
    close(fd);
    *ret_peer = (struct address){.ip = {[10] = 0xff, [11] = 0xff}, .port = ntohs(from.sin_port)};
    memcpy(ret_peer->ip + 12, &from.sin_addr, 4);
}

static int connect_within(int netns, const struct address *address, uint16_t port,
                          unsigned limit_ms)
{
    int own_fd = here();
    struct sockaddr_in to = socket_address(address, port);
    if (netns >= 0)
        netns_enter(netns);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    limit_waiting(fd, limit_ms);
    int result = connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0 ? 0 : errno;
    close(fd);
    leave_for(own_fd);
    return result;
}

int netns_connect(int netns, const struct address *address, uint16_t port)
{
    return connect_within(netns, address, port, RESPONSE_MS_MAX);
}

bool netns_is_unreachable(int netns, const struct address *address, uint16_t port)
{
    int result = connect_within(netns, address, port, 500);
    return result != 0 && result != ECONNREFUSED;
}
