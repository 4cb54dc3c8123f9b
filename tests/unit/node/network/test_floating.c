/* Tests floating addresses against the kernel: their lifetime, their rules and ARP. */
#include <check.h>
#include <errno.h>
#include <net/if.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/integer.h"
#include "network/floating_addresses.h"
#include "tests/unit/node/network/netns.h"

#define OWN_IP      0xc0000202u /* 192.0.2.2 */
#define FLOATING_IP 0xc000020au
#define LONG_S      600

static struct podnet *podnet;
static struct error error;
static int lan;

static void setup(void)
{
    netns_enter(netns_new());
    ck_assert_int_eq(system("ip link add lan type veth peer name other && ip link set lan up && "
                            "ip link set other up && ip address add 192.0.2.2/24 dev lan && "
                            "ip route add default via 192.0.2.1"),
                     0);
    lan = (int)if_nametoindex("lan");
    podnet = netns_network("10.77.2.0/24");
}

static void teardown(void)
{
    podnet_close(podnet);
}

/* Returns the host's entry for the address; all zero if there is none. */
static struct podnet_address find(uint32_t ip)
{
    struct podnet_host host;
    struct podnet_address found = {.ip = 0};
    ck_assert_int_eq(podnet_read_host(podnet, &host, &error), 0);
    for (size_t i = 0; i < host.addresses_count; i++)
        if (host.addresses[i].ip == ip)
            found = host.addresses[i];
    podnet_host_fini(&host);
    return found;
}

static void await_prefix(uint32_t ip, uint8_t prefix_bits)
{
    while (find(ip).prefix_bits != prefix_bits)
        usleep(20000);
}

START_TEST(a_link_counts_only_while_it_has_a_carrier)
{
    await_prefix(OWN_IP, 24);
    ck_assert_uint_eq(find(OWN_IP).router, 0xc0000201u);
    ck_assert_int_eq(system("ip link set other down"), 0);
    await_prefix(OWN_IP, 32);
}
END_TEST

START_TEST(an_address_expires_or_is_purged)
{
    ck_assert_int_eq(podnet_hold_address(podnet, lan, FLOATING_IP, LONG_S, &error), 0);
    ck_assert(find(FLOATING_IP).is_floating && !find(OWN_IP).is_floating);
    ck_assert_int_eq(podnet_hold_address(podnet, lan, FLOATING_IP, 1, &error), 0);
    await_prefix(FLOATING_IP, 0);
    ck_assert_int_eq(podnet_drop_address(podnet, lan, FLOATING_IP, &error), 0);
    ck_assert_int_eq(podnet_hold_address(podnet, lan, FLOATING_IP, LONG_S, &error), 0);
    ck_assert_int_eq(podnet_purge(PODNET_NAME_DEFAULT, &error), 0);
    ck_assert(find(FLOATING_IP).ip == 0 && find(OWN_IP).ip != 0);
}
END_TEST

START_TEST(a_floating_address_is_never_the_hosts_own)
{
    ck_assert_int_eq(podnet_hold_address(podnet, lan, FLOATING_IP, LONG_S, &error), 0);
    ck_assert_uint_eq(podnet_own_address(OWN_IP), OWN_IP);
    ck_assert_uint_eq(podnet_own_address(FLOATING_IP), OWN_IP);
    ck_assert_int_eq(system("ip address delete 192.0.2.2/24 dev lan"), 0);
    ck_assert_uint_eq(podnet_own_address(FLOATING_IP), 0);
}
END_TEST

START_TEST(the_holder_responds_to_a_probe)
{
    const struct podnet_address other = {.index = (int)if_nametoindex("other"), .mac = {2, 7}};
    struct arp_sighting sighting = {.ip = 0};
    ck_assert_int_eq(system("ip link set other address 02:07:00:00:00:00"), 0);
    await_prefix(OWN_IP, 24);
    struct pollfd wait = {.fd = arp_open(&error), .events = POLLIN};
    ck_assert_int_eq(arp_listen(wait.fd, &other.index, 1, &error), 0);
    ck_assert_int_eq(podnet_hold_address(podnet, lan, FLOATING_IP, LONG_S, &error), 0);
    while (sighting.ip != FLOATING_IP) {
        (void)arp_probe(wait.fd, &other, FLOATING_IP, &error);
        if (poll(&wait, 1, 100) == 1)
            ck_assert(arp_receive(wait.fd, &sighting));
    }
    const struct podnet_address own = find(OWN_IP);
    ck_assert(!sighting.is_announcement && sighting.index == other.index);
    ck_assert_mem_eq(sighting.mac, own.mac, sizeof(own.mac));
    close(wait.fd);
}
END_TEST

START_TEST(a_frontend_applies_only_on_the_holder_and_precedes_host_ports)
{
    static const struct podnet_port port = {.host = {.port = 8080}, .pod_port = 80, .protocol = 6};
    const struct address floating = {.ip = {[10] = 0xff, 0xff, 192, 0, 2, 10}};
    struct address pod_address;
    int pod = netns_new();
    ck_assert_int_eq(podnet_sync(podnet, &error), 0);
    netns_attach(podnet, pod, 1, &port, 1, &pod_address);
    int listener = netns_listen(pod, &pod_address, SOCK_STREAM, 81);
    const struct podnet_backend backend = {load_be32(pod_address.ip + 12), 81};
    struct podnet_frontend frontend = {
        .ip = FLOATING_IP, .protocol = 6, .port = 8080, .backends = &backend, .backends_count = 1};
    const struct podnet_owner owner = {.frontends = &frontend, .frontends_count = 1};
    ck_assert_int_eq(podnet_set_frontends(podnet, &owner, 1, &error), 0);
    ck_assert_int_eq(podnet_sync_frontends(podnet, &error), 0);
    ck_assert(netns_is_unreachable(-1, &floating, 8080));
    ck_assert_int_eq(podnet_hold_address(podnet, lan, FLOATING_IP, LONG_S, &error), 0);
    ck_assert_int_eq(netns_connect(-1, &floating, 8080), 0);
    close(listener);
}
END_TEST

START_TEST(a_floating_address_exposes_only_its_own_frontends)
{
    static const struct podnet_port port = {.host = {.port = 8080}, .pod_port = 80, .protocol = 6};
    const struct address floating = {.ip = {[10] = 0xff, 0xff, 192, 0, 2, 10}};
    struct address pod_address;
    int pod = netns_new(), client = netns_new();
    ck_assert_int_eq(podnet_sync(podnet, &error), 0);
    netns_attach(podnet, client, 2, NULL, 0, &pod_address);
    netns_attach(podnet, pod, 1, &port, 1, &pod_address);
    (void)netns_listen(pod, &pod_address, SOCK_STREAM, 80);
    const struct podnet_backend backend = {load_be32(pod_address.ip + 12), 80},
                                nowhere = {0x0a600001, 0};
    struct podnet_frontend frontends[] = {
        {.ip = FLOATING_IP, .protocol = 6, .port = 80, .backends = &backend, .backends_count = 1},
        {.protocol = 6, .port = 30080, .backends = &backend, .backends_count = 1},
        {.ip = nowhere.ip, .protocol = 6, .port = 443, .backends = &backend, .backends_count = 1},
        {.ip = FLOATING_IP,
         .protocol = PODNET_ALL_PORTS,
         .backends = &nowhere,
         .backends_count = 1}};
    const struct podnet_owner owner = {.frontends = frontends, .frontends_count = 4};
    ck_assert_int_eq(podnet_set_frontends(podnet, &owner, 1, &error), 0);
    ck_assert_int_eq(podnet_sync_frontends(podnet, &error), 0);
    ck_assert_int_eq(podnet_hold_address(podnet, lan, FLOATING_IP, LONG_S, &error), 0);
    ck_assert(netns_is_unreachable(-1, &floating, 8080)); /* The holder itself gets no reset. */
    ck_assert_int_eq(netns_connect(client, &floating, 80), 0);
    ck_assert_int_eq(netns_connect(client, &floating, 443), ECONNREFUSED);
    ck_assert_int_eq(netns_connect(client, &floating, 8080), ECONNREFUSED);
    ck_assert_int_eq(netns_connect(client, &floating, 30080), ECONNREFUSED);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/floating");
    TCase *tcase = tcase_create("floating");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_link_counts_only_while_it_has_a_carrier);
    tcase_add_test(tcase, an_address_expires_or_is_purged);
    tcase_add_test(tcase, a_floating_address_is_never_the_hosts_own);
    tcase_add_test(tcase, the_holder_responds_to_a_probe);
    tcase_add_test(tcase, a_frontend_applies_only_on_the_holder_and_precedes_host_ports);
    tcase_add_test(tcase, a_floating_address_exposes_only_its_own_frontends);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
