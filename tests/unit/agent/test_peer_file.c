/* Tests when a node records its peers. The linker replaces the core (--wrap, see meson.build). */
#include <check.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/uninstall.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/peer_file.h"

static uint16_t peer_port; /* Of the only peer, or 0. */
static bool has_synchronized;

typeof(core_next_member) __wrap_core_next_member;
typeof(core_has_synchronized) __wrap_core_has_synchronized;

const struct core_member *__wrap_core_next_member(struct core_members_walk *walk)
{
    static struct wire_member record;
    if (walk->index++ > 0 || peer_port == 0)
        return NULL;
    record = (struct wire_member){.address = {.ip = {0xfd, [15] = 2}, .port = peer_port}};
    walk->member = (struct core_member){.record = &record, .status = CORE_MEMBER_ALIVE};
    return &walk->member;
}

bool __wrap_core_has_synchronized(const struct core *core)
{
    return has_synchronized;
}

START_TEST(only_the_first_peer_is_recorded_before_the_node_has_synchronized)
{
    static const struct agent_options options = {.data_dir = "."};
    static const struct agent agent = {.options = &options, .cluster_id = "cluster"};
    char directory[] = "/tmp/shoal-peers-XXXXXX";
    struct address peers[PEER_FILE_PEERS_MAX];
    ck_assert(mkdtemp(directory) != NULL && chdir(directory) == 0);
    peer_file_member_changed(&agent);
    ck_assert(!agent_has_peers("."));
    peer_port = 1;
    peer_file_member_changed(&agent);
    ck_assert(agent_has_peers("."));
    peer_port = 2;
    peer_file_member_changed(&agent);
    peer_file_update(&agent);
    ck_assert(peer_file_list(&agent, peers) == 1 && peers[0].port == 1);
    has_synchronized = true;
    peer_file_update(&agent);
    ck_assert(peer_file_list(&agent, peers) == 1 && peers[0].port == 2);
    ck_assert(unlink("peers") == 0 && rmdir(directory) == 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/peer_file");
    TCase *cases = tcase_create("peer_file");
    tcase_add_test(cases, only_the_first_peer_is_recorded_before_the_node_has_synchronized);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
