/* Tests voter selection, quorums and roster precedence (proto/registers.md 4). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/prng.h"
#include "register/roster.h"

static struct register_roster make(const char *voters, const char *next)
{
    struct register_roster roster = {.origin = 1, .epoch = 3};
    for (const char *at = voters; *at != '\0'; at++)
        roster.voters[roster.voters_count++] = (uint64_t)(*at - 'a' + 1);
    for (const char *at = next; *at != '\0'; at++)
        roster.next[roster.next_count++] = (uint64_t)(*at - 'a' + 1);
    register_roster_validate(&roster);
    return roster;
}

static const struct {
    const char *voters, *next, *responses;
    bool of_old, met;
} quorums[] = {
    {"a", "", "a", false, true},
    {"a", "", "b", false, false},
    {"abc", "", "ab", false, true},
    {"abc", "", "a", false, false},
    {"abc", "", "ade", false, false},
    {"abcde", "", "abc", false, true},
    {"abcde", "", "ab", false, false},
    {"ab", "", "a", false, false},
    {"ab", "", "ab", false, true},
    {"abcdefg", "", "abcd", false, true},
    {"abcdefg", "", "abc", false, false},
    /* A joint roster requires a majority of the old voters and of the new ones. */
    {"abc", "abd", "ab", false, true},
    {"abc", "cde", "ab", false, false},
    {"abc", "cde", "de", false, false},
    {"abc", "cde", "acd", false, true},
    {"a", "abc", "ab", false, true},
    {"a", "abc", "bc", false, false},
    /* The old voters alone decide the next roster. */
    {"abc", "cde", "ab", true, true},
    {"abc", "cde", "cde", true, false},
};

START_TEST(counts_majorities)
{
    struct register_roster roster = make(quorums[_i].voters, quorums[_i].next);
    struct register_quorum quorum;
    uint32_t answered = 0;
    register_quorum_of(&roster, quorums[_i].of_old, &quorum);
    for (const char *at = quorums[_i].responses; *at != '\0'; at++)
        answered |= register_quorum_bit(&quorum, (uint64_t)(*at - 'a' + 1));
    ck_assert_int_eq(register_quorum_is_met(&quorum, answered), quorums[_i].met);
}
END_TEST

/* Safety depends on this property: any two quorums of a roster intersect, and a quorum of a joint
 * roster intersects any quorum of either half. */
START_TEST(any_two_quorums_intersect)
{
    struct prng prng;
    prng_seed(&prng, (uint64_t)_i + 1);
    struct register_roster joint = {.origin = 1, .epoch = 1};
    for (uint64_t node = 1; node <= 9; node++) {
        if (prng_below(&prng, 2) == 0 && joint.voters_count < ROSTER_VOTERS_MAX)
            joint.voters[joint.voters_count++] = node;
        if (prng_below(&prng, 2) == 0 && joint.next_count < ROSTER_VOTERS_MAX)
            joint.next[joint.next_count++] = node;
    }
    if (joint.voters_count == 0 || joint.next_count == 0)
        return;
    struct register_roster before = joint;
    struct register_roster after = joint;
    before.next_count = after.next_count = 0;
    memcpy(after.voters, joint.next, sizeof(after.voters));
    after.voters_count = joint.next_count;
    struct register_roster rosters[] = {before, joint, after};
    for (int tries = 0; tries < 2000; tries++) {
        size_t first = prng_below(&prng, 3);
        size_t second = first == 1 ? prng_below(&prng, 3) : prng_below(&prng, 2) == 0 ? first : 1;
        uint64_t sets[2] = {prng_next(&prng), prng_next(&prng)};
        size_t which[2] = {first, second};
        bool both = true;
        for (int i = 0; i < 2; i++) {
            struct register_quorum quorum;
            uint32_t answered = 0;
            register_quorum_of(&rosters[which[i]], false, &quorum);
            for (uint64_t node = 1; node <= 9; node++)
                if ((sets[i] >> node & 1) != 0)
                    answered |= register_quorum_bit(&quorum, node);
            both = both && register_quorum_is_met(&quorum, answered);
        }
        if (both)
            ck_assert_uint_ne(sets[0] & sets[1] & 0x3fe, 0);
    }
}
END_TEST

START_TEST(the_newer_roster_wins)
{
    struct register_roster one = make("abc", "");
    struct register_roster other = one;
    struct register_roster none = {.epoch = 0};
    ck_assert(!register_roster_supersedes(&one, &other));
    other.epoch++;
    ck_assert(register_roster_supersedes(&other, &one));
    ck_assert(!register_roster_supersedes(&one, &other));
    one.resets = 1; /* whatever the old voters decided since */
    ck_assert(register_roster_supersedes(&one, &other));
    ck_assert(register_roster_supersedes(&one, &none));
    ck_assert(!register_roster_supersedes(&none, &one));
    struct register_roster foreign = make("x", "");
    foreign.origin = 2;
    foreign.epoch = 100;
    ck_assert_msg(register_roster_supersedes(&one, &foreign),
                  "a newcomer's roster of one must not take over");
    ck_assert(!register_roster_supersedes(&foreign, &one));
}
END_TEST

START_TEST(invalid_rosters_are_rejected)
{
    uint64_t bad[][3] = {{1, 1, 2}, {2, 1, 3}, {0, 1, 2}};
    for (size_t i = 0; i < 3; i++) {
        struct register_roster roster = {.epoch = 0};
        struct wire_roster wire = {.origin = 1, .epoch = 1, .voters = bad[i], .voters_count = 3};
        ck_assert(!register_roster_of_wire(&wire, &roster));
    }
    uint64_t good[] = {1, 2, 9};
    struct register_roster roster;
    struct wire_roster wire = {.origin = 1, .epoch = 1, .voters = good, .voters_count = 3};
    ck_assert(register_roster_of_wire(&wire, &roster));
    ck_assert(register_roster_is_voter(&roster, 9) && !register_roster_is_voter(&roster, 3));
}
END_TEST

/* In `members`, a lowercase letter is a stable node, an uppercase letter is live but new, and "-x"
 * is gone. A digit is the handicap of the next node, from 0 for a remote one. */
static const struct {
    const char *voters, *members;
    size_t size;
    const char *wants; /* Nodes that must be among the voters. */
} plans[] = {
    {"a", "a", 1, "a"},
    {"a", "ab", 1, "a"}, /* A roster of two would lose its majority with either node. */
    {"a", "abc", 3, "abc"},
    {"a", "abC", 1, "a"}, /* A new node does not vote yet. */
    {"abc", "abcd", 3, "abc"},
    {"abc", "abcde", 5, "abcde"},
    {"abcde", "abcdefghi", 7, "abcde"},
    {"abc", "ab-cd", 3, "abd"}, /* A lost voter is replaced. */
    {"abc", "ab-c", 1, ""},     /* Without a replacement, the roster shrinks. */
    {"abcde", "abcd-e", 3, ""},
    {"abc", "aBC", 3, "abc"},    /* Unresponsive voters keep their votes. */
    {"abc", "-a-b-c", 3, "abc"}, /* No replacement is available. */
    {"abc", "ab3C", 3, "abc"},   /* A dead voter stays until it can be replaced. */
    {"abcde", "abc3D3E", 5, "abcde"},
    {"abc", "ab3C1d", 3, "abd"},
    {"abc", "ab3Cde", 3, "ab"},
    {"abc", "1ab3Cd", 3, "abd"},
    {"abc", "-a1b3C", 1, "b"},
    {"a", "1ab", 1, "b"}, /* A cordon or shutdown moves the vote. */
    {"a", "1aB", 1, "a"},
    {"a", "1a1b", 1, "a"},
    {"a", "2a1b", 1, "b"},
    {"abc", "2a1bc", 3, "abc"},
    {"abc", "1abcd", 3, "bcd"},
    {"abc", "0abcd", 3, "bcd"},
    {"a", "1a0b", 1, "b"},
};

START_TEST(plans_the_voters)
{
    struct register_roster roster = make(plans[_i].voters, "");
    struct register_member members[16];
    size_t count = 0;
    bool gone = false;
    enum register_handicap handicap = REGISTER_FIT;
    for (const char *at = plans[_i].members; *at != '\0'; at++) {
        bool fresh = *at >= 'A' && *at <= 'Z';
        if (*at >= '0' && *at <= '3') {
            handicap = (enum register_handicap)(REGISTER_REMOTE + (*at - '0'));
            continue;
        }
        if (*at == '-') {
            gone = true;
            continue;
        }
        members[count++] = (struct register_member){.node = (uint64_t)((*at | 32) - 'a' + 1),
                                                    .live = !gone,
                                                    .stable = !gone && !fresh,
                                                    .gone = gone,
                                                    .handicap = handicap};
        handicap = REGISTER_FIT;
        gone = false;
    }
    uint64_t voters[ROSTER_VOTERS_MAX];
    size_t size = register_roster_plan(&roster, members, count, voters);
    ck_assert_uint_eq(size, plans[_i].size);
    for (const char *at = plans[_i].wants; *at != '\0'; at++) {
        bool found = false;
        for (size_t i = 0; i < size; i++)
            found = found || voters[i] == (uint64_t)(*at - 'a' + 1);
        ck_assert_msg(found, "%c should vote", *at);
    }
    for (size_t i = 1; i < size; i++)
        ck_assert_uint_lt(voters[i - 1], voters[i]);
}
END_TEST

START_TEST(voters_are_spread_across_zones)
{
    struct register_roster roster = make("a", "");
    struct register_member members[] = {
        {.node = 1, .zone_hash = 7, .live = true, .stable = true},
        {.node = 2, .zone_hash = 7, .live = true, .stable = true},
        {.node = 3, .zone_hash = 7, .live = true, .stable = true},
        {.node = 4, .zone_hash = 8, .live = true, .stable = true},
    };
    uint64_t voters[ROSTER_VOTERS_MAX];
    ck_assert_uint_eq(register_roster_plan(&roster, members, 4, voters), 3);
    ck_assert_uint_eq(voters[0], 1);
    ck_assert_uint_eq(voters[2], 4);
    roster = make("abd", "");
    members[3].handicap = REGISTER_CORDONED;
    ck_assert_uint_eq(register_roster_plan(&roster, members, 4, voters), 3);
    ck_assert_uint_eq(voters[2], 4);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/register/roster");
    TCase *tcase = tcase_create("roster");
    tcase_add_loop_test(tcase, counts_majorities, 0, (int)ARRAY_LENGTH(quorums));
    tcase_add_loop_test(tcase, any_two_quorums_intersect, 0, 50);
    tcase_add_test(tcase, the_newer_roster_wins);
    tcase_add_test(tcase, invalid_rosters_are_rejected);
    tcase_add_loop_test(tcase, plans_the_voters, 0, (int)ARRAY_LENGTH(plans));
    tcase_add_test(tcase, voters_are_spread_across_zones);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
