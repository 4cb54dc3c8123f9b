/* Tests how members appear to the pod network. The linker replaces the core (--wrap, see
 * meson.build). */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "shoal/paths.h"
#include "src/agent/addresses/peer_nodes.h"

enum { SELF = 1, PEER, RELAY };
enum trait { PUBLIC = 1, NAT = 2, ENCRYPTS = 4, NO_KEY = 8 };

static struct wire_member records[RELAY + 1];
static struct core_link peer_link;

typeof(core_self) __wrap_core_self;
typeof(core_member_record) __wrap_core_member_record;
typeof(core_link) __wrap_core_link;

uint64_t __wrap_core_self(const struct core *core)
{
    return SELF;
}

const struct wire_member *__wrap_core_member_record(const struct core *core, uint64_t node)
{
    return &records[node];
}

struct core_link __wrap_core_link(const struct core *core, uint64_t node)
{
    return peer_link;
}

static void describe(uint8_t node, unsigned traits)
{
    static const uint8_t key[PODNET_KEY_BYTES] = {1};
    static const uint8_t subnets[][5] = {
        [SELF] = {10, 128, 1, 0, 24}, {10, 128, 2, 0, 24}, {10, 128, 3, 0, 24}};
    records[node] = (struct wire_member){
        .node = node,
        .address = {.ip = {[10] = 0xff, 0xff, traits & PUBLIC ? 203 : 10, 0, 113, node}, .port = 7},
        .pod_subnet = {subnets[node], sizeof(subnets[node])},
        .tunnel_key = {key, traits & NO_KEY ? 0 : sizeof(key)},
        .wireguard_only = traits & ENCRYPTS,
        .behind_nat = traits & NAT};
}

static const struct {
    unsigned one, other, relay;
    bool is_used;
} trios[] = {
    {0, 0, 0, true},
    {NO_KEY, NO_KEY, NO_KEY, true},
    {NAT, NAT, PUBLIC, true},
    {NAT, 0, PUBLIC, true},
    {ENCRYPTS, ENCRYPTS, 0, true},
    /* One hop would be unencrypted. */
    {ENCRYPTS, 0, 0, false},
    {PUBLIC, 0, 0, false},
    {NAT, 0, 0, false},
    {NAT, NO_KEY, PUBLIC, false},
    {PUBLIC, PUBLIC, PUBLIC | NO_KEY, false},
};

START_TEST(both_ends_use_a_relay_only_if_it_keeps_the_encryption)
{
    peer_link = (struct core_link){.path = CORE_PATH_RELAY, .relay = RELAY};
    describe(RELAY, trios[_i].relay);
    for (int end = 0; end < 2; end++) {
        describe(end == 0 ? SELF : PEER, trios[_i].one);
        describe(end == 0 ? PEER : SELF, trios[_i].other);
        const struct podnet_node node = peer_node_of(NULL, &records[PEER]);
        ck_assert_int_eq(node.relay.ip[14], trios[_i].is_used ? RELAY : 0);
        ck_assert(node.encrypts || !((trios[_i].one | trios[_i].other) & NAT));
    }
}
END_TEST

static void expect_address(uint8_t node, const char *expected)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    const struct address address = peer_node_address(NULL, &records[node]);
    ck_assert_str_eq(address_format(&address, text), expected);
}

START_TEST(an_agent_without_a_direct_path_is_reached_at_its_gateway)
{
    peer_link = (struct core_link){.relay = 0};
    describe(SELF, NAT);
    expect_address(SELF, "10.0.113.1:7");
    describe(PEER, NAT);
    expect_address(PEER, "10.128.2.1:7");
    describe(PEER, 0);
    expect_address(PEER, "10.0.113.2:7");
    peer_link.relay = RELAY;
    expect_address(PEER, "10.128.2.1:7");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/peer_nodes");
    TCase *cases = tcase_create("peer_nodes");
    tcase_add_loop_test(cases, both_ends_use_a_relay_only_if_it_keeps_the_encryption, 0,
                        ARRAY_LENGTH(trios));
    tcase_add_test(cases, an_agent_without_a_direct_path_is_reached_at_its_gateway);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
