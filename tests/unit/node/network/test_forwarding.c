/* Tests whose packets a node forwards. The node is between two hosts, `left` (10.1.0.2) and `right`
 * (10.2.0.2), each of which routes through it. */
#include <check.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "network/firewall_advice.h"
#include "tests/unit/node/network/netns.h"

struct fixture {
    int left, node, right;
    struct address right_address;
    struct podnet *network;
};

static void run_in(int netns, const char *command)
{
    netns_enter(netns);
    ck_assert_msg(system(command) == 0, "%s", command);
}

static void plug(const struct fixture *fixture, int host, const char *link, int number)
{
    char command[256];
    TEXT_FORMAT(command, "ip link add name %s up type veth peer name eth0 netns /proc/%d/fd/%d",
                link, getpid(), host);
    run_in(fixture->node, command);
    TEXT_FORMAT(command,
                "ip link set eth0 up && ip address add 10.%d.0.2/24 dev eth0 && "
                "ip route add default via 10.%d.0.1",
                number, number);
    run_in(host, command);
}

static void set_up(struct fixture *fixture)
{
    *fixture = (struct fixture){.left = netns_new(), .node = netns_new(), .right = netns_new()};
    ck_assert_int_eq(address_parse("10.2.0.2", 0, &fixture->right_address, &ERROR_INIT), 0);
    plug(fixture, fixture->left, "to-left", 1);
    plug(fixture, fixture->right, "to-right", 2);
    netns_listen(fixture->right, &fixture->right_address, SOCK_STREAM, 80);
    run_in(fixture->node,
           "ip address add 10.2.0.1/24 dev to-right && echo 0 >/proc/sys/net/ipv4/ip_forward");
}

static void reconcile(const struct fixture *fixture)
{
    struct pollfd watch = {.fd = podnet_watch_fd(fixture->network), .events = POLLIN};
    struct podnet_changes changes;
    struct error error = ERROR_INIT;
    while (poll(&watch, 1, 50) == 1)
        ck_assert_msg(podnet_reconcile(fixture->network, &changes, &error) == 0, "%s",
                      error.message);
}

static void expect_forwarding(const struct fixture *fixture, bool is_forwarded)
{
    if (is_forwarded)
        ck_assert_int_eq(netns_connect(fixture->left, &fixture->right_address, 80), 0);
    else
        ck_assert(netns_is_unreachable(fixture->left, &fixture->right_address, 80));
}

#define PLAIN "ip address add 10.1.0.1/24 dev to-left"
#define BRIDGE                                                                                     \
    "ip link add name br0 up type bridge && ip link set to-left master br0 && "                    \
    "ip address add 10.1.0.1/24 dev br0"
#define DEFAULT_ROUTE "ip route add default via 10.1.0.2"
/* VXLAN stands for a network card: it is neither a veth nor a tap. */
#define CARD "ip link add name card master br0 type vxlan id 1 dstport 4789"

static const struct {
    const char *before, *after; /* Commands to run before and after the agent starts. */
    bool is_forwarded;
    bool stays_on; /* Cleanup leaves net.ipv4.ip_forward on. */
} hosts[] = {
    {PLAIN, ":", false, false},
    {PLAIN, "nft flush ruleset", false, false},
    {PLAIN, "ip link delete shoal0", false, false},
    {PLAIN " && echo 1 >/proc/sys/net/ipv4/ip_forward", ":", true, true},
    {PLAIN " && ip link add name vpn type vxlan id 1 dstport 4789", ":", false, false},
    /* Docker starts before or after the agent. */
    {BRIDGE, ":", true, true},
    {":", BRIDGE, true, true},
    /* The host's uplink is a bridge, or becomes one. */
    {BRIDGE " && " CARD, ":", false, false},
    {BRIDGE, CARD, false, false},
    {BRIDGE " && " DEFAULT_ROUTE, ":", false, false},
    {BRIDGE, DEFAULT_ROUTE, false, false},
};

START_TEST(only_a_router_forwards_for_other_hosts)
{
    struct fixture fixture;
    struct error error = ERROR_INIT;
    set_up(&fixture);
    run_in(fixture.node, hosts[_i].before);
    podnet_close(netns_network("10.77.2.0/24")); /* Acts like a killed agent. */
    fixture.network = netns_network("10.77.2.0/24");
    run_in(fixture.node, hosts[_i].after);
    reconcile(&fixture);
    expect_forwarding(&fixture, hosts[_i].is_forwarded);
    ck_assert_msg(podnet_destroy(fixture.network, &error) == 0, "%s", error.message);
    podnet_close(fixture.network);
    ck_assert_int_eq(system("grep -q 1 /proc/sys/net/ipv4/ip_forward") == 0, hosts[_i].stays_on);
    run_in(fixture.node, "test -z \"$(nft list ruleset)\"");
}
END_TEST

static const char *const notes[] = {
    "ip_forward=0,accept_redirects=0,be_liberal=0,close_wait=60",
    "ip_forward was 0, accept_redirects was 0, be_liberal was 0, close_wait was 60",
};

START_TEST(the_note_of_an_earlier_agent_is_honored)
{
    struct fixture fixture;
    struct error error = ERROR_INIT;
    char command[256];
    set_up(&fixture);
    run_in(fixture.node, PLAIN);
    podnet_close(netns_network("10.77.2.0/24"));
    TEXT_FORMAT(command, "ip link set shoal0 alias '%s'", notes[_i]);
    run_in(fixture.node, command);
    fixture.network = netns_network("10.77.2.0/24");
    TEXT_FORMAT(command, "ip link show shoal0 | grep -q 'alias %s$'", notes[0]);
    run_in(fixture.node, command);
    ck_assert_msg(podnet_destroy(fixture.network, &error) == 0, "%s", error.message);
    podnet_close(fixture.network);
    run_in(fixture.node, "grep -q 0 /proc/sys/net/ipv4/ip_forward");
}
END_TEST

/* With br_netfilter, which Docker may load, bridged frames pass the forward hook. */
START_TEST(an_uplink_keeps_bridging)
{
    struct fixture fixture;
    set_up(&fixture);
    run_in(fixture.left, "ip address add 10.2.0.3/24 dev eth0");
    run_in(fixture.node, BRIDGE " && " CARD " && ip address flush dev to-right && "
                                "ip link set to-right master br0");
    fixture.network = netns_network("10.77.2.0/24");
    expect_forwarding(&fixture, true);
    podnet_close(fixture.network);
}
END_TEST

#define CHAIN(table, name, hook, rest)                                                             \
    "table " table " { chain " name " { type filter hook " hook " priority 0; " rest "; }; }; "
#define IPTABLES_DROP CHAIN("ip filter", "FORWARD", "forward", "policy drop")

static const struct {
    const char *ruleset;
    unsigned traffic;
    const char *advice;
} firewalls[] = {
    {CHAIN("ip filter", "FORWARD", "forward", "policy accept"), FIREWALL_FORWARDED, ""},
    {CHAIN("ip6 host", "routed", "forward", "policy drop"), FIREWALL_FORWARDED, ""},
    {CHAIN("ip shoal0", "routed", "forward", "drop"), FIREWALL_FORWARDED, ""},
    {IPTABLES_DROP, FIREWALL_TO_NODE | FIREWALL_TUNNELS, ""},
    {CHAIN("inet host", "in", "input", "drop"), FIREWALL_TUNNELS,
     "nft 'insert rule inet host in udp dport 7601-7602 accept'"},
    {CHAIN("inet firewalld", "filter_INPUT", "input", "drop"), FIREWALL_TO_NODE, "shoal install"},
    {IPTABLES_DROP "table ip filter { chain ufw-user-input { accept; }; }", FIREWALL_FORWARDED,
     "shoal install"},
    {IPTABLES_DROP "table ip filter { chain DOCKER-USER { }; chain ufw-user-input { }; }",
     FIREWALL_FORWARDED,
     "iptables -I FORWARD -i sh+ -j ACCEPT; iptables -I FORWARD -o sh+ -j ACCEPT; "
     "iptables -A FORWARD -m conntrack --ctstate DNAT -j ACCEPT; "
     "iptables -A FORWARD -m connmark --mark 0x1000/0x1000 -j ACCEPT"},
};

START_TEST(the_advice_suits_the_firewall)
{
    struct firewall_survey survey;
    struct buf command = BUF_INIT, advice = BUF_INIT;
    buf_printf(&command, "echo '%s' | nft -f -", firewalls[_i].ruleset);
    run_in(netns_new(), buf_text(&command));
    firewall_survey_read(&survey);
    firewall_advise(&survey, firewalls[_i].traffic, &advice);
    ck_assert_str_eq(buf_text(&advice), firewalls[_i].advice);
    buf_fini(&command);
    buf_fini(&advice);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/forwarding");
    TCase *tcase = tcase_create("forwarding");
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, only_a_router_forwards_for_other_hosts, 0, (int)ARRAY_LENGTH(hosts));
    tcase_add_loop_test(tcase, the_note_of_an_earlier_agent_is_honored, 0, ARRAY_LENGTH(notes));
    tcase_add_test(tcase, an_uplink_keeps_bridging);
    tcase_add_loop_test(tcase, the_advice_suits_the_firewall, 0, (int)ARRAY_LENGTH(firewalls));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
