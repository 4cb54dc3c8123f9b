/* Tests the state and the deadline of a missing pod (proto/placement.md 4.1). */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "src/core/controllers/scheduling/vacancy_state.h"

#define NEVER BOOT_MS_NEVER
/* Every vacancy appears at 100 s. */
#define POD        .open_boot_ms = 100000, .can_be_offered = true
#define NEW_POD    POD, .is_first_pod = true, .is_write_recent = true
#define SUBMITTED  .submitted_until_boot_ms = 110000
#define REPLACES   .previous_node = 7
#define ROOM_AT(t) .room = ROOM_GAINED, .room_boot_ms = (t)

/* Each story lists all statuses of a vacancy that no node fills, from deadline to deadline. */
static const struct story {
    const char *name;
    struct vacancy vacancy;
    struct vacancy_facts facts;
    struct vacancy_status statuses[6];
    uint32_t congestion;
    bool is_catching_up;
} stories[] = {
    {"a lost pod", {}, {POD}, .statuses = {{VACANCY_OPEN, 100000}}},
    {"a lost pod that backs off",
     {},
     {.open_boot_ms = 120000, .can_be_offered = true},
     .statuses = {{VACANCY_DEFERRED, 120000}, {VACANCY_OPEN, 120000}}},
    {"a lost pod after a restart",
     {},
     {POD},
     {{VACANCY_CATCHING_UP, NEVER}},
     .is_catching_up = true},
    {"a pod that was lost before the node caught up",
     {},
     {.open_boot_ms = 50000, .heal_since_boot_ms = 99000},
     .statuses = {{VACANCY_OPEN, 99000}}},
    {"a new pod on its writer",
     {},
     {NEW_POD, SUBMITTED, .is_writer = true},
     .statuses = {{VACANCY_OFFERING, 110000}, {VACANCY_OPEN, 101000}}},
    {"a new pod on a writer that is catching up",
     {},
     {NEW_POD, SUBMITTED, .is_writer = true},
     {{VACANCY_OFFERING, 110000}, {VACANCY_CATCHING_UP, NEVER}},
     .is_catching_up = true},
    {"a new pod elsewhere",
     {},
     {NEW_POD},
     .statuses = {{VACANCY_DEFERRED, 101000}, {VACANCY_OPEN, 101000}}},
    {"a new pod of an old write",
     {},
     {POD, .is_first_pod = true},
     .statuses = {{VACANCY_OPEN, 100000}}},
    {"a slot that is empty since an edit",
     {},
     {POD, SUBMITTED, .is_empty_since_edit = true, .is_write_recent = true},
     .statuses = {{VACANCY_DEFERRED, 101000}, {VACANCY_OPEN, 101000}}},
    {"a DaemonSet's pod",
     {REPLACES},
     {.open_boot_ms = 100000, .has_old_pod = true},
     .statuses = {{VACANCY_OPEN, 100000}}},
    {"a replacement on the old pod's node",
     {REPLACES},
     {POD, .has_old_pod = true},
     .statuses = {{VACANCY_OFFERING, 103000}, {VACANCY_DEFERRED, 104000}, {VACANCY_OPEN, 104000}}},
    {"a replacement in a congested cluster",
     {REPLACES},
     {POD, .has_old_pod = true},
     {{VACANCY_OFFERING, 106000}, {VACANCY_DEFERRED, 108000}, {VACANCY_OPEN, 108000}},
     .congestion = 1},
    {"a replacement elsewhere",
     {REPLACES},
     {POD},
     .statuses = {{VACANCY_DEFERRED, 104000}, {VACANCY_OPEN, 104000}}},
    {"a replacement that is blocked",
     {REPLACES, .is_blocked = true},
     {POD, .has_old_pod = true},
     .statuses = {{VACANCY_BLOCKED, NEVER}}},
    {"a move on the pod's node",
     {REPLACES, .is_optional = true},
     {POD, .has_old_pod = true, .moves_anywhere = true},
     .statuses = {{VACANCY_OFFERING, NEVER}}},
    {"a move to one particular node",
     {REPLACES, .is_optional = true},
     {POD, .has_old_pod = true},
     .statuses = {{VACANCY_OPTIONAL, NEVER}}},
    {"a new pod without room",
     {.room = ROOM_LACKING},
     {NEW_POD, SUBMITTED},
     .statuses = {{VACANCY_QUEUED, NEVER}}},
    {"a pod with a place, on its proposer",
     {ROOM_AT(100000)},
     {POD, .proposes_for_queue = true},
     .statuses = {{VACANCY_OFFERING, 103000}, {VACANCY_OPEN, 101000}}},
    {"a pod with a place, on an earlier writer",
     {ROOM_AT(100000)},
     {NEW_POD, SUBMITTED},
     .statuses = {{VACANCY_DEFERRED, 101000}, {VACANCY_OPEN, 101000}}},
    {"a replacement with a place, on both of its proposers",
     {REPLACES, ROOM_AT(100000)},
     {POD, .has_old_pod = true, .proposes_for_queue = true},
     .statuses = {{VACANCY_OFFERING, 103000},
                  {VACANCY_WILL_OFFER, 104000},
                  {VACANCY_OFFERING, 107000},
                  {VACANCY_OPEN, 105000}}},
};

static bool is_final(struct vacancy_status status)
{
    return status.state == VACANCY_OPEN || status.deadline_boot_ms == NEVER;
}

START_TEST(a_vacancy_goes_through_its_states)
{
    const struct story *story = &stories[_i];
    struct control_view view = {
        .now.boot_ms = 100000, .congestion = story->congestion, .may_heal = !story->is_catching_up};
    for (const struct vacancy_status *expected = story->statuses;; expected++) {
        const struct vacancy_status status =
            vacancy_status_of(&view, &story->vacancy, &story->facts);
        ck_assert_msg(status.state == expected->state &&
                          status.deadline_boot_ms == expected->deadline_boot_ms,
                      "%s: at %llu, the state is %d until %llu", story->name,
                      (unsigned long long)view.now.boot_ms, status.state,
                      (unsigned long long)status.deadline_boot_ms);
        if (is_final(status))
            break;
        view.now.boot_ms = status.deadline_boot_ms;
    }
}
END_TEST

static bool take_bit(uint32_t *bits)
{
    const bool bit = *bits & 1;
    *bits >>= 1;
    return bit;
}

/* Returns false if the state changes before its deadline, for the facts that `bits` selects. */
static bool lasts_until_its_deadline(uint32_t bits)
{
    struct control_view view = {.may_heal = take_bit(&bits)};
    struct vacancy vacancy = {.room_boot_ms = take_bit(&bits) ? 100000 : 102000};
    struct vacancy_facts facts = {.heal_since_boot_ms = 100000};
    vacancy.room = take_bit(&bits) ? ROOM_GAINED : ROOM_NEVER_LACKED;
    vacancy.is_optional = take_bit(&bits);
    facts.has_old_pod = take_bit(&bits);
    vacancy.previous_node = take_bit(&bits) || facts.has_old_pod ? 7 : 0;
    facts.open_boot_ms = take_bit(&bits) ? 90000 : 105000;
    facts.submitted_until_boot_ms = take_bit(&bits) ? 110000 : 0;
    facts.can_be_offered = take_bit(&bits);
    facts.is_first_pod = take_bit(&bits);
    facts.is_write_recent = take_bit(&bits);
    facts.is_writer = take_bit(&bits);
    facts.moves_anywhere = take_bit(&bits);
    facts.proposes_for_queue = take_bit(&bits);
    struct vacancy_status last = {VACANCY_BLOCKED, 0};
    for (view.now.boot_ms = 100000; view.now.boot_ms < 115000; view.now.boot_ms += 500) {
        const struct vacancy_status status = vacancy_status_of(&view, &vacancy, &facts);
        if ((is_final(last) || view.now.boot_ms < last.deadline_boot_ms) &&
            (status.state != last.state || status.deadline_boot_ms != last.deadline_boot_ms))
            return false;
        last = status;
    }
    return true;
}

/* A workload sleeps until the deadline, so it would miss an earlier change. This also runs the
 * function's own assertions on all combinations of the facts. */
START_TEST(time_changes_no_state_before_its_deadline)
{
    for (uint32_t bits = 0; bits < 1u << 14; bits++)
        if (!lasts_until_its_deadline(bits))
            ck_abort_msg("facts %#x", bits);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/vacancy_state");
    TCase *tcase = tcase_create("vacancy_state");
    tcase_add_loop_test(tcase, a_vacancy_goes_through_its_states, 0, ARRAY_LENGTH(stories));
    tcase_add_test(tcase, time_changes_no_state_before_its_deadline);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
