/* Tests that a volume is created once, found again, and deleted only with a proof. */
#include <check.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "volume/captures.h"
#include "volume/trash.h"

#define NOW 1000000

static char place[] = "/dev/shm/shoal-volume-XXXXXX";
static const struct bytes about = {(const uint8_t *)"mine", 4};

static void setup(void)
{
    ck_assert_ptr_nonnull(mkdtemp(place));
}

static void teardown(void)
{
    int fd = open(place, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_eq(dirtree_remove_contents(fd, 0), 0);
    ck_assert_int_eq(close(fd), 0);
    ck_assert_int_eq(rmdir(place), 0);
}

static bool is_there(const char *name)
{
    struct buf path = BUF_INIT;
    bool there = volume_find(place, name, &path);
    struct stat status;
    if (there) {
        ck_assert_int_eq(stat(buf_text(&path), &status), 0);
        ck_assert_uint_eq(status.st_mode & 0777, 0777);
    }
    buf_fini(&path);
    return there;
}

static int make(const char *name)
{
    struct error error = ERROR_INIT;
    int result = volume_create(place, name, about, 0, &error);
    return result < 0 ? (int)error.code : 0;
}

static const struct volume_manifest deletable = {.policy_version = 7, .nodes = {1}};
static const struct volume_facts deleted = {.pvc.deleted = true, .pv.deleted_version = 7};
static const struct volume_facts moved = {
    .self = 1,
    .pvc.exists = true,
    .binding = {.node = 2, .names_volume = true, .confirms_receipt = true}};

static int discard(const char *name)
{
    struct error error = ERROR_INIT;
    return volume_delete(place, volume_proof_of_tombstone(name, &deletable, &deleted), NOW, &error);
}

static bool exists(const char *path)
{
    char text[256];
    TEXT_FORMAT(text, "%s/volumes/%s", place, path);
    return access(text, F_OK) == 0;
}

static void move(const char *from, const char *to)
{
    char old[256], new[256];
    TEXT_FORMAT(old, "%s/volumes/%s", place, from);
    TEXT_FORMAT(new, "%s/volumes/%s", place, to);
    ck_assert_int_eq(rename(old, new), 0);
}

static void add_directory(const char *path)
{
    char text[256];
    TEXT_FORMAT(text, "%s/volumes/%s", place, path);
    ck_assert_int_eq(mkdir(text, 0700), 0);
}

static bool count(void *context, const char *name, struct bytes what)
{
    ck_assert_str_eq(name, "a");
    ck_assert_uint_eq(what.size_bytes, about.size_bytes);
    ck_assert_int_eq(memcmp(what.data, about.data, about.size_bytes), 0);
    ++*(int *)context;
    return true;
}

START_TEST(a_volume_is_created_once_and_listed)
{
    struct error error = ERROR_INIT;
    int volumes_count = 0;
    ck_assert(!is_there("a"));
    ck_assert_int_eq(make("a"), 0);
    ck_assert_int_eq(make("a"), 0);
    ck_assert(is_there("a"));
    ck_assert_int_eq(volume_each(place, count, &volumes_count, &error), 0);
    ck_assert_int_eq(volumes_count, 1);
}
END_TEST

/* The volume's disk is not mounted. */
START_TEST(a_missing_volume_is_not_recreated)
{
    char from[64], to[64];
    ck_assert_int_eq(make("a"), 0);
    TEXT_FORMAT(from, "%s/volumes", place);
    TEXT_FORMAT(to, "%s/away", place);
    ck_assert_int_eq(rename(from, to), 0);
    ck_assert_int_eq(make("a"), ERROR_NOT_FOUND);
    ck_assert_int_eq(make("b"), 0);
    ck_assert(!is_there("a") && is_there("b"));
}
END_TEST

START_TEST(records_are_incomplete_after_a_restore)
{
    struct error error = ERROR_INIT;
    ck_assert_int_eq(volume_distrust_records(place, &error), 0);
    ck_assert_int_eq(make("a"), 0);
    ck_assert(volume_records_exist(place, false));
    ck_assert_int_eq(volume_distrust_records(place, &error), 0);
    ck_assert(!volume_records_exist(place, false) && volume_was_created(place, "a"));
    ck_assert(volume_records_exist(place, true) && volume_records_exist(place, false));
}
END_TEST

START_TEST(deleted_volumes_stay_in_the_trash_for_a_day_of_uptime)
{
    struct error error = ERROR_INIT;
    ck_assert_int_eq(make("a"), 0);
    ck_assert_int_eq(discard("a"), 0);
    ck_assert(!is_there("a"));
    ck_assert_int_eq(volume_rescue_trash(place, &error), 0);
    ck_assert_int_eq(volume_age_trash(place, VOLUME_TRASH_SECONDS - 1, &error), 0);
    ck_assert(exists(".trash/1000000-a/data"));
    ck_assert_int_eq(volume_age_trash(place, 1, &error), 0);
    ck_assert(!exists(".trash/1000000-a"));
    ck_assert_int_eq(make("a"), 0); /* A new volume with the same name. */
}
END_TEST

START_TEST(nothing_is_deleted_without_a_proof)
{
    struct error error = ERROR_INIT;
    ck_assert_int_eq(make("a"), 0);
    ck_assert_ptr_null(volume_proof_of_tombstone("a", &deletable, &moved));
    ck_assert_ptr_null(volume_proof_of_move("a", &deletable, &deleted));
    ck_assert_int_eq(volume_delete(place, NULL, NOW, &error), -1);
    ck_assert(is_there("a"));
}
END_TEST

/* A crash can leave an entry without its proof. */
START_TEST(trash_without_a_proof_never_expires_and_is_rescued)
{
    struct error error = ERROR_INIT;
    ck_assert_int_eq(make("a"), 0);
    add_directory("a/data/new");
    add_directory(".trash");
    add_directory(".trash/10-a");
    move("a/data", ".trash/10-a/data");
    add_directory(".trash/9-a");
    add_directory(".trash/9-a/data");
    ck_assert_int_eq(volume_age_trash(place, 2 * VOLUME_TRASH_SECONDS, &error), 0);
    ck_assert_int_eq(volume_rescue_trash(place, &error), 0);
    ck_assert(exists("a/data/new") && exists("a-old-1/data"));
}
END_TEST

START_TEST(renaming_keeps_the_replaced_data)
{
    struct error error = ERROR_INIT;
    ck_assert_int_eq(make("a") + make("b") + make("c"), 0);
    add_directory("a/data/first");
    add_directory("b/data/second");
    add_directory("c/data/third");
    ck_assert_int_eq(volume_rename(place, "b", "a", &error), 0);
    ck_assert_int_eq(volume_rename(place, "c", "a", &error), 0);
    ck_assert(exists("a-old-1/data/first") && exists("a-old-2/data/second"));
    ck_assert_int_eq(volume_rename(place, "a", "d", &error), 0);
    ck_assert(exists("d/data/third") && volume_was_created(place, "d"));
    ck_assert_int_eq(volume_rename(place, "a", "d", &error), -1);
    ck_assert(exists("d/data/third"));
}
END_TEST

START_TEST(data_is_exchanged_once_and_snapshots_stay)
{
    struct error error = ERROR_INIT;
    ck_assert_int_eq(make("a") + make("b"), 0);
    add_directory("a/data/old");
    add_directory("a/snapshots");
    add_directory("b/data/new");
    ck_assert_int_eq(volume_exchange(place, "b", "missing", &error), -1);
    error = ERROR_INIT;
    /* This attempt fails after it has written its record, as if the agent had crashed. */
    move("a/data", "a/away");
    ck_assert_int_eq(volume_exchange(place, "b", "a", &ERROR_INIT), -1);
    move("a/away", "a/data");
    ck_assert(exists("b/exchanged") && !volume_was_exchanged(place, "b"));
    ck_assert_int_eq(volume_exchange(place, "b", "a", &error), 0);
    ck_assert(volume_was_exchanged(place, "b") && !volume_was_exchanged(place, "a"));
    ck_assert_int_eq(volume_exchange(place, "b", "a", &error), -1);
    ck_assert_int_eq(error.code, ERROR_CONFLICT);
    ck_assert(exists("a/data/new") && exists("a/snapshots") && exists("b/data/old"));
}
END_TEST

START_TEST(a_manifest_is_stored_and_read_in_both_formats)
{
    static const char old[] = "{\"claim\":\"c\",\"uid\":\"u\",\"retain\":true}";
    struct error error = ERROR_INIT;
    struct volume_manifest manifest, read;
    volume_manifest_decode((struct bytes){(const uint8_t *)old, strlen(old)}, &manifest);
    ck_assert(manifest.retain && manifest.pvc[0] == 'c' && manifest.uid[0] == 'u');
    for (uint64_t i = 0; i <= VOLUME_NODES_MAX; i++)
        volume_manifest_add_node(&manifest, UINT64_MAX - i);
    manifest.stale = manifest.differs = true;
    manifest.cause = VOLUME_CAUSE_REPLICA;
    manifest.unused_wall_ms = 5;
    ck_assert_int_eq(volume_manifest_write(place, "a", &manifest, &error), -1);
    ck_assert_int_eq(make("a"), 0);
    ck_assert_int_eq(volume_manifest_write(place, "a", &manifest, &error), 0);
    volume_manifest_read(place, "a", &read);
    ck_assert(volume_manifest_equal(&manifest, &read) && read.stale);
    ck_assert(read.differs && read.cause == VOLUME_CAUSE_REPLICA && read.unused_wall_ms == 5);
    ck_assert(volume_manifest_has_node(&read, UINT64_MAX - VOLUME_NODES_MAX));
    ck_assert(!volume_manifest_has_node(&read, UINT64_MAX));
}
END_TEST

struct discarded {
    int count;
    uint64_t since_seconds;
};

static void note_discarded(void *context, const char *name, uint64_t since_seconds,
                           struct bytes whose)
{
    struct discarded *discarded = context;
    ck_assert_str_eq(name, "a");
    ck_assert_uint_gt(whose.size_bytes, 0);
    discarded->count++;
    discarded->since_seconds = since_seconds;
}

START_TEST(volumes_are_measured_also_in_the_trash)
{
    struct error error = ERROR_INIT;
    struct discarded discarded = {.count = 0};
    char path[64];
    ck_assert_int_eq(make("a"), 0);
    uint64_t empty_bytes = volume_measure(place, "a", 0, 1000).bytes;
    TEXT_FORMAT(path, "%s/volumes/a/data/file", place);
    FILE *file = fopen(path, "we");
    for (int i = 0; i < 100000; i++)
        fputc('x', file);
    (void)fclose(file);
    ck_assert_uint_ge(volume_measure(place, "a", 0, 1000).bytes, empty_bytes + 100000);
    ck_assert_int_eq(discard("a"), 0);
    ck_assert_int_eq(volume_each_discarded(place, note_discarded, &discarded, &error), 0);
    ck_assert_int_eq(discarded.count, 1);
    ck_assert_uint_eq(discarded.since_seconds, NOW);
    ck_assert_uint_eq(volume_measure(place, "a", 0, 1000).bytes, 0);
    ck_assert_uint_ge(volume_measure(place, "a", NOW, 1000).bytes, 100000);
}
END_TEST

static void fill(struct volume_staging *staging, const char *file)
{
    ck_assert_int_eq(close(openat(staging->data_fd, file, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)),
                     0);
    ck_assert_int_eq(fchmod(staging->data_fd, 0777), 0);
    volume_staging_close(staging);
}

static void receive(const char *name, const char *file)
{
    struct volume_staging staging;
    ck_assert_int_eq(volume_receive(place, name, (struct volume_sizing){0}, &staging, &ERROR_INIT),
                     0);
    fill(&staging, file);
}

/* Received data becomes the volume only once it is complete. */
START_TEST(a_volume_is_received_from_another_node)
{
    struct error error = ERROR_INIT;
    receive("a", "half");
    ck_assert(!is_there("a") && exists(".incoming/a/data/half"));
    volume_forget_received(place);
    ck_assert(!exists(".incoming/a"));
    receive("a", "whole");
    ck_assert_int_eq(volume_accept(place, "a", about, &error), 0);
    ck_assert(is_there("a") && exists("a/data/whole"));
    receive("a", "newer");
    ck_assert_int_eq(volume_accept(place, "a", about, &error), 0);
    ck_assert(exists("a-old-1/data/whole"));
}
END_TEST

START_TEST(a_capture_becomes_a_volume)
{
    struct error error = ERROR_INIT;
    struct volume_staging staging;
    ck_assert_int_eq(volume_capture_create(place, 7, (struct volume_sizing){0}, &staging, &error),
                     0);
    fill(&staging, "file");
    ck_assert(!is_there("b") && exists(".captures/0000000000000007"));
    ck_assert_msg(volume_capture_accept(place, 7, "b", about, &error) == 0, "%s", error.message);
    ck_assert_int_eq(volume_capture_remove(place, 0, &error), 0);
    ck_assert(exists("b/data/file") && !exists(".captures/0000000000000007"));
    ck_assert_int_eq(make("b"), 0);
}
END_TEST

/* No pod may start with an empty directory in place of the moved data, which may return later. */
START_TEST(a_moved_volume_is_not_recreated)
{
    struct error error = ERROR_INIT;
    ck_assert_int_eq(make("a"), 0);
    ck_assert_int_eq(
        volume_delete(place, volume_proof_of_move("a", &deletable, &moved), NOW, &error), 0);
    ck_assert(!is_there("a"));
    ck_assert_int_eq(make("a"), ERROR_NOT_FOUND);
    receive("a", "file");
    ck_assert_int_eq(volume_accept(place, "a", about, &error), 0);
    ck_assert(is_there("a"));
    ck_assert_int_eq(make("a"), 0);
}
END_TEST

START_TEST(only_the_top_of_a_volume_is_a_data_path)
{
    static const char *const others[] = {"/d",
                                         "/e/volumes/a/data",
                                         "/d/volumes/a",
                                         "/d/volumes//data",
                                         "/d/volumes/../data",
                                         "/d/volumes/a/data/data"};
    ck_assert(volume_is_data_path("/d", "/d/volumes/a/data"));
    for (size_t i = 0; i < ARRAY_LENGTH(others); i++)
        ck_assert_msg(!volume_is_data_path("/d", others[i]), "%s", others[i]);
}
END_TEST

START_TEST(names_cannot_escape_the_directory)
{
    static const char *const names[] = {"", ".", "..", ".trash", "../a", "a/b"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        ck_assert_int_eq(make(names[i]), ERROR_INVALID);
        ck_assert(!is_there(names[i]));
        ck_assert_int_lt(discard(names[i]), 0);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/volume");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_volume_is_created_once_and_listed);
    tcase_add_test(tcase, a_missing_volume_is_not_recreated);
    tcase_add_test(tcase, records_are_incomplete_after_a_restore);
    tcase_add_test(tcase, deleted_volumes_stay_in_the_trash_for_a_day_of_uptime);
    tcase_add_test(tcase, nothing_is_deleted_without_a_proof);
    tcase_add_test(tcase, trash_without_a_proof_never_expires_and_is_rescued);
    tcase_add_test(tcase, renaming_keeps_the_replaced_data);
    tcase_add_test(tcase, data_is_exchanged_once_and_snapshots_stay);
    tcase_add_test(tcase, a_manifest_is_stored_and_read_in_both_formats);
    tcase_add_test(tcase, volumes_are_measured_also_in_the_trash);
    tcase_add_test(tcase, a_volume_is_received_from_another_node);
    tcase_add_test(tcase, a_capture_becomes_a_volume);
    tcase_add_test(tcase, a_moved_volume_is_not_recreated);
    tcase_add_test(tcase, only_the_top_of_a_volume_is_a_data_path);
    tcase_add_test(tcase, names_cannot_escape_the_directory);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
