/* Tests volume state assessment, with examples and with properties over all combinations of
 * facts. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "volume/trash.h"

enum { SELF = 1, FORMER, OTHER };

#define MINE(...)  {.pvc = "c", .nodes = {SELF}, .policy_version = 7, __VA_ARGS__}
#define FOUND(...) {.pvc = "c", .nodes = {FORMER}, __VA_ARGS__}
#define BOUND(...)                                                                                 \
    {                                                                                              \
        .pvc.exists = true, .binding = {.names_volume = true, __VA_ARGS__ }                        \
    }
#define DELETED(...) {.pvc.deleted = true, __VA_ARGS__}
#define GONE         .presence = VOLUME_NODE_GONE

static const struct example {
    const char *title;
    struct volume_manifest manifest;
    struct volume_facts facts;
    enum volume_state state;
} examples[] = {
    {"bound", MINE(), BOUND(.node = SELF), VOLUME_BOUND},
    {"an earlier copy during a failover", MINE(.stale = true),
     BOUND(.node = SELF, .promoting = true), VOLUME_ORPHANED},
    {"deleted", MINE(), DELETED(.pv.deleted_version = 7), VOLUME_DELETED},
    {"deleted, but in use", MINE(), DELETED(.pv.deleted_version = 7, .in_use = true),
     VOLUME_RELEASED},
    {"retained", MINE(), DELETED(.pv = {.version = 8, .retains = true}), VOLUME_RELEASED},
    {"retained, without a PV", MINE(.retain = true), DELETED(.pv.deleted_version = 7),
     VOLUME_ORPHANED},
    {"a change of policy was missed", MINE(), DELETED(.pv.deleted_version = 8), VOLUME_ORPHANED},
    {"the tombstones have expired", MINE(), {.in_use = false}, VOLUME_ORPHANED},
    {"only the PV was deleted", MINE(), {.pv.deleted_version = 7}, VOLUME_ORPHANED},
    {"a displaced copy", MINE(.stale = true), DELETED(.pv.deleted_version = 7), VOLUME_ORPHANED},
    {"an abandoned restore", {.pvc = "c", .restore_of = "u"}, DELETED(), VOLUME_DELETED},
    {"a restore that was abandoned during its adoption",
     {.pvc = "c", .restore_of = "u", .stale = true},
     DELETED(),
     VOLUME_DELETED},
    {"moved", MINE(), BOUND(.node = OTHER, .confirms_receipt = true), VOLUME_MOVED},
    {"the receipt of a canceled move, after the state was lost", FOUND(),
     BOUND(.node = FORMER, .confirms_receipt = true, GONE), VOLUME_RECOVERED},
    {"bound elsewhere without a receipt", MINE(), BOUND(.node = OTHER), VOLUME_ORPHANED},
    {"moving here", {.pvc = "c"}, BOUND(.node = OTHER, .moving_to = SELF), VOLUME_INCOMING},
    {"the state was lost", FOUND(), BOUND(.node = FORMER, GONE), VOLUME_RECOVERED},
    {"too early to tell", FOUND(), BOUND(.node = FORMER), VOLUME_UNDECIDED},
    {"a clone", FOUND(), BOUND(.node = FORMER, .presence = VOLUME_NODE_UP), VOLUME_ORPHANED},
    {"a clone whose original died later", FOUND(.stale = true), BOUND(.node = FORMER, GONE),
     VOLUME_ORPHANED},
    {"files copied to another node", FOUND(.inode = 5), BOUND(.node = FORMER, GONE),
     VOLUME_ORPHANED},
    {"files restored on their node", FOUND(.inode = 5),
     BOUND(.node = FORMER, .names_host = true, GONE), VOLUME_RECOVERED},
    {"left by a move", FOUND(), BOUND(.node = OTHER, GONE), VOLUME_ORPHANED},
    {"older than a move away and back", FOUND(), BOUND(.node = FORMER, .moved_digest = 9, GONE),
     VOLUME_ORPHANED},
    {"an old manifest on its node",
     {.pvc = "c"},
     BOUND(.node = FORMER, .names_host = true, GONE),
     VOLUME_RECOVERED},
    {"an old manifest on another node", {.pvc = "c"}, BOUND(.node = FORMER, GONE), VOLUME_ORPHANED},
};

static const struct {
    struct volume_manifest manifest;
    struct volume_facts facts;
    bool is_former;
} formers[] = {
    {MINE(), BOUND(.node = OTHER), true},
    {MINE(.stale = true), DELETED(.pv.deleted_version = 7), true},
    {MINE(.history.revision = 2), BOUND(.node = OTHER, .history.revision = 1), false},
    {MINE(.stale = true), {.in_use = false}, false},
    {MINE(.retain = true), DELETED(.pv.deleted_version = 7), false},
    {FOUND(), BOUND(.node = FORMER, .presence = VOLUME_NODE_UP), false},
};

START_TEST(an_orphan_needs_no_decision_only_if_it_was_replaced)
{
    struct volume_manifest manifest = formers[_i].manifest;
    struct volume_facts facts = formers[_i].facts;
    facts.self = SELF;
    ck_assert_int_eq(volume_assess(&manifest, &facts).state, VOLUME_ORPHANED);
    ck_assert_int_eq(volume_is_former(&manifest, &facts), formers[_i].is_former);
}
END_TEST

START_TEST(examples_have_their_states)
{
    struct example example = examples[_i];
    example.facts.self = SELF;
    enum volume_state state = volume_assess(&example.manifest, &example.facts).state;
    ck_assert_msg(state == example.state, "%s: %s", example.title, volume_state_name(state));
}
END_TEST

START_TEST(only_an_edit_undoes_retain)
{
    struct volume_manifest manifest = MINE(.retain = true);
    (void)volume_assess(&manifest, &(struct volume_facts){.pv.version = 8});
    ck_assert(manifest.retain);
    (void)volume_assess(&manifest, &(struct volume_facts){.pv = {.version = 9, .edited = true}});
    ck_assert(!manifest.retain && manifest.policy_version == 9);
}
END_TEST

/* The PersistentVolume predates the adoption, or comes from an older backup. */
START_TEST(an_earlier_edit_does_not_undo_retain)
{
    struct volume_manifest manifest = {.pvc = "c", .retain = true, .policy_version = _i ? 9 : 0};
    struct volume_facts facts = BOUND(.node = SELF);
    facts.self = SELF;
    facts.pv.edited = true;
    for (facts.pv.version = 7; facts.pv.version <= 8; facts.pv.version++) {
        (void)volume_assess(&manifest, &facts);
        ck_assert(manifest.retain);
    }
}
END_TEST

/* The volume failed over from FORMER to OTHER at revision 3, and then to this node. */
START_TEST(only_the_last_copy_is_ahead_of_a_restored_binding)
{
    struct volume_manifest last = {.pvc = "c"}, earlier = {.pvc = "c", .history = {9, 3, 2}};
    struct volume_facts current = BOUND(.node = SELF, .history = {9, 5, 4});
    struct volume_facts restored = BOUND(.node = FORMER, .history = {9, 1, 0}, GONE);
    current.self = restored.self = SELF;
    ck_assert(!volume_assess(&last, &current).is_ahead);
    current.self = OTHER;
    ck_assert(!volume_assess(&earlier, &current).is_ahead);
    for (int i = 0; i < 2; i++) {
        struct volume_verdict verdict = volume_assess(&last, &restored);
        ck_assert(verdict.is_ahead && verdict.state == VOLUME_ORPHANED);
        ck_assert(!volume_assess(&earlier, &restored).is_ahead);
    }
    restored.binding.history.created_wall_ms++; /* Another PVC with the same UID. */
    ck_assert(!volume_assess(&last, &restored).is_ahead);
}
END_TEST

START_TEST(a_bound_copy_keeps_its_history_until_the_binding_has_caught_up)
{
    static const struct volume_history bindings[] = {{9, 2, 2}, {9, 6, 2}, {9, 7, 4}};
    struct volume_manifest manifest = MINE(.history = {9, 5, 4});
    for (size_t i = 0; i < 3; i++) {
        struct volume_facts facts = BOUND(.node = SELF, .history = bindings[i]);
        facts.self = SELF;
        ck_assert(volume_assess(&manifest, &facts).is_ahead == (i < 2));
        ck_assert_uint_eq(manifest.history.revision, i < 2 ? 5 : 7);
    }
}
END_TEST

/* Takes one digit of the given base from `*number`. */
static unsigned pick(unsigned *number, unsigned base)
{
    unsigned digit = *number % base;
    *number /= base;
    return digit;
}

/* Returns false once `number` is beyond the last combination. */
static bool combine(unsigned number, struct volume_manifest *manifest, struct volume_facts *facts)
{
    *manifest = (struct volume_manifest){.pvc = "c"};
    *facts = (struct volume_facts){.self = SELF};
    manifest->retain = pick(&number, 2);
    manifest->stale = pick(&number, 2);
    manifest->restore_of[0] = (char)pick(&number, 2);
    manifest->policy_version = pick(&number, 2);
    manifest->nodes[0] = pick(&number, 3);
    facts->in_use = pick(&number, 2);
    facts->has_snapshots = pick(&number, 2);
    facts->pvc.exists = pick(&number, 2);
    facts->pvc.deleted = pick(&number, 2);
    facts->binding.node = pick(&number, 4);
    facts->binding.names_volume = pick(&number, 2);
    facts->binding.names_host = pick(&number, 2);
    facts->binding.presence = (enum volume_presence)pick(&number, 3);
    facts->binding.moving_to = pick(&number, 2);
    facts->binding.confirms_receipt = pick(&number, 2);
    facts->pv.version = pick(&number, 2);
    facts->pv.retains = pick(&number, 2);
    facts->pv.deleted_version = pick(&number, 3);
    return number == 0;
}

static bool obeys_the_laws(const struct volume_manifest *before, const struct volume_facts *facts)
{
    struct volume_manifest manifest = *before;
    enum volume_state state = volume_assess(&manifest, facts).state;
    struct volume_proof *tombstone = volume_proof_of_tombstone("a", &manifest, facts);
    struct volume_proof *move = volume_proof_of_move("a", &manifest, facts);
    bool deleted = tombstone != NULL, moved = move != NULL;
    bool was_current = !before->stale && !facts->in_use;
    mem_free(tombstone);
    mem_free(move);
    if (deleted != (state == VOLUME_DELETED) || moved != (state == VOLUME_MOVED))
        return false;
    if (deleted && before->restore_of[0] != '\0')
        return !facts->in_use && facts->pvc.deleted && !facts->pvc.exists && !before->retain;
    if (deleted)
        return was_current && facts->pvc.deleted && !before->retain && before->policy_version != 0;
    if (moved)
        return was_current && facts->binding.confirms_receipt && !facts->has_snapshots &&
               facts->binding.node > SELF && facts->binding.node != before->nodes[0];
    return state != VOLUME_RECOVERED ||
           (was_current && facts->binding.presence == VOLUME_NODE_GONE &&
            facts->binding.names_volume);
}

START_TEST(data_is_deleted_or_taken_over_only_with_evidence)
{
    struct volume_manifest manifest;
    struct volume_facts facts;
    for (unsigned number = 0; combine(number, &manifest, &facts); number++)
        if (!obeys_the_laws(&manifest, &facts))
            ck_abort_msg("combination %u", number);
}
END_TEST

START_TEST(only_a_former_volume_with_nothing_else_is_demoted)
{
    const struct volume_manifest former = {
        .stale = _i != 1, .nodes = {_i != 2}, .history.revision = _i == 3};
    const struct volume_facts known = {
        .self = 1,
        .in_use = _i == 4,
        .has_snapshots = _i == 5,
        .binding = {.names_volume = _i != 6, .node = _i == 7 ? 1 : 2}};
    ck_assert(volume_may_demote(&former, &known) == (_i == 0));
}
END_TEST

START_TEST(a_former_volume_is_deleted_only_if_the_pvc_continues_from_its_files)
{
    const struct volume_manifest former = {.stale = _i != 1,
                                           .nodes = {SELF},
                                           .differs = _i == 2,
                                           .loss = _i == 3 ? VOLUME_LOST_COPY : VOLUME_NOT_LOST};
    const struct volume_facts known = {.self = SELF,
                                       .in_use = _i == 4,
                                       .has_snapshots = _i == 5,
                                       .has_current_replica = _i != 6,
                                       .binding = {.names_volume = true,
                                                   .node = _i == 7 ? SELF : OTHER,
                                                   .promoting = _i == 8,
                                                   .moving_to = _i == 9 ? SELF : 0,
                                                   .history.epoch = _i == 10 ? 6 : 4},
                                       .failover = {.epoch = 4, .digest = _i == 11 ? 0 : 77}};
    const uint64_t digest = _i == 12 ? 78 : known.failover.digest;
    MEM_AUTO struct volume_proof *proof = volume_proof_of_failover("a", &former, &known, digest);
    ck_assert((proof != NULL) == (_i == 0));
}
END_TEST

START_TEST(a_move_supersedes_only_a_replica_of_the_same_directory)
{
    const struct replica replica = {.volume = "a", .epoch = 4, .source = {OTHER, _i == 1 ? 0 : 77}};
    const struct replica_facts known = {
        .moved = {_i == 2 ? FORMER : OTHER, _i == 3 ? 78 : replica.source.origin},
        .epoch = _i == 4 ? 6 : 4};
    MEM_AUTO struct volume_proof *proof = volume_proof_of_replica(&replica, &known);
    ck_assert((proof != NULL) == (_i == 0));
}
END_TEST

enum { NOW = 900, CHANGED = 100, FAILED_OVER = 500 };

/* The volume was this node's in epoch 2, and the failover began epoch 4. */
static const struct {
    struct volume_manifest manifest;
    uint32_t epoch, replaced_epoch, failover_epoch;
    const char *reason;
    wall_ms_t unused_wall_ms;
} origins[] = {
    {MINE(.history = {9, 3, 2}), 4, 0, 4, "failed over", FAILED_OVER},
    {MINE(.history = {9, 3, 2}), 4, 2, 1, "failed over", NOW},
    {MINE(.history = {9, 3, 2}), 6, 6, 4, "failed over", FAILED_OVER},
    {MINE(.history = {9, 3, 2}), 4, 4, 0, "an adoption or a restore", NOW},
    {MINE(.history = {9, 3, 2}), 2, 0, 0, "bound to another node", NOW},
    {MINE(.stale = true), 4, 0, 4, "bound to another node", CHANGED}, /* Left by 0.4.0. */
    {{.pvc = "c", .stale = true, .cause = VOLUME_CAUSE_REPLICA}, 4, 4, 0, "a replica", CHANGED},
};

START_TEST(an_orphan_remembers_when_and_why_it_arose)
{
    struct volume_manifest manifest = origins[_i].manifest;
    struct volume_facts facts = BOUND(.node = OTHER, .history = {9, 7, origins[_i].epoch},
                                      .replaced_epoch = origins[_i].replaced_epoch);
    facts.self = SELF;
    facts.now_wall_ms = NOW;
    facts.changed_wall_ms = CHANGED;
    facts.failover.epoch = origins[_i].failover_epoch;
    facts.failover.wall_ms = FAILED_OVER;
    for (int i = 0; i < 3; i++) {
        const struct volume_verdict verdict = volume_assess(&manifest, &facts);
        ck_assert_ptr_nonnull(strstr(verdict.reason, origins[_i].reason));
        ck_assert_uint_eq(verdict.unused_wall_ms, origins[_i].unused_wall_ms);
        /* Much has happened by the next review, and the manifest is written again. */
        facts.changed_wall_ms++;
        facts.now_wall_ms++;
        facts.binding.history.epoch = facts.binding.replaced_epoch = 8;
        facts.pv.version++;
    }
    facts.binding.node = SELF;
    ck_assert_uint_eq(volume_assess(&manifest, &facts).unused_wall_ms, 0);
    ck_assert(manifest.unused_wall_ms == 0 && manifest.cause == VOLUME_CAUSE_UNKNOWN);
}
END_TEST

/* It may only have been unreadable for a moment. */
START_TEST(a_missing_manifest_is_not_replaced_to_record_a_time)
{
    struct volume_manifest manifest = {.pvc = ""};
    const struct volume_facts facts = {.now_wall_ms = NOW, .changed_wall_ms = CHANGED};
    ck_assert_uint_eq(volume_assess(&manifest, &facts).unused_wall_ms, CHANGED);
    ck_assert(volume_manifest_equal(&manifest, &(struct volume_manifest){.pvc = ""}));
}
END_TEST

START_TEST(only_a_volume_that_no_pod_can_write_loses_its_reservation)
{
    const struct volume_manifest manifest = {.restore_of = {(char)(_i == 2)}};
    const struct volume_facts facts = {.in_use = _i == 1, .pvc.exists = true};
    for (enum volume_state state = VOLUME_BOUND; state <= VOLUME_ORPHANED; state++)
        ck_assert(volume_needs_no_reservation(&manifest, &facts, state) ==
                  (_i == 0 && (state == VOLUME_ORPHANED || state == VOLUME_RELEASED)));
}
END_TEST

START_TEST(a_pvc_is_lost_only_if_nobody_deleted_it)
{
    struct volume_facts known = {.pvc = {.exists = _i == 1, .deleted = _i == 2},
                                 .pv.version = _i == 3};
    struct volume_manifest about = {.pvc = "c", .stale = _i == 4};
    (void)volume_assess(&about, &known);
    known.pvc.deleted = false; /* The tombstone expires. */
    (void)volume_assess(&about, &known);
    ck_assert_int_eq(about.loss, _i == 4              ? VOLUME_LOST_COPY
                                 : _i == 0 || _i == 3 ? VOLUME_LOST_LAST
                                                      : VOLUME_NOT_LOST);
}
END_TEST

START_TEST(a_new_pvc_with_the_same_uid_is_not_the_lost_one)
{
    struct volume_manifest about = {
        .pvc = "c", .nodes = {9}, .history.created_wall_ms = 5, .released = _i == 1};
    struct volume_facts known = {
        .self = 1,
        .pvc.exists = true,
        .binding = {.node = 2, .names_volume = true, .history.created_wall_ms = _i == 2 ? 5 : 6}};
    for (int i = 0; i < 3; i++) {
        (void)volume_assess(&about, &known);
        ck_assert_int_eq(about.loss, _i == 0 ? VOLUME_LOST_LAST : VOLUME_NOT_LOST);
    }
    known.binding.node = 1;
    (void)volume_assess(&about, &known);
    ck_assert(about.loss == VOLUME_NOT_LOST && !about.released);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/volume/orphan_detection");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 50);
    tcase_add_loop_test(tcase, an_orphan_needs_no_decision_only_if_it_was_replaced, 0,
                        (int)ARRAY_LENGTH(formers));
    tcase_add_loop_test(tcase, examples_have_their_states, 0, ARRAY_LENGTH(examples));
    tcase_add_test(tcase, only_an_edit_undoes_retain);
    tcase_add_test(tcase, only_the_last_copy_is_ahead_of_a_restored_binding);
    tcase_add_test(tcase, a_bound_copy_keeps_its_history_until_the_binding_has_caught_up);
    tcase_add_loop_test(tcase, an_earlier_edit_does_not_undo_retain, 0, 2);
    tcase_add_test(tcase, data_is_deleted_or_taken_over_only_with_evidence);
    tcase_add_loop_test(tcase, only_a_former_volume_with_nothing_else_is_demoted, 0, 8);
    tcase_add_loop_test(tcase, a_former_volume_is_deleted_only_if_the_pvc_continues_from_its_files,
                        0, 13);
    tcase_add_loop_test(tcase, a_move_supersedes_only_a_replica_of_the_same_directory, 0, 5);
    tcase_add_loop_test(tcase, an_orphan_remembers_when_and_why_it_arose, 0, ARRAY_LENGTH(origins));
    tcase_add_test(tcase, a_missing_manifest_is_not_replaced_to_record_a_time);
    tcase_add_loop_test(tcase, only_a_volume_that_no_pod_can_write_loses_its_reservation, 0, 3);
    tcase_add_loop_test(tcase, a_pvc_is_lost_only_if_nobody_deleted_it, 0, 5);
    tcase_add_loop_test(tcase, a_new_pvc_with_the_same_uid_is_not_the_lost_one, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
