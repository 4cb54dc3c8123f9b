/* Tests Service addresses and ports that forward to several pods. The node has two server pods and
 * one client pod, and is linked to an external namespace, `world`. */
#include <check.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <netinet/in.h>

#include "base/array.h"
#include "base/memory.h"
#include "network/dns_port.h"
#include "network/floating_addresses.h"
#include "network/holding.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"
#include "tests/unit/node/network/netns.h"

#define VIRTUAL_IP 0x0a600001u /* 10.96.0.1 */
#define PODS_COUNT 2

struct fixture {
    int world, node, client;
    int pods[PODS_COUNT], listeners[PODS_COUNT];
    struct podnet *world_network, *network;
    struct address node_address, client_address, virtual_address;
    struct podnet_backend backends[PODS_COUNT];
};

static uint32_t number_of(const struct address *address)
{
    const uint8_t *ip = address->ip + 12;
    return (uint32_t)ip[0] << 24 | (uint32_t)ip[1] << 16 | (uint32_t)ip[2] << 8 | ip[3];
}

static struct address address_of(uint32_t ip)
{
    return (struct address){.ip = {[10] = 0xff,
                                   0xff,
                                   (uint8_t)(ip >> 24),
                                   (uint8_t)(ip >> 16),
                                   (uint8_t)(ip >> 8),
                                   (uint8_t)ip}};
}

static void set_up(struct fixture *fixture, int type)
{
    struct error error = ERROR_INIT;
    struct address pod;
    fixture->world = netns_new();
    fixture->node = netns_new();
    fixture->client = netns_new();
    fixture->virtual_address = address_of(VIRTUAL_IP);
    netns_enter(fixture->world);
    fixture->world_network = netns_network("10.77.1.0/24");
    netns_attach(fixture->world_network, fixture->node, 1, NULL, 0, &fixture->node_address);
    netns_enter(fixture->node);
    fixture->network = netns_network("10.77.2.0/24");
    ck_assert_msg(podnet_sync(fixture->network, &error) == 0, "%s", error.message);
    ck_assert_msg(podnet_sync_frontends(fixture->network, &error) == 0, "%s", error.message);
    netns_attach(fixture->network, fixture->client, 2, NULL, 0, &fixture->client_address);
    for (unsigned i = 0; i < PODS_COUNT; i++) {
        fixture->pods[i] = netns_new();
        netns_attach(fixture->network, fixture->pods[i], 3 + i, NULL, 0, &pod);
        fixture->listeners[i] = netns_listen(fixture->pods[i], &pod, type, 80);
        fixture->backends[i] = (struct podnet_backend){.ip = number_of(&pod), .port = 80};
    }
}

static void tear_down(struct fixture *fixture)
{
    podnet_close(fixture->network);
    podnet_close(fixture->world_network);
}

/* Makes `world` a machine on the LAN whose address is in the Service range. */
static void give_address_to_world(const struct fixture *fixture)
{
    netns_enter(fixture->world);
    ck_assert_int_eq(system("ip link set lo up && ip address add 10.96.0.1/32 dev lo"), 0);
    netns_enter(fixture->node);
}

static struct podnet_owner owner_of(uint8_t number, struct podnet_frontend *frontend)
{
    return (struct podnet_owner){
        .id = {number}, .frontends = frontend, .frontends_count = frontend != NULL ? 1 : 0};
}

static void set(struct fixture *fixture, uint8_t number, struct podnet_frontend *frontend)
{
    struct error error = ERROR_INIT;
    const struct podnet_owner owner = owner_of(number, frontend);
    ck_assert_msg(podnet_set_frontends(fixture->network, &owner, 1, &error) == 0, "%s",
                  error.message);
}

static struct podnet_frontend virtual_port(struct fixture *fixture, size_t backends_count)
{
    return (struct podnet_frontend){.ip = VIRTUAL_IP,
                                    .protocol = IPPROTO_TCP,
                                    .port = 8000,
                                    .backends = fixture->backends,
                                    .backends_count = backends_count};
}

/* Connects `count` times and returns how many connections pod 0 received. */
static int share_of_first(struct fixture *fixture, int from, const struct address *address,
                          uint16_t port, int count)
{
    int first = 0;
    struct address ignored;
    for (int i = 0; i < count; i++) {
        struct pollfd waits[PODS_COUNT] = {{.fd = fixture->listeners[0], .events = POLLIN},
                                           {.fd = fixture->listeners[1], .events = POLLIN}};
        ck_assert_int_eq(netns_connect(from, address, port), 0);
        ck_assert_int_eq(poll(waits, PODS_COUNT, 5000), 1);
        size_t chosen = (waits[0].revents & POLLIN) != 0 ? 0 : 1;
        netns_accept(fixture->listeners[chosen], &ignored);
        first += chosen == 0;
    }
    return first;
}

START_TEST(connections_are_spread_over_backends)
{
    struct fixture fixture;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = virtual_port(&fixture, PODS_COUNT);
    set(&fixture, 1, &frontend);
    const int namespaces[] = {fixture.client, fixture.node, fixture.pods[0]};
    for (size_t i = 0; i < 3; i++) {
        /* By chance, one of two backends gets fewer than 5 of 40 once in ten million runs. */
        int first = share_of_first(&fixture, namespaces[i], &fixture.virtual_address, 8000, 40);
        ck_assert_msg(first >= 5 && first <= 35, "pod 0 got %d of 40", first);
    }
    frontend = virtual_port(&fixture, 1);
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(share_of_first(&fixture, fixture.client, &fixture.virtual_address, 8000, 10),
                     10);
    tear_down(&fixture);
}
END_TEST

START_TEST(a_frontend_keeps_its_buckets_until_many_backends_are_gone)
{
    static const uint32_t counts[][2] = {{4, 16}, {5, 128}, {4, 128}, {3, 128},
                                         {2, 16}, {1, 1},   {0, 0}};
    struct fixture fixture;
    struct podnet_backend backends[5];
    set_up(&fixture, SOCK_STREAM);
    for (size_t i = 0; i < ARRAY_LENGTH(backends); i++)
        backends[i] =
            (struct podnet_backend){.ip = fixture.backends[0].ip, .port = (uint16_t)(80 + i)};
    for (size_t i = 0; i < ARRAY_LENGTH(counts); i++) {
        struct podnet_frontend frontend = virtual_port(&fixture, counts[i][0]);
        frontend.backends = backends;
        set(&fixture, 1, &frontend);
        ck_assert_uint_eq(fixture.network->frontends[0].buckets_count, counts[i][1]);
        for (uint32_t j = 0; j < counts[i][1]; j++)
            ck_assert_uint_lt(fixture.network->frontends[0].buckets[j].port, 80 + counts[i][0]);
    }
    tear_down(&fixture);
}
END_TEST

/* The first and the last owner also swap their ports, which must happen in one transaction. */
START_TEST(many_owners_change_their_backends_at_once)
{
    enum { COUNT = 40 };
    struct fixture fixture;
    struct podnet_frontend frontends[COUNT];
    struct podnet_owner owners[COUNT];
    set_up(&fixture, SOCK_STREAM);
    for (size_t i = 0; i < COUNT; i++) {
        frontends[i] = virtual_port(&fixture, 1);
        frontends[i].port = (uint16_t)(8000 + i);
        owners[i] = owner_of((uint8_t)i, &frontends[i]);
    }
    ck_assert_int_eq(podnet_set_frontends(fixture.network, owners, COUNT, &ERROR_INIT), 0);
    for (size_t i = 1; i < COUNT - 1; i++)
        frontends[i].backends++;
    owners[0].frontends = &frontends[COUNT - 1];
    owners[COUNT - 1].frontends = &frontends[0];
    ck_assert_int_eq(podnet_set_frontends(fixture.network, owners, COUNT, &ERROR_INIT), 0);
    for (size_t i = 0; i < COUNT; i++)
        ck_assert_int_eq(share_of_first(&fixture, fixture.client, &fixture.virtual_address,
                                        frontends[i].port, 1),
                         i == 0 || i == COUNT - 1);
    tear_down(&fixture);
}
END_TEST

START_TEST(session_affinity)
{
    struct fixture fixture;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = virtual_port(&fixture, PODS_COUNT);
    frontend.sticky = true;
    set(&fixture, 1, &frontend);
    int first = share_of_first(&fixture, fixture.client, &fixture.virtual_address, 8000, 20);
    ck_assert_msg(first == 0 || first == 20, "pod 0 got %d of 20", first);
    tear_down(&fixture);
}
END_TEST

/* Opens connections to `port`, checks that one pod gets all of them, and returns that pod. */
static int sticky_pod(struct fixture *fixture, uint16_t port)
{
    int first = share_of_first(fixture, fixture->client, &fixture->virtual_address, port, 6);
    ck_assert_msg(first == 0 || first == 6, "pod 0 got %d of 6", first);
    return first == 0;
}

/* Each port has its own group. If the groups expire, the test fails with a probability of 2^-24. */
START_TEST(session_affinity_expires)
{
    enum { PORTS_COUNT = 24 };
    struct fixture fixture;
    struct podnet_frontend frontends[PORTS_COUNT];
    struct podnet_owner owner = {.id = {1}, .frontends = frontends, .frontends_count = PORTS_COUNT};
    struct error error = ERROR_INIT;
    int before[PORTS_COUNT], moved_count = 0;
    set_up(&fixture, SOCK_STREAM);
    for (uint16_t i = 0; i < PORTS_COUNT; i++) {
        frontends[i] = virtual_port(&fixture, PODS_COUNT);
        frontends[i].port += i;
        frontends[i].sticky = true;
        frontends[i].sticky_timeout_s = 1234;
    }
    ck_assert_int_eq(podnet_set_frontends(fixture.network, &owner, 1, &error), 0);
    for (uint16_t i = 0; i < PORTS_COUNT; i++) {
        before[i] = sticky_pod(&fixture, 8000 + i);
        frontends[i].sticky_timeout_s = 1;
    }
    ck_assert_int_eq(system("nft list ruleset | grep -c 21m40s >/dev/null"), 0);
    ck_assert_int_eq(podnet_set_frontends(fixture.network, &owner, 1, &error), 0);
    /* One more connection renews each group with the shorter timeout. */
    for (uint16_t i = 0; i < PORTS_COUNT; i++)
        ck_assert_int_eq(
            share_of_first(&fixture, fixture.client, &fixture.virtual_address, 8000 + i, 1),
            !before[i]);
    usleep(1100 * 1000);
    for (uint16_t i = 0; i < PORTS_COUNT; i++)
        moved_count += share_of_first(&fixture, fixture.client, &fixture.virtual_address, 8000 + i,
                                      1) == before[i];
    ck_assert_int_gt(moved_count, 0);
    tear_down(&fixture);
}
END_TEST

START_TEST(a_service_without_backends_rejects_immediately)
{
    struct fixture fixture;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 0);
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(netns_connect(fixture.client, &fixture.virtual_address, 8000), ECONNREFUSED);
    ck_assert_int_eq(netns_connect(fixture.node, &fixture.virtual_address, 8000), ECONNREFUSED);
    /* The rejection is not reported as a pod network problem. */
    ck_assert_ptr_null(podnet_problem(fixture.network));
    frontend = virtual_port(&fixture, PODS_COUNT);
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(netns_connect(fixture.client, &fixture.virtual_address, 8000), 0);
    ck_assert_int_eq(netns_connect(fixture.client, &fixture.virtual_address, 8001), ECONNREFUSED);
    tear_down(&fixture);
}
END_TEST

START_TEST(only_allocated_addresses_are_captured)
{
    struct fixture fixture;
    set_up(&fixture, SOCK_STREAM);
    give_address_to_world(&fixture);
    netns_listen(fixture.world, &fixture.virtual_address, SOCK_STREAM, 8000);
    struct podnet_frontend frontend = virtual_port(&fixture, 0);
    for (int i = 0; i < 3; i++) {
        const int expected = i == 1 ? ECONNREFUSED : 0;
        set(&fixture, 1, i == 1 ? &frontend : NULL);
        ck_assert_int_eq(netns_connect(fixture.client, &fixture.virtual_address, 8000), expected);
        ck_assert_int_eq(netns_connect(fixture.node, &fixture.virtual_address, 8000), expected);
    }
    tear_down(&fixture);
}
END_TEST

START_TEST(a_connection_that_precedes_its_service_succeeds)
{
    struct fixture fixture;
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(8000), .sin_addr.s_addr = htonl(VIRTUAL_IP)};
    set_up(&fixture, SOCK_STREAM);
    netns_enter(fixture.world);
    ck_assert_int_eq(system("ip route add blackhole 10.96.0.1"), 0);
    netns_enter(fixture.client);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    ck_assert_int_eq(connect(fd, (const struct sockaddr *)&to, sizeof(to)), -1);
    netns_enter(fixture.node);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(poll(&(struct pollfd){.fd = fixture.listeners[0], .events = POLLIN}, 1, 5000),
                     1);
    tear_down(&fixture);
}
END_TEST

START_TEST(node_port)
{
    struct fixture fixture;
    struct address peer;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    frontend.ip = 0;
    frontend.port = 30080;
    set(&fixture, 1, &frontend);
    ck_assert(!frontend.rejected);
    ck_assert_int_eq(netns_connect(fixture.world, &fixture.node_address, 30080), 0);
    netns_accept(fixture.listeners[0], &peer);
    peer.port = 0;
    /* The pod sees the client's address, not the node's. */
    ck_assert_uint_eq(number_of(&peer), 0x0a4d0101); /* 10.77.1.1 */
    (void)share_of_first(&fixture, fixture.node, &fixture.node_address, 30080, 1);
    (void)share_of_first(&fixture, fixture.client, &fixture.node_address, 30080, 1);
    int own = netns_listen(fixture.node, &fixture.node_address, SOCK_STREAM, 30081);
    frontend.port = 30081;
    set(&fixture, 1, &frontend);
    ck_assert(frontend.rejected);
    ck_assert_int_eq(netns_connect(fixture.world, &fixture.node_address, 30081), 0);
    netns_accept(own, &peer);
    tear_down(&fixture);
}
END_TEST

START_TEST(loopback_leads_to_a_pod_unless_the_host_listens)
{
    struct fixture fixture;
    struct address peer;
    const struct address loopback = address_of(INADDR_LOOPBACK);
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    frontend.ip = INADDR_LOOPBACK;
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(share_of_first(&fixture, fixture.node, &loopback, 8000, 1), 1);
    ck_assert_int_eq(netns_connect(fixture.client, &loopback, 8000), ECONNREFUSED);
    int own = netns_listen(fixture.node, &loopback, SOCK_STREAM, 8001);
    frontend.port = 8001;
    set(&fixture, 1, &frontend);
    ck_assert(frontend.rejected);
    ck_assert_int_eq(netns_connect(fixture.node, &loopback, 8001), 0);
    netns_accept(own, &peer);
    tear_down(&fixture);
}
END_TEST

START_TEST(a_port_can_be_limited_to_the_node_and_its_pods)
{
    struct fixture fixture;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = virtual_port(&fixture, PODS_COUNT);
    frontend.ip = 0;
    for (int i = 0; i < 3; i++) {
        frontend.inside_only = i != 1;
        set(&fixture, 1, &frontend);
        (void)share_of_first(&fixture, fixture.node, &fixture.node_address, 8000, 1);
        (void)share_of_first(&fixture, fixture.client, &fixture.node_address, 8000, 1);
        if (frontend.inside_only)
            ck_assert_int_eq(netns_connect(fixture.world, &fixture.node_address, 8000),
                             ECONNREFUSED);
        else
            (void)share_of_first(&fixture, fixture.world, &fixture.node_address, 8000, 1);
    }
    tear_down(&fixture);
}
END_TEST

/* An external client connects to a node port whose backend is also external. */
START_TEST(external_backends_reply_through_the_node)
{
    struct fixture fixture;
    struct address server, peer;
    set_up(&fixture, SOCK_STREAM);
    int netns = netns_new();
    netns_enter(fixture.world);
    netns_attach(fixture.world_network, netns, 9, NULL, 0, &server);
    int listener = netns_listen(netns, &server, SOCK_STREAM, 80);
    const struct podnet_backend backend = {.ip = number_of(&server), .port = 80};
    struct podnet_frontend frontend = virtual_port(&fixture, 0);
    frontend.ip = 0;
    frontend.backends = &backend;
    frontend.backends_count = 1;
    set(&fixture, 1, &frontend);
    ck_assert(netns_is_unreachable(fixture.world, &fixture.node_address, 8000));
    frontend.masqueraded = true;
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(netns_connect(fixture.world, &fixture.node_address, 8000), 0);
    netns_accept(listener, &peer);
    ck_assert_uint_eq(number_of(&peer), number_of(&fixture.node_address));
    frontend.ip = VIRTUAL_IP;
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(netns_connect(fixture.node, &fixture.virtual_address, 8000), 0);
    ck_assert_int_eq(netns_connect(fixture.client, &fixture.virtual_address, 8000), 0);
    tear_down(&fixture);
}
END_TEST

START_TEST(an_address_moves_between_owners)
{
    struct fixture fixture;
    struct error error = ERROR_INIT;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend old = virtual_port(&fixture, 1), new = virtual_port(&fixture, 1);
    new.backends = &fixture.backends[1];
    set(&fixture, 2, &old);
    const struct podnet_owner owners[] = {owner_of(1, &new), owner_of(2, NULL)};
    ck_assert_msg(podnet_set_frontends(fixture.network, owners, 2, &error) == 0, "%s",
                  error.message);
    ck_assert_int_eq(share_of_first(&fixture, fixture.client, &fixture.virtual_address, 8000, 5),
                     0);
    tear_down(&fixture);
}
END_TEST

START_TEST(the_last_entry_of_an_owner_counts)
{
    struct fixture fixture;
    struct error error = ERROR_INIT;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend old = virtual_port(&fixture, 1), new = virtual_port(&fixture, 1);
    new.backends = &fixture.backends[1];
    set(&fixture, 1, &old);
    const struct podnet_owner owners[] = {owner_of(1, NULL), owner_of(2, NULL), owner_of(1, &new)};
    ck_assert_msg(podnet_set_frontends(fixture.network, owners, 3, &error) == 0, "%s",
                  error.message);
    ck_assert_int_eq(share_of_first(&fixture, fixture.client, &fixture.virtual_address, 8000, 5),
                     0);
    tear_down(&fixture);
}
END_TEST

START_TEST(the_previous_table_stays_until_the_new_agent_is_ready)
{
    struct fixture fixture;
    struct error error = ERROR_INIT;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    set(&fixture, 1, &frontend);
    struct podnet *earlier = fixture.network;
    netns_enter(fixture.node);
    fixture.network = netns_network("10.77.2.0/24");
    ck_assert_msg(podnet_sync(fixture.network, &error) == 0, "%s", error.message);
    set(&fixture, 1, NULL);
    (void)share_of_first(&fixture, fixture.client, &fixture.virtual_address, 8000, 1);
    ck_assert_msg(podnet_sync_frontends(fixture.network, &error) == 0, "%s", error.message);
    give_address_to_world(&fixture);
    netns_listen(fixture.world, &fixture.virtual_address, SOCK_STREAM, 22);
    ck_assert_int_eq(netns_connect(fixture.client, &fixture.virtual_address, 22), 0);
    ck_assert_int_eq(netns_connect(fixture.client, &fixture.virtual_address, 8000), ECONNREFUSED);
    podnet_close(earlier);
    tear_down(&fixture);
}
END_TEST

START_TEST(removed_rules_are_restored)
{
    struct fixture fixture;
    struct error error = ERROR_INIT;
    struct podnet_changes changes;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(podnet_reconcile(fixture.network, &changes, &error), 0);
    ck_assert_int_eq(system("nft flush ruleset && ip route flush 10.96.0.0/16"), 0);
    ck_assert_int_eq(podnet_reconcile(fixture.network, &changes, &error), 0);
    ck_assert(changes.repaired);
    (void)share_of_first(&fixture, fixture.client, &fixture.virtual_address, 8000, 1);
    (void)share_of_first(&fixture, fixture.node, &fixture.virtual_address, 8000, 1);
    tear_down(&fixture);
}
END_TEST

/* Without conntrack cleanup, a client that keeps sending from one socket would keep its backend
 * forever. */
static void expect_datagram(int client, int listener)
{
    char byte;
    (void)send(client, "x", 1, 0); /* Consumes any pending ECONNREFUSED. */
    ck_assert_int_eq(send(client, "x", 1, 0), 1);
    ck_assert_msg(recv(listener, &byte, 1, 0) == 1, "%s", strerror(errno));
}

START_TEST(udp_clients_follow_backend_changes)
{
    struct fixture fixture;
    set_up(&fixture, SOCK_DGRAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    frontend.protocol = IPPROTO_UDP;
    set(&fixture, 1, &frontend);
    int client = netns_client(fixture.client, &fixture.virtual_address, 8000);
    expect_datagram(client, fixture.listeners[0]);
    frontend.backends = &fixture.backends[1];
    set(&fixture, 1, &frontend);
    expect_datagram(client, fixture.listeners[1]);
    /* The same pod on a different port. */
    const struct address pod = address_of(fixture.backends[1].ip);
    fixture.backends[1].port = 81;
    set(&fixture, 1, &frontend);
    expect_datagram(client, netns_listen(fixture.pods[1], &pod, SOCK_DGRAM, 81));
    give_address_to_world(&fixture);
    set(&fixture, 1, NULL);
    (void)send(client, "x", 1, 0);
    ck_assert_int_eq(send(client, "x", 1, 0), -1);
    ck_assert_int_eq(errno, ECONNREFUSED);
    tear_down(&fixture);
}
END_TEST

static void drain(int listener)
{
    char byte;
    while (recv(listener, &byte, 1, MSG_DONTWAIT) == 1) {
    }
}

/* The flows fill several parts of the kernel's dump. */
START_TEST(many_udp_clients_follow_a_backend_change)
{
    struct fixture fixture;
    int clients[900];
    set_up(&fixture, SOCK_DGRAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    frontend.protocol = IPPROTO_UDP;
    set(&fixture, 1, &frontend);
    for (size_t i = 0; i < 900; i++) {
        clients[i] = netns_client(fixture.client, &fixture.virtual_address, 8000);
        ck_assert_int_eq(send(clients[i], "x", 1, 0), 1);
    }
    frontend.backends = &fixture.backends[1];
    set(&fixture, 1, &frontend);
    for (size_t i = 0; i < 900; i++) {
        expect_datagram(clients[i], fixture.listeners[1]);
        drain(fixture.listeners[1]);
    }
    tear_down(&fixture);
}
END_TEST

static const struct {
    uint32_t ip; /* Of the frontend. */
    bool is_host_port;
} gained[] = {{0xc000020a, false}, {0, false}, {0, true}};

/* The client sends through the node, which forwards the flow until it has the address. */
START_TEST(udp_clients_follow_a_floating_address)
{
    static const struct podnet_port port = {
        .host = {.port = 8000}, .pod_port = 80, .protocol = IPPROTO_UDP};
    struct fixture fixture;
    struct error error = ERROR_INIT;
    struct address pod;
    const struct address floating = address_of(0xc000020a);
    set_up(&fixture, SOCK_DGRAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    frontend.ip = gained[_i].ip;
    frontend.protocol = IPPROTO_UDP;
    if (gained[_i].is_host_port) {
        const int netns = netns_new();
        netns_attach(fixture.network, netns, 9, &port, 1, &pod);
        fixture.listeners[0] = netns_listen(netns, &pod, SOCK_DGRAM, 80);
    } else {
        set(&fixture, 1, &frontend);
    }
    int client = netns_client(fixture.client, &floating, 8000);
    ck_assert_int_eq(send(client, "x", 1, 0), 1);
    ck_assert_int_eq(podnet_hold_address(fixture.network, 1, 0xc000020a, 600, &error), 0);
    podnet_capture_flows(fixture.network);
    expect_datagram(client, fixture.listeners[0]);
    tear_down(&fixture);
}
END_TEST

static unsigned binds_count;

int __real_bind(int fd, const struct sockaddr *address, socklen_t size_bytes);
int __wrap_bind(int fd, const struct sockaddr *address, socklen_t size_bytes);
int __wrap_bind(int fd, const struct sockaddr *address, socklen_t size_bytes)
{
    binds_count++;
    return __real_bind(fd, address, size_bytes);
}

/* Anyone can create such flows, and it takes a socket to test whether an address is local. */
START_TEST(udp_flows_to_unused_ports_cost_no_system_calls)
{
    enum { FLOWS_COUNT = 50 };
    struct fixture fixture;
    struct error error = ERROR_INIT;
    set_up(&fixture, SOCK_DGRAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    frontend.ip = 0;
    frontend.protocol = IPPROTO_UDP;
    set(&fixture, 1, &frontend);
    const int server = netns_listen(fixture.node, &fixture.node_address, SOCK_DGRAM, 9000);
    for (int i = 0; i < FLOWS_COUNT; i++)
        expect_datagram(netns_client(fixture.world, &fixture.node_address, 9000), server);
    ck_assert_int_eq(podnet_hold_address(fixture.network, 1, 0xc000020a, 600, &error), 0);
    binds_count = 0;
    podnet_capture_flows(fixture.network);
    ck_assert_uint_eq(binds_count, 0);
    tear_down(&fixture);
}
END_TEST

START_TEST(udp_clients_resume_when_removed_rules_are_restored)
{
    struct fixture fixture;
    struct error error = ERROR_INIT;
    struct podnet_changes changes;
    set_up(&fixture, SOCK_DGRAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    frontend.ip = 0;
    frontend.protocol = IPPROTO_UDP;
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(system("nft delete table ip shoal0-services"), 0);
    int client = netns_client(fixture.world, &fixture.node_address, 8000);
    ck_assert_int_eq(send(client, "x", 1, 0), 1);
    ck_assert_msg(podnet_reconcile(fixture.network, &changes, &error) == 0, "%s", error.message);
    expect_datagram(client, fixture.listeners[0]);
    tear_down(&fixture);
}
END_TEST

static const struct {
    struct podnet_source source;
    bool admits_world, admits_pod;
} sources[] = {
    {{0x0a4d0101, 32}, true, false},  {{0x0a4d0100, 31}, true, false},
    {{0x0a4d0102, 31}, false, false}, {{0, 1}, true, true},
    {{0x80000000, 1}, false, false},  {{0, 0}, false, true},
};

static void expect_client(struct fixture *fixture, int from, bool is_admitted)
{
    if (is_admitted)
        ck_assert_int_eq(share_of_first(fixture, from, &fixture->node_address, 8000, 1), 1);
    else
        ck_assert(netns_is_unreachable(from, &fixture->node_address, 8000));
}

/* Iteration 0 has a frontend on all addresses, and iteration 1 one on a single address. */
START_TEST(a_restricted_frontend_drops_other_clients)
{
    struct fixture fixture;
    struct error error = ERROR_INIT;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    frontend.ip = _i == 0 ? 0 : number_of(&fixture.node_address);
    frontend.restricted = true;
    set(&fixture, 1, &frontend);
    expect_client(&fixture, fixture.node, false);
    frontend.sources_count = 1;
    for (size_t i = 0; i < ARRAY_LENGTH(sources); i++) {
        frontend.sources = &sources[i].source;
        if (i % 2 == 1) /* Rewrite the table instead of updating it. */
            podnet_begin_frontends(fixture.network);
        set(&fixture, 1, &frontend);
        ck_assert_int_eq(podnet_sync_frontends(fixture.network, &error), 0);
        expect_client(&fixture, fixture.world, sources[i].admits_world);
        expect_client(&fixture, fixture.client, sources[i].admits_pod);
    }
    ck_assert_int_eq(system("nft list ruleset >/dev/null"), 0);
    frontend.restricted = false;
    frontend.sources_count = 0;
    set(&fixture, 1, &frontend);
    expect_client(&fixture, fixture.world, true);
    tear_down(&fixture);
}
END_TEST

START_TEST(a_restricted_cluster_ip_drops_the_hosts_that_route_to_it)
{
    struct fixture fixture;
    const struct address *address = &fixture.virtual_address;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    set(&fixture, 1, &frontend);
    netns_enter(fixture.world);
    ck_assert_int_eq(system("ip route add 10.96.0.1 via 10.77.1.2"), 0);
    netns_enter(fixture.node);
    ck_assert_int_eq(share_of_first(&fixture, fixture.world, address, 8000, 1), 1);
    frontend.restricted = true;
    set(&fixture, 1, &frontend);
    ck_assert(netns_is_unreachable(fixture.world, address, 8000));
    ck_assert_int_eq(share_of_first(&fixture, fixture.node, address, 8000, 1), 1);
    ck_assert_int_eq(share_of_first(&fixture, fixture.client, address, 8000, 1), 1);
    frontend.sources = &sources[0].source;
    frontend.sources_count = 1;
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(share_of_first(&fixture, fixture.world, address, 8000, 1), 1);
    tear_down(&fixture);
}
END_TEST

START_TEST(a_restriction_ends_the_udp_flows_of_other_clients)
{
    struct fixture fixture;
    set_up(&fixture, SOCK_DGRAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    frontend.ip = 0;
    frontend.protocol = IPPROTO_UDP;
    set(&fixture, 1, &frontend);
    int client = netns_client(fixture.world, &fixture.node_address, 8000);
    expect_datagram(client, fixture.listeners[0]);
    frontend.restricted = true;
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(send(client, "xx", 2, 0), 2);
    char data[2];
    while (poll(&(struct pollfd){.fd = fixture.listeners[0], .events = POLLIN}, 1, 200) == 1)
        ck_assert_int_eq(recv(fixture.listeners[0], data, sizeof(data), 0), 1);
    tear_down(&fixture);
}
END_TEST

static struct podnet_frontend all_ports(struct fixture *fixture, size_t backends_count)
{
    struct podnet_frontend frontend = virtual_port(fixture, backends_count);
    frontend.protocol = PODNET_ALL_PORTS;
    frontend.port = fixture->backends[0].port = fixture->backends[1].port = 0;
    return frontend;
}

START_TEST(all_ports_are_open_only_to_the_node_and_its_pods)
{
    struct fixture fixture;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = all_ports(&fixture, PODS_COUNT);
    set(&fixture, 1, &frontend);
    const int namespaces[] = {fixture.client, fixture.node, fixture.pods[0]};
    for (size_t i = 0; i < 3; i++) {
        int first = share_of_first(&fixture, namespaces[i], &fixture.virtual_address, 80, 40);
        ck_assert_msg(first > 0 && first < 40, "%d", first);
    }
    ck_assert_int_eq(system("nft list ruleset >/dev/null"), 0);
    netns_enter(fixture.world);
    ck_assert_int_eq(
        system("ip route add 10.96.0.1 $(ip -o route get 10.77.1.2 | grep -o 'dev [^ ]*') "
               "via 10.77.1.2 onlink"),
        0);
    netns_enter(fixture.node);
    ck_assert_int_ne(netns_connect(fixture.world, &fixture.virtual_address, 80), 0);
    /* A frontend for one port takes precedence, and is open to other hosts. */
    const struct podnet_backend second = {.ip = fixture.backends[1].ip, .port = 80};
    struct podnet_frontend one_port = virtual_port(&fixture, 1);
    one_port.backends = &second;
    set(&fixture, 2, &one_port);
    ck_assert_int_eq(share_of_first(&fixture, fixture.client, &fixture.virtual_address, 8000, 5),
                     0);
    ck_assert_int_eq(share_of_first(&fixture, fixture.world, &fixture.virtual_address, 8000, 1), 0);
    set(&fixture, 1, NULL);
    ck_assert_int_eq(netns_connect(fixture.client, &fixture.virtual_address, 80), ECONNREFUSED);
    tear_down(&fixture);
}
END_TEST

START_TEST(udp_clients_of_all_ports_follow_backend_changes)
{
    struct fixture fixture;
    set_up(&fixture, SOCK_DGRAM);
    struct podnet_frontend frontend = all_ports(&fixture, 1);
    set(&fixture, 1, &frontend);
    int client = netns_client(fixture.client, &fixture.virtual_address, 80);
    expect_datagram(client, fixture.listeners[0]);
    frontend.backends = &fixture.backends[1];
    frontend.masqueraded = true;
    set(&fixture, 1, &frontend);
    expect_datagram(client, fixture.listeners[1]);
    tear_down(&fixture);
}
END_TEST

/* The pods' DNS server listens on the gateway, and systemd-resolved on a loopback address. */
START_TEST(port_53_is_shared_with_the_pod_dns_server)
{
    const int type = _i == 0 ? SOCK_STREAM : SOCK_DGRAM;
    const struct address loopback = address_of(0x7f000035);
    struct fixture fixture;
    struct address gateway, peer;
    set_up(&fixture, type);
    podnet_gateway(fixture.network, &gateway);
    int names = netns_listen(fixture.node, &gateway, type, PODNET_DNS_SERVER_PORT);
    (void)netns_listen(fixture.node, &loopback, type, 53);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    frontend.ip = 0;
    frontend.protocol = type == SOCK_STREAM ? IPPROTO_TCP : IPPROTO_UDP;
    frontend.port = 53;
    set(&fixture, 1, &frontend);
    ck_assert(!frontend.rejected);
    if (type == SOCK_STREAM) {
        (void)share_of_first(&fixture, fixture.world, &fixture.node_address, 53, 1);
        ck_assert_int_eq(netns_connect(fixture.client, &gateway, 53), 0);
        netns_accept(names, &peer);
    } else {
        expect_datagram(netns_client(fixture.world, &fixture.node_address, 53),
                        fixture.listeners[0]);
        expect_datagram(netns_client(fixture.client, &gateway, 53), names);
    }
    /* A DNS server on the host's own address keeps the port. */
    set(&fixture, 1, NULL);
    (void)netns_listen(fixture.node, &fixture.node_address, type, 53);
    set(&fixture, 1, &frontend);
    ck_assert(frontend.rejected);
    tear_down(&fixture);
}
END_TEST

START_TEST(loopback_reaches_any_backend_without_route_localnet)
{
    const struct address loopback = address_of(INADDR_LOOPBACK);
    struct fixture fixture;
    struct address world;
    set_up(&fixture, SOCK_STREAM);
    podnet_gateway(fixture.world_network, &world);
    (void)netns_listen(fixture.world, &world, SOCK_STREAM, 80);
    (void)netns_listen(fixture.node, &fixture.node_address, SOCK_STREAM, 80);
    const uint32_t ips[] = {fixture.backends[0].ip, number_of(&world),
                            number_of(&fixture.node_address)};
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    fixture.backends[0].ip = ips[_i];
    frontend.ip = INADDR_LOOPBACK;
    frontend.masqueraded = true;
    netns_enter(fixture.node);
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(netns_connect(fixture.node, &loopback, 8000), 0);
    ck_assert_int_ne(system("grep -q 1 /proc/sys/net/ipv4/conf/*/route_localnet"), 0);
    frontend.backends_count = 0;
    set(&fixture, 1, &frontend);
    ck_assert_int_eq(netns_connect(fixture.node, &loopback, 8000), ECONNREFUSED);
    tear_down(&fixture);
}
END_TEST

/* A node port stands in for a neighbor's route to the gateway or to the Service range. */
START_TEST(the_dns_server_is_closed_to_other_hosts)
{
    struct fixture fixture;
    struct address gateway;
    set_up(&fixture, SOCK_STREAM);
    podnet_gateway(fixture.network, &gateway);
    (void)netns_listen(fixture.node, &gateway, SOCK_STREAM, PODNET_DNS_SERVER_PORT);
    int names = netns_listen(fixture.node, &gateway, SOCK_DGRAM, PODNET_DNS_SERVER_PORT);
    const struct podnet_backend backend = {.ip = number_of(&gateway),
                                           .port = PODNET_DNS_SERVER_PORT};
    struct podnet_frontend frontend = {
        .protocol = IPPROTO_TCP, .port = 5300, .backends = &backend, .backends_count = 1};
    set(&fixture, 1, &frontend);
    frontend.protocol = IPPROTO_UDP;
    set(&fixture, 2, &frontend);
    ck_assert_int_eq(send(netns_client(fixture.world, &fixture.node_address, 5300), "?", 1, 0), 1);
    ck_assert(netns_is_unreachable(fixture.world, &fixture.node_address, 5300));
    ck_assert_int_eq(poll(&(struct pollfd){.fd = names, .events = POLLIN}, 1, 0), 0);
    ck_assert_int_eq(netns_connect(fixture.client, &fixture.node_address, 5300), 0);
    ck_assert_int_eq(netns_connect(fixture.node, &fixture.node_address, 5300), 0);
    tear_down(&fixture);
}
END_TEST

START_TEST(the_dns_server_keeps_its_port_when_the_gateway_moves)
{
    const struct podnet_backend backend = {.ip = 0x0a4d0909, .port = 53};
    const struct address subnet = address_of(0x0a4d0300);
    struct podnet_frontend frontend = {
        .protocol = IPPROTO_TCP, .port = 53, .backends = &backend, .backends_count = 1};
    struct fixture fixture = {.node = netns_new(), .client = netns_new()};
    struct error error = ERROR_INIT;
    struct address gateway;
    netns_enter(fixture.node);
    fixture.network = netns_network("10.77.2.0/24");
    ck_assert_msg(podnet_sync(fixture.network, &error) == 0, "%s", error.message);
    ck_assert_msg(podnet_sync_frontends(fixture.network, &error) == 0, "%s", error.message);
    set(&fixture, 1, &frontend);
    ck_assert_msg(podnet_move(fixture.network, &subnet, 24, &error) == 0, "%s", error.message);
    netns_attach(fixture.network, fixture.client, 2, NULL, 0, &fixture.client_address);
    podnet_gateway(fixture.network, &gateway);
    (void)netns_listen(fixture.node, &gateway, SOCK_STREAM, PODNET_DNS_SERVER_PORT);
    ck_assert_int_eq(netns_connect(fixture.client, &gateway, 53), 0);
    tear_down(&fixture);
}
END_TEST

/* ---- Held and active connections */

static int begin_connection(const struct fixture *fixture, int from, uint32_t ip, uint16_t port)
{
    const struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(ip)};
    netns_enter(from);
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    netns_enter(fixture->node);
    ck_assert(connect(fd, (const struct sockaddr *)&to, sizeof(to)) < 0 && errno == EINPROGRESS);
    return fd;
}

static bool is_ready(int fd, short events, int wait_ms)
{
    return poll(&(struct pollfd){.fd = fd, .events = events}, 1, wait_ms) == 1;
}

START_TEST(a_connection_to_a_silent_backend_reaches_its_replacement)
{
    struct fixture fixture;
    set_up(&fixture, SOCK_STREAM);
    netns_enter(fixture.pods[0]);
    ck_assert_int_eq(system("ip rule add ipproto tcp sport 80 blackhole"), 0);
    netns_enter(fixture.node);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    set(&fixture, 1, &frontend);
    const int fd = begin_connection(&fixture, fixture.client, VIRTUAL_IP, 8000);
    ck_assert(!is_ready(fd, POLLOUT, 100));
    frontend.backends++;
    set(&fixture, 1, &frontend);
    ck_assert(is_ready(fixture.listeners[1], POLLIN, 8000));
    tear_down(&fixture);
}
END_TEST

static struct held_packet next_held(struct hold_queue *queue)
{
    struct held_packet packet;
    ck_assert(is_ready(hold_queue_fd(queue), POLLIN, 5000) && hold_queue_receive(queue, &packet));
    return packet;
}

static struct hold_queue *open_hold_queue(struct fixture *fixture)
{
    struct error error = ERROR_INIT;
    struct hold_queue *queue, *other;
    ck_assert_msg(hold_queue_open(&other, &error) == 0 && hold_queue_open(&queue, &error) == 0,
                  "%s", error.message);
    ck_assert_uint_ne(hold_queue_number(queue), hold_queue_number(other));
    hold_queue_close(other);
    podnet_set_hold_queue(fixture->network, hold_queue_number(queue));
    podnet_begin_frontends(fixture->network);
    ck_assert_msg(podnet_sync_frontends(fixture->network, &error) == 0 &&
                      podnet_check_holding(fixture->network, &error) == 0,
                  "%s", error.message);
    return queue;
}

/* From a pod and from the node to the cluster IP, and from outside to a node port. */
START_TEST(a_held_connection_reaches_the_first_backend)
{
    struct fixture fixture;
    struct address peer;
    set_up(&fixture, SOCK_STREAM);
    struct hold_queue *queue = open_hold_queue(&fixture);
    const int from[] = {fixture.client, fixture.node, fixture.world};
    const uint32_t ip = _i < 2 ? VIRTUAL_IP : number_of(&fixture.node_address);
    struct podnet_frontend frontend = virtual_port(&fixture, 0);
    frontend.ip = _i < 2 ? VIRTUAL_IP : 0;
    frontend.held = true;
    set(&fixture, 1, &frontend);
    const int fd = begin_connection(&fixture, from[_i], ip, 8000);
    struct held_packet packet = next_held(queue);
    ck_assert(packet.destination_ip == ip && packet.destination_port == 8000);
    ck_assert(packet.is_from_host == (_i == 1));
    hold_queue_release(queue, packet.id); /* Too early, so it returns. */
    packet = next_held(queue);
    ck_assert(!is_ready(fd, POLLOUT, 0));

    frontend.held = false;
    frontend.backends_count = 1;
    set(&fixture, 1, &frontend);
    hold_queue_release(queue, packet.id);
    ck_assert(is_ready(fixture.listeners[0], POLLIN, 500)); /* Before any retransmission. */
    netns_accept(fixture.listeners[0], &peer);
    ck_assert(_i == 1 || number_of(&peer) == packet.source_ip);
    hold_queue_close(queue);
    tear_down(&fixture);
}
END_TEST

static uint16_t wanted_port = 8000;

static bool has_wanted_port(void *context, struct active_destination destination)
{
    return destination.port == wanted_port;
}

static size_t active_count(void)
{
    struct error error = ERROR_INIT;
    struct active_destination *items;
    size_t count;
    ck_assert_msg(podnet_active_destinations(has_wanted_port, NULL, &items, &count, &error) == 0,
                  "%s", error.message);
    ck_assert(count == 0 || (items[0].ip == VIRTUAL_IP && items[0].port == 8000));
    mem_free(items);
    return count;
}

START_TEST(connections_to_frontends_are_active_until_they_are_long_silent)
{
    struct fixture fixture;
    set_up(&fixture, SOCK_STREAM);
    struct podnet_frontend frontend = virtual_port(&fixture, 1);
    const struct address pod = address_of(fixture.backends[0].ip);
    set(&fixture, 1, &frontend);
    (void)netns_stream(fixture.client, &pod, 80);
    ck_assert_uint_eq(active_count(), 0);
    (void)netns_stream(fixture.client, &fixture.virtual_address, 8000);
    (void)netns_stream(fixture.node, &fixture.virtual_address, 8000);
    ck_assert_uint_eq(active_count(), 1);
    wanted_port = 80; /* Neither a direct connection nor the translated port counts. */
    ck_assert_uint_eq(active_count(), 0);
    wanted_port = 8000;
    /* A longer timeout makes the existing connections look older. */
    ck_assert_int_eq(system("cd /proc/sys/net/netfilter && f=nf_conntrack_tcp_timeout_established "
                            "&& echo $(($(cat $f) + 3700)) >$f"),
                     0);
    ck_assert_uint_eq(active_count(), 0);
    tear_down(&fixture);
}
END_TEST

#define LARGE_COUNT 20
static struct fixture *serving; /* If set, its frontends must work after each transaction. */
static size_t commit_bytes_max, failed_commits_count;

typeof(nft_commit) __real_nft_commit, __wrap_nft_commit;
int __wrap_nft_commit(struct nft *nft, struct nl_sock *socket, struct error *error)
{
    if (nft->messages.size_bytes > commit_bytes_max)
        commit_bytes_max = nft->messages.size_bytes;
    const int result = __real_nft_commit(nft, socket, error);
    failed_commits_count += result < 0 && strstr(nft->table, "services") != NULL;
    for (uint16_t port = 8000; serving != NULL && port < 8000 + LARGE_COUNT; port++)
        (void)share_of_first(serving, serving->node, &serving->virtual_address, port, 1);
    return result;
}

START_TEST(large_changes_use_small_transactions)
{
    struct fixture fixture;
    struct podnet_frontend frontends[LARGE_COUNT];
    struct podnet_backend backends[40];
    const struct podnet_owner owner = {
        .id = {1}, .frontends = frontends, .frontends_count = LARGE_COUNT};
    set_up(&fixture, SOCK_STREAM);
    for (size_t i = 0; i < ARRAY_LENGTH(backends); i++)
        backends[i] = fixture.backends[i % PODS_COUNT];
    for (size_t i = 0; i < LARGE_COUNT; i++) {
        frontends[i] = virtual_port(&fixture, ARRAY_LENGTH(backends));
        frontends[i].port = (uint16_t)(8000 + i);
        frontends[i].backends = backends;
    }
    ck_assert_int_eq(podnet_set_frontends(fixture.network, &owner, 1, &ERROR_INIT), 0);
    serving = &fixture;
    podnet_begin_frontends(fixture.network);
    ck_assert_int_eq(podnet_set_frontends(fixture.network, &owner, 1, &ERROR_INIT), 0);
    ck_assert_int_eq(podnet_sync_frontends(fixture.network, &ERROR_INIT), 0);
    serving = NULL;
    for (size_t i = 0; i < LARGE_COUNT; i++)
        ck_assert_int_ne(share_of_first(&fixture, fixture.client, &fixture.virtual_address,
                                        frontends[i].port, 40) %
                             40,
                         0);
    netns_enter(fixture.node);
    set(&fixture, 1, NULL); /* The kernel rejects this if an element is missing. */
    ck_assert_int_ne(system("nft list map ip shoal0-services buckets | grep -q elements"), 0);
    ck_assert_uint_eq(failed_commits_count, 0);
    ck_assert_uint_lt(commit_bytes_max, 512 << 10);
    tear_down(&fixture);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/service_rules");
    TCase *tcase = tcase_create("service_rules");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, connections_are_spread_over_backends);
    tcase_add_test(tcase, a_frontend_keeps_its_buckets_until_many_backends_are_gone);
    tcase_add_test(tcase, many_owners_change_their_backends_at_once);
    tcase_add_test(tcase, session_affinity);
    tcase_add_test(tcase, session_affinity_expires);
    tcase_add_test(tcase, a_service_without_backends_rejects_immediately);
    tcase_add_test(tcase, only_allocated_addresses_are_captured);
    tcase_add_test(tcase, a_connection_to_a_silent_backend_reaches_its_replacement);
    tcase_add_test(tcase, a_connection_that_precedes_its_service_succeeds);
    tcase_add_test(tcase, node_port);
    tcase_add_test(tcase, loopback_leads_to_a_pod_unless_the_host_listens);
    tcase_add_test(tcase, a_port_can_be_limited_to_the_node_and_its_pods);
    tcase_add_test(tcase, external_backends_reply_through_the_node);
    tcase_add_test(tcase, an_address_moves_between_owners);
    tcase_add_test(tcase, the_last_entry_of_an_owner_counts);
    tcase_add_test(tcase, the_previous_table_stays_until_the_new_agent_is_ready);
    tcase_add_test(tcase, removed_rules_are_restored);
    tcase_add_test(tcase, udp_clients_follow_backend_changes);
    tcase_add_test(tcase, many_udp_clients_follow_a_backend_change);
    tcase_add_loop_test(tcase, udp_clients_follow_a_floating_address, 0, 3);
    tcase_add_test(tcase, udp_flows_to_unused_ports_cost_no_system_calls);
    tcase_add_test(tcase, udp_clients_resume_when_removed_rules_are_restored);
    tcase_add_loop_test(tcase, a_restricted_frontend_drops_other_clients, 0, 2);
    tcase_add_test(tcase, a_restricted_cluster_ip_drops_the_hosts_that_route_to_it);
    tcase_add_test(tcase, a_restriction_ends_the_udp_flows_of_other_clients);
    tcase_add_test(tcase, all_ports_are_open_only_to_the_node_and_its_pods);
    tcase_add_test(tcase, udp_clients_of_all_ports_follow_backend_changes);
    tcase_add_loop_test(tcase, loopback_reaches_any_backend_without_route_localnet, 0, 3);
    tcase_add_loop_test(tcase, port_53_is_shared_with_the_pod_dns_server, 0, 2);
    tcase_add_test(tcase, the_dns_server_is_closed_to_other_hosts);
    tcase_add_test(tcase, the_dns_server_keeps_its_port_when_the_gateway_moves);
    tcase_add_loop_test(tcase, a_held_connection_reaches_the_first_backend, 0, 3);
    tcase_add_test(tcase, connections_to_frontends_are_active_until_they_are_long_silent);
    tcase_add_test(tcase, large_changes_use_small_transactions);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
