/* Damages each type of record in each way, on a single node and on one with peers. */
#include <fcntl.h>
#include <sys/stat.h>

#include "agent/backup.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "disk/salvage.h"
#include "model/kind.h"
#include "os/file.h"
#include "shoal/durability.h"
#include "src/agent/state/repair.h"
#include "src/agent/state/second_copies.h"
#include "tests/unit/node/disk/disk_fixture.h"

#define PAGE_BYTES 4096

enum damage { IN_VALUE, IN_KEY, IN_SIZE, IN_PAGE, DAMAGES_COUNT };

static struct record {
    enum disk_table table;
    char key[128], value[16];
} records[MODEL_KINDS_COUNT + 32];
static int records_count;

static void add(enum disk_table table, const char *prefix, const char *name)
{
    struct record *record = &records[records_count];
    record->table = table;
    TEXT_FORMAT(record->key, "%s%s", prefix, name);
    TEXT_FORMAT(record->value, "<%d>", records_count++);
}

static void list_records(void)
{
    static const char *const meta[] = {"node-seed", "generation", "cluster-id", "core/deleted/1"};
    static const char *const others[] = {"bans.shoal.dev", "accesses.shoal.dev", "status",
                                         "custom:a"};
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    for (int i = 0; i < 4; i++) {
        add(DISK_META, meta[i], "");
        add(DISK_OBJECTS, others[i], "//b");
    }
    for (int kind = 0; kind < MODEL_NAMED_KINDS_COUNT; kind++)
        add(DISK_OBJECTS, model_key_prefix(model_kind_info((enum model_kind)kind), NULL, prefix),
            "shop/a");
    add(DISK_HISTORY, "status", "//b");
    for (int table = 0; table < DISK_TABLES_COUNT; table++)
        if (table != DISK_HISTORY)
            add((enum disk_table)table, table == DISK_COPIES ? "copy" : "any", "");
}

static struct bytes history_key(const struct record *record)
{
    return (struct bytes){(const uint8_t *)record->key, strlen(record->key) + 17};
}

static void write_file(const char *name, const void *data, size_t size_bytes)
{
    fd_auto_t fd = open(fixture_path(name), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    ck_assert_int_eq(fd_write_all(fd, data, size_bytes), 0);
}

static void create_intact(void)
{
    (void)unlink(fixture_path("state.mdb"));
    struct disk *disk = fixture_open();
    struct disk_batch *batch = disk_batch_new();
    for (const struct record *record = records; record < records + records_count; record++) {
        put_text(batch, record->table, record->key, record->value);
        if (record->table == DISK_OBJECTS)
            disk_batch_put(batch, DISK_HISTORY, history_key(record), text_bytes("earlier"));
    }
    ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), 0);
    disk_batch_free(batch);
    disk_close(disk);
}

/* Damages the record, and its copy too if `hits_copy` is set. */
static void damage_record(const struct record *hit, enum damage damage, bool hits_copy)
{
    buf_auto_t file = BUF_INIT;
    ck_assert_int_eq(file_read_optional(fixture_path("state.mdb"), 1 << 20, &file, &fixture_error),
                     0);
    /* A page split can leave a second copy. The checksum precedes the value. */
    const size_t back[] = {[IN_VALUE] = 0, [IN_KEY] = 9, [IN_SIZE] = 16 + strlen(hit->key)};
    for (size_t at = PAGE_BYTES; at + strlen(hit->value) <= file.size_bytes; at++) {
        if (file.data[at] != '<' || memcmp(file.data + at, hit->value, strlen(hit->value)) != 0)
            continue;
        const uint8_t *key = file.data + at - 8 - strlen(hit->key);
        if (!hits_copy && memcmp(key - strlen("objects/"), "objects/", strlen("objects/")) == 0)
            continue;
        if (damage == IN_PAGE)
            memset(file.data + at - at % PAGE_BYTES, 0, PAGE_BYTES);
        else
            file.data[at - back[damage]] ^= 1;
    }
    write_file("state.mdb", file.data, file.size_bytes);
}

/* The file is like one that was just restored, and has no copies of objects. */
static void create_damaged(const struct record *hit, enum damage damage)
{
    create_intact();
    damage_record(hit, damage, true);
}

static void fill_copies(void)
{
    struct disk *disk = fixture_open();
    struct disk_batch *batch = disk_batch_new();
    ck_assert_int_eq(copies_fill(disk, batch, &fixture_error), 0);
    ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), 0);
    disk_batch_free(batch);
    disk_close(disk);
}

static int repair(bool accepts_loss, const char *expected)
{
    buf_auto_t report = BUF_INIT;
    const int result = repair_offline(fixture_directory, accepts_loss, &report, &fixture_error);
    ck_assert_msg(strstr(buf_text(&report), expected) != NULL, "%s%s", buf_text(&report),
                  fixture_error.message);
    return result;
}

static bool loses_identity(const struct record *hit, enum damage damage)
{
    return (hit->table == DISK_META && damage == IN_PAGE) || string_equal(hit->key, "node-seed");
}

/* Lists the kinds again, so that adding one takes a second thought. */
static bool is_dispensable(const struct record *hit, enum damage damage)
{
    char kind[sizeof(hit->key) + 2];
    TEXT_FORMAT(kind, " %.*s ", (int)strcspn(hit->key, "./"), hit->key);
    return damage != IN_PAGE &&
           strstr(" configmaps secrets deployments daemonsets statefulsets roles "
                  "services replicasets controllerrevisions "
                  "horizontalpodautoscalers rolebindings clusterroles clusterrolebindings ",
                  kind) != NULL;
}

static void check_repaired(const struct record *hit, enum damage damage, bool has_peers)
{
    const bool is_new = loses_identity(hit, damage);
    const bool waits = has_peers ? hit->table != DISK_ASSIGNMENTS && hit->table != DISK_REGISTERS &&
                                       hit->table != DISK_COPIES
                                 : hit->table == DISK_OBJECTS && !is_dispensable(hit, damage);
    buf_auto_t value = BUF_INIT;
    struct disk *disk = fixture_open();
    ck_assert(has(disk, hit->table, hit->key, NULL));
    ck_assert(has(disk, DISK_META, "node-seed", NULL) == is_new);
    ck_assert(has(disk, DISK_REGISTERS, "any", NULL) == (is_new || hit->table == DISK_REGISTERS));
    ck_assert(has(disk, DISK_REGISTERS, REGISTER_LOSS_KEY, "1") == (hit->table == DISK_REGISTERS));
    ck_assert_msg(has(disk, DISK_META, CORE_UNSYNCHRONIZED_KEY, "1") == waits, "%s", hit->key);
    ck_assert(has(disk, DISK_META, CORE_LOST_OBJECTS_KEY, has_peers ? "1" : CORE_LOST_ALONE) ==
              waits);
    for (const struct record *record = records; record < records + records_count; record++) {
        if (record->table != DISK_OBJECTS)
            continue;
        const bool is_kept = has(disk, DISK_OBJECTS, record->key, record->value);
        const bool has_history =
            disk_get(disk, DISK_HISTORY, history_key(record), &value, &fixture_error) == 0;
        if (!is_kept && record != hit && (damage != IN_PAGE || hit->table != DISK_OBJECTS))
            ck_abort_msg("%s is lost", record->key);
        if (has_history != is_kept && hit->table != DISK_HISTORY)
            ck_abort_msg("the history of %s is wrong", record->key);
    }
    disk_close(disk);
}

START_TEST(no_record_is_skipped_silently)
{
    const struct record *hit = &records[_i / 2];
    const bool has_peers = _i % 2 == 1;
    write_file("peers", "id\n10.0.0.2\n", has_peers ? 12 : 3);
    for (enum damage damage = 0; damage < DAMAGES_COUNT; damage++) {
        const char *named = damage == IN_VALUE ? hit->key : disk_table_name(hit->table);
        create_damaged(hit, damage);
        if (loses_identity(hit, damage))
            ck_assert(repair(false, named) < 0 && fixture_error.code == ERROR_CONFLICT);
        ck_assert_ptr_null(fixture_try_open(0));
        ck_assert_int_eq(repair(loses_identity(hit, damage), named), 0);
        check_repaired(hit, damage, has_peers);
    }
}
END_TEST

START_TEST(a_saved_copy_remembers_its_losses)
{
    char saved[128];
    TEXT_COPY(saved, fixture_path("saved"));
    create_damaged(&records[1], IN_VALUE);
    ck_assert_int_eq(backup_offline(fixture_directory, saved, false, &fixture_error), 1);
    ck_assert_int_eq(rename(saved, fixture_path("state.mdb")), 0);
    ck_assert_ptr_null(fixture_try_open(0));
    ck_assert_int_eq(repair(false, records[1].key), 0);
    ck_assert_int_eq(repair(true, "no longer waits"), 0);
    ck_assert_int_eq(repair(true, "is not damaged"), 0);
    struct disk *disk = fixture_open();
    ck_assert(repair(true, "") < 0 && fixture_error.code == ERROR_EXISTS);
    disk_close(disk);
}
END_TEST

START_TEST(only_the_administrator_ends_the_wait_for_peers)
{
    write_file("peers", "id\n10.0.0.2\n", 12);
    add(DISK_REGISTERS, "r", "");
    create_damaged(&records[1], IN_VALUE);
    const char *roster = records[--records_count].value;
    ck_assert_int_eq(repair(true, "from its peers"), 0);
    ck_assert_int_eq(repair(false, "is not damaged"), 0);
    struct disk *disk = fixture_open();
    commit_one(disk, DISK_META, CORE_UNSYNCHRONIZED_KEY, "a position in a peer's archive");
    disk_close(disk);
    ck_assert_int_eq(repair(true, "no longer waits"), 0);
    disk = fixture_open();
    ck_assert(has(disk, DISK_META, CORE_UNSYNCHRONIZED_KEY, NULL));
    ck_assert(has(disk, DISK_REGISTERS, "r", roster) &&
              has(disk, DISK_META, CORE_LOST_OBJECTS_KEY, NULL));
    commit_one(disk, DISK_META, CORE_UNSYNCHRONIZED_KEY, "\1"); /* As during a first join. */
    disk_close(disk);
    ck_assert_int_eq(repair(true, "is not damaged"), 0);
}
END_TEST

static bool has_copy(const struct record *record)
{
    return !string_has_prefix(record->key, "configmaps/") &&
           !string_has_prefix(record->key, "secrets/");
}

/* Every object that has a copy is back, with its history. */
static void check_continues(void)
{
    buf_auto_t value = BUF_INIT;
    bool lacks_objects = false;
    struct disk *disk = fixture_open();
    ck_assert(has(disk, DISK_META, CORE_UNSYNCHRONIZED_KEY, NULL));
    for (const struct record *record = records; record < records + records_count; record++) {
        if (record->table != DISK_OBJECTS)
            continue;
        const bool is_kept = has(disk, DISK_OBJECTS, record->key, record->value);
        lacks_objects = lacks_objects || !is_kept;
        if ((!is_kept && has_copy(record)) ||
            is_kept !=
                (disk_get(disk, DISK_HISTORY, history_key(record), &value, &ERROR_INIT) == 0))
            ck_abort_msg("%s or its history is wrong", record->key);
    }
    disk_close(disk);
    ck_assert(repair_read_summary(fixture_directory, &value) || !lacks_objects);
}

START_TEST(a_single_node_continues_after_any_damaged_object)
{
    const struct record *hit = &records[_i];
    for (enum damage damage = 0; hit->table == DISK_OBJECTS && damage < DAMAGES_COUNT; damage++) {
        const bool is_restored = damage == IN_VALUE && has_copy(hit);
        create_intact();
        fill_copies();
        damage_record(hit, damage, false);
        ck_assert_int_eq(repair(false, is_restored ? "no object was lost" : "was damaged"), 0);
        check_continues();
    }
}
END_TEST

/* The first repair loses the copy, the second the object. A start in between replaces the copy. */
START_TEST(a_single_node_waits_if_an_object_is_lost_with_its_copy)
{
    const struct record *hit = &records[3];
    create_intact();
    fill_copies();
    struct disk *disk = fixture_open();
    struct disk_batch *batch = disk_batch_new();
    copies_follow(batch, text_bytes(hit->key), (struct bytes){NULL, 0});
    put_text(batch, DISK_META, "lost/pods", "\n  pods: the first records");
    ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), 0);
    disk_batch_free(batch);
    disk_close(disk);
    if (_i > 0)
        ck_assert_int_eq(repair(false, "no object was lost"), 0);
    if (_i > 1)
        fill_copies();
    damage_record(hit, IN_VALUE, false);
    ck_assert_int_eq(repair(false, hit->key), 0);
    disk = fixture_open();
    ck_assert(has(disk, DISK_META, CORE_LOST_OBJECTS_KEY, _i > 1 ? NULL : CORE_LOST_ALONE));
    disk_close(disk);
}
END_TEST

/* A directory in place of the new file makes the second repair fail. */
START_TEST(a_failed_repair_keeps_the_file_of_the_earlier_one)
{
    create_damaged(&records[3], IN_VALUE);
    ck_assert_int_eq(repair(false, "was damaged"), 0);
    create_damaged(&records[3], IN_KEY);
    ck_assert_int_eq(mkdir(fixture_path("state.mdb.new"), 0700), 0);
    ck_assert_int_eq(repair(false, "was damaged"), -1);
    ck_assert_int_eq(access(fixture_path("state.mdb.before-repair"), F_OK), 0);
    ck_assert_int_eq(rmdir(fixture_path("state.mdb.new")), 0);
    ck_assert_int_eq(repair(false, "was damaged"), 0);
    ck_assert_int_eq(access(fixture_path("state.mdb.before-repair.2"), F_OK), -1);
}
END_TEST

enum { PEER_IS_DOWN, PEER_HAS_LEFT, PEER_IS_REMOVED, PEER_HAS_REJOINED, PEER_STATES_COUNT };

START_TEST(a_former_node_is_no_peer)
{
    char key[CORE_REMOVAL_KEY_BYTES];
    buf_auto_t member = BUF_INIT, removal = BUF_INIT;
    const struct bytes removal_key = bytes_of_string(core_removal_key(2, key));
    wire_member_encode(&(struct wire_member){.node = 2,
                                             .generation = 1,
                                             .address = {.port = 7600},
                                             .name = text_bytes("m2"),
                                             .status = _i == PEER_HAS_LEFT
                                                           ? WIRE_MEMBER_STATUS_LEFT
                                                           : WIRE_MEMBER_STATUS_ALIVE},
                       &member);
    wire_object_encode(&(struct wire_object){.key = removal_key,
                                             .version = {.hlc = 1, .node = 1},
                                             .generation = 1,
                                             .deleted = _i == PEER_HAS_REJOINED},
                       &removal);
    struct disk *disk = fixture_open();
    struct disk_batch *batch = disk_batch_new();
    put_text(batch, DISK_META, "lost/objects", "\n  objects: configmaps/shop/a");
    put_text(batch, DISK_MEMBERS, "1", "this node");
    disk_batch_put(batch, DISK_MEMBERS, text_bytes("2"), bytes_of_buf(&member));
    if (_i >= PEER_IS_REMOVED)
        disk_batch_put(batch, DISK_OBJECTS, removal_key, bytes_of_buf(&removal));
    ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), 0);
    disk_batch_free(batch);
    disk_close(disk);
    const bool is_alone = _i == PEER_HAS_LEFT || _i == PEER_IS_REMOVED;
    ck_assert_int_eq(repair(false, is_alone ? "no other node has" : "from its peers"), 0);
}
END_TEST

START_TEST(a_lost_key_is_restored_from_its_copy)
{
    add(DISK_COPIES, "node-seed", "");
    create_damaged(&records[0], (enum damage)_i);
    ck_assert_int_eq(repair(false, "was damaged"), 0);
    struct disk *disk = fixture_open();
    ck_assert(has(disk, DISK_META, "node-seed", records[--records_count].value));
    ck_assert_uint_eq(disk_count(disk, DISK_REGISTERS), 1);
    disk_close(disk);
}
END_TEST

START_TEST(a_lost_ban_is_restored_from_its_copy)
{
    write_file("peers", "id\n10.0.0.2\n", 12);
    add(DISK_META, records[1].key, "");
    const struct record *copy = &records[records_count - 1];
    create_damaged(&records[1], (enum damage)_i);
    ck_assert_int_eq(repair(false, "was damaged"), 0);
    struct disk *disk = fixture_open();
    ck_assert(has(disk, DISK_OBJECTS, copy->key, copy->value));
    disk_close(disk);

    memcpy(records[records_count - 1].value, records[1].value, sizeof(copy->value));
    create_damaged(&records[1], (enum damage)_i);
    records_count--;
    ck_assert(repair(false, "") < 0 &&
              strstr(fixture_error.message, "Both copies of a ban") != NULL);
    ck_assert_int_eq(repair(true, "was damaged"), 0);
}
END_TEST

/* "o" is current. The newest version of the UID 2 is lost, and "o\0a" must not take its place. */
START_TEST(a_version_without_its_body_does_not_become_the_newest)
{
    static const struct {
        const char *key, *body;
        uint8_t uid;
        bool deleted, is_kept;
    } versions[] = {{"o", "{}", 1, false, true},
                    {"o\0a", "", 2, false, false},
                    {"o\0b", "", 1, false, true},
                    {"o\0c", "", 3, true, true},
                    {"o\0d", "{}", 4, false, true}};
    buf_auto_t value = BUF_INIT;
    struct disk *disk = fixture_open();
    struct disk_batch *batch = disk_batch_new();
    put_text(batch, DISK_META, "lost/history", "o");
    for (size_t i = 0; i < ARRAY_LENGTH(versions); i++) {
        const struct wire_object object = {.key = text_bytes("o"),
                                           .uid = {versions[i].uid},
                                           .version = {.hlc = 10 - i, .node = 1},
                                           .generation = 1,
                                           .deleted = versions[i].deleted,
                                           .body = text_bytes(versions[i].body)};
        const struct bytes key = {(const uint8_t *)versions[i].key, i == 0 ? 1 : 3};
        buf_clear(&value);
        wire_object_encode(&object, &value);
        disk_batch_put(batch, i == 0 ? DISK_OBJECTS : DISK_HISTORY, key, bytes_of_buf(&value));
    }
    ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), 0);
    disk_batch_free(batch);
    disk_close(disk);
    ck_assert_int_eq(repair(false, "was damaged"), 0);
    disk = fixture_open();
    for (size_t i = 1; i < ARRAY_LENGTH(versions); i++) {
        const struct bytes key = {(const uint8_t *)versions[i].key, 3};
        ck_assert_int_eq(disk_get(disk, DISK_HISTORY, key, &value, &fixture_error) == 0,
                         versions[i].is_kept);
    }
    disk_close(disk);
}
END_TEST

START_TEST(a_raised_format_number_is_repaired)
{
    buf_auto_t file = BUF_INIT;
    struct disk *disk = fixture_open();
    commit_one(disk, DISK_OBJECTS, "a", "b");
    disk_close(disk);
    ck_assert_int_eq(file_read_optional(fixture_path("state.mdb"), 1 << 20, &file, &fixture_error),
                     0);
    for (size_t at = 0; at + 16 <= file.size_bytes; at++)
        if (memcmp(file.data + at, "shoal.format", 12) == 0)
            file.data[at + 12 + (size_t)_i]++;
    write_file("state.mdb", file.data, file.size_bytes);
    ck_assert(fixture_try_open(0) == NULL && strstr(fixture_error.message, "state repair") != NULL);
    ck_assert_int_eq(repair(false, "no record was lost"), 0);
    disk = fixture_open();
    ck_assert(has(disk, DISK_OBJECTS, "a", "b"));
    disk_close(disk);
}
END_TEST

static const struct {
    const char *text;
    bool lacks_objects;
} reports[] = {
    {"damaged\nObjectsLost\nAny words.\n", true},
    {"damaged\nNo other node has the lost objects. Apply them again, or restore them.\n", true},
    {"damaged\n  configmaps/default/ObjectsLost\n", false},
};

START_TEST(a_report_has_a_code_or_the_words_of_0_4_0)
{
    char path[256];
    buf_auto_t summary = BUF_INIT;
    TEXT_FORMAT(path, "%s/damage-report", fixture_directory);
    fd_auto_t fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ck_assert_int_eq(fd_write_all(fd, reports[_i].text, strlen(reports[_i].text)), 0);
    ck_assert_int_eq(repair_read_summary(fixture_directory, &summary), reports[_i].lacks_objects);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("repair");
    fixture_parent = "/dev/shm"; /* The cases flush thousands of times. */
    list_records();
    tcase_add_loop_test(cases, no_record_is_skipped_silently, 0, 2 * records_count);
    tcase_add_test(cases, a_saved_copy_remembers_its_losses);
    tcase_add_test(cases, only_the_administrator_ends_the_wait_for_peers);
    tcase_add_loop_test(cases, a_single_node_continues_after_any_damaged_object, 0, records_count);
    tcase_add_loop_test(cases, a_single_node_waits_if_an_object_is_lost_with_its_copy, 0, 3);
    tcase_add_test(cases, a_failed_repair_keeps_the_file_of_the_earlier_one);
    tcase_add_loop_test(cases, a_former_node_is_no_peer, 0, PEER_STATES_COUNT);
    tcase_add_loop_test(cases, a_lost_key_is_restored_from_its_copy, 0, DAMAGES_COUNT);
    tcase_add_loop_test(cases, a_lost_ban_is_restored_from_its_copy, 0, DAMAGES_COUNT);
    tcase_add_test(cases, a_version_without_its_body_does_not_become_the_newest);
    tcase_add_loop_test(cases, a_raised_format_number_is_repaired, 0, 4);
    tcase_add_loop_test(cases, a_report_has_a_code_or_the_words_of_0_4_0, 0, ARRAY_LENGTH(reports));
    return fixture_run(cases, "agent/state_repair");
}
