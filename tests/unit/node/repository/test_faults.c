/* Injects every kind of fault into every storage operation of every call, and damages every stored
 * file. No snapshot may be lost or restore wrongly, and the repository must recover. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "os/clock.h"
#include "src/node/repository/files.h"
#include "src/node/repository/format/rfc3339.h"
#include "tests/lib/fake_clock.h"
#include "tests/unit/node/repository/faulty_storage.h"
#include "tests/unit/node/repository/fixture.h"

static struct faulty_storage *storage, *saved;
static struct repository *repository;

/* The snapshots that must survive. "from" differs from both. */
static struct {
    struct repository_backup_result result;
    uint64_t digest;
} kept[2];
static struct repository_backup_result latest;
static uint64_t latest_digest;

static void keep(size_t position)
{
    EXPECT_OK(back_up(repository, &kept[position].result));
    kept[position].digest = digest_of("from");
}

/* Leaves a prune both a pack to repack and packs to delete. */
static void setup(void)
{
    struct repository_backup_result forgotten[2];
    fixture_enter("/dev/shm");
    storage = faulty_storage_new();
    saved = faulty_storage_new();
    EXPECT_OK(open_repository(&storage->storage, &repository));
    shell("mkdir from/directory && ln -s target from/link");
    write_noise("from/directory/stays", 0, 3000, 1);
    for (size_t i = 0; i < 2; i++) {
        write_noise("from/changes", 0, 5000, 2 + i);
        EXPECT_OK(back_up(repository, &forgotten[i]));
    }
    for (size_t i = 0; i < 2; i++) {
        write_noise("from/changes", 0, 5000, 4 + i);
        keep(i);
        EXPECT_OK(forget(repository, forgotten[i].id));
    }
    write_noise("from/changes", 0, 5000, 6);
    latest_digest = digest_of("from");
    faulty_storage_copy(storage, saved);
}

static void teardown(void)
{
    repository_close(repository);
    storage_close(&storage->storage);
    storage_close(&saved->storage);
    fixture_leave();
}

static void expect_kept(void)
{
    for (size_t i = 0; i < 2; i++)
        expect_restores(repository, kept[i].result.id, kept[i].digest);
}

static int check(void)
{
    struct repository_check_result result;
    return repository_check(repository, true, &result, &failure);
}

static int prune(void)
{
    uint64_t freed_bytes = 0;
    return repository_prune(repository, &freed_bytes, &failure);
}

/* ---- Faults in operations */

static int run_backup(void)
{
    return back_up(repository, &latest);
}

static int run_restore(void)
{
    int result = restore(repository, kept[1].result.id);
    ck_assert(result < 0 || digest_of("to") == kept[1].digest);
    return result;
}

static int run_forget(void)
{
    return forget(repository, "0000000000000000000000000000000000000000000000000000000000000001");
}

/* Damages the blob in the first pack that no snapshot needs, so that the check has to repair. */
static int run_repair(void)
{
    struct buf *pack = &faulty_storage_find(storage, "/data/", 0)->contents;
    pack->data[4000] ^= 1; /* Inside the larger blob, whichever comes first. */
    return check();
}

static const struct {
    const char *name;
    int (*run)(void);
} calls[] = {{"backup", run_backup}, {"prune", prune},       {"restore", run_restore},
             {"check", check},       {"repair", run_repair}, {"forget", run_forget}};

/* Every snapshot that exists must be complete, even if its backup reported a failure. */
static void expect_recovery(void)
{
    struct repository_snapshots snapshots;
    if (check() < 0)
        ck_assert_msg(failure.code == ERROR_CORRUPT, "%s", failure.message);
    if (storage->has_corrupted_pack)
        EXPECT_OK(run_backup());
    EXPECT_OK(prune());
    EXPECT_OK(check());
    expect_kept();
    EXPECT_OK(repository_list(repository, &snapshots, &failure));
    for (size_t i = 0; i < snapshots.count; i++)
        if (!string_equal(snapshots.items[i].id, kept[0].result.id) &&
            !string_equal(snapshots.items[i].id, kept[1].result.id))
            expect_restores(repository, snapshots.items[i].id, latest_digest);
    repository_snapshots_fini(&snapshots);
    ck_assert_ptr_null(faulty_storage_find(storage, "/locks/", 0));
}

static void inject_everywhere(size_t call, enum fault fault)
{
    for (size_t at = 0;; at++) {
        faulty_storage_copy(saved, storage);
        faulty_storage_plan(storage, fault, at);
        failure = ERROR_INIT;
        int result = calls[call].run();
        if (storage->operations_count <= at)
            break;
        printf("%s, fault %d at %zu: %s\n", calls[call].name, fault, at,
               result < 0 ? failure.message : "ok");
        ck_assert(result == 0 || (failure.code != ERROR_NONE && failure.message[0] != '\0'));
        faulty_storage_plan(storage, FAULT_NONE, 0);
        expect_kept();
        if (calls[call].run == run_backup && result == 0 && !storage->has_corrupted_pack)
            expect_restores(repository, latest.id, latest_digest);
        expect_recovery();
    }
}

/* The combinations with the most at stake. Fails if a prune lists the snapshots only once, or does
 * not read new packs back. */
START_TEST(backups_and_prunes_survive_crashes_and_lies)
{
    static const enum fault faults[] = {FAULT_CRASH, FAULT_CORRUPT, FAULT_LOST};
    inject_everywhere((size_t)_i / 3, faults[_i % 3]);
}
END_TEST

START_TEST(every_call_survives_every_fault)
{
    inject_everywhere((size_t)_i / (FAULTS_COUNT - 1), (enum fault)(_i % (FAULTS_COUNT - 1) + 1));
}
END_TEST

START_TEST(an_interrupted_creation_resumes)
{
    struct faulty_storage *empty = faulty_storage_new();
    for (size_t at = 0;; at++) {
        struct repository *created = NULL;
        faulty_storage_copy(empty, storage);
        faulty_storage_plan(storage, _i == 0 ? FAULT_CRASH : FAULT_CORRUPT, at);
        int result = open_repository(&storage->storage, &created);
        bool was_reached = storage->operations_count > at;
        faulty_storage_plan(storage, FAULT_NONE, 0);
        if (result < 0)
            EXPECT_OK(open_repository(&storage->storage, &created));
        repository_close(created);
        ck_assert_ptr_null(faulty_storage_find(storage, "/keys/", 1));
        if (!was_reached)
            break;
    }
    storage_close(&empty->storage);
}
END_TEST

/* ---- Damage at rest */

static void damage(struct faulty_file *file, int kind)
{
    if (kind == 0)
        file->contents.data[file->contents.size_bytes / 3] ^= 1;
    else if (kind == 1)
        file->contents.data[file->contents.size_bytes - 10] ^= 1;
    else if (kind == 2)
        file->contents.size_bytes /= 2;
    else
        faulty_storage_delete(storage, file);
}

/* Fails if the check leaves the index as it is. */
START_TEST(the_next_backup_replaces_what_a_check_found_damaged)
{
    EXPECT_OK(run_backup());
    EXPECT_OK(repository_forget(
        repository, (const char *const[]){kept[0].result.id, kept[1].result.id}, 2, &failure));
    EXPECT_OK(prune());
    const struct repository_backup_result first = latest;
    faulty_storage_copy(storage, saved);
    for (size_t nth = 0; faulty_storage_find(saved, "/data/", nth) != NULL; nth++) {
        faulty_storage_copy(saved, storage);
        damage(faulty_storage_find(storage, "/data/", nth), _i);
        if (restore(repository, first.id) == 0)
            ck_assert_uint_eq(digest_of("to"), latest_digest);
        else
            ck_assert_int_eq(failure.code, ERROR_CORRUPT);
        EXPECT_ERROR(check(), ERROR_CORRUPT);
        EXPECT_OK(run_backup());
        expect_restores(repository, latest.id, latest_digest);
        expect_restores(repository, first.id, latest_digest);
        EXPECT_OK(check());
        EXPECT_OK(prune());
    }
}
END_TEST

/* Returns the number of samples of one pack each that it took to reach the end or find damage. */
static size_t sample_to_the_end(int expected_result)
{
    struct repository_check_result result;
    struct repository_sample sample = {.size_bytes_min = 1};
    size_t count = 0;
    int last_result = 0;
    for (; sample.until < REPOSITORY_POSITIONS_COUNT; count++) {
        sample.from = sample.until;
        last_result = repository_check_sample(repository, &sample, &result, &failure);
    }
    ck_assert_int_eq(last_result, expected_result);
    return count;
}

START_TEST(successive_samples_find_damage_in_any_pack)
{
    size_t packs_count = 0;
    faulty_storage_copy(saved, storage);
    while (faulty_storage_find(saved, "/data/", packs_count) != NULL)
        packs_count++;
    ck_assert_uint_eq(sample_to_the_end(0), packs_count);
    for (size_t nth = 0; nth < packs_count; nth++) {
        faulty_storage_copy(saved, storage);
        faulty_storage_find(storage, "/data/", nth)->contents.data[20] ^= 1;
        (void)sample_to_the_end(-1);
        ck_assert_int_eq(failure.code, ERROR_CORRUPT);
    }
}
END_TEST

/* A check reads a damaged response again. A caller that saw the first error would report damage. */
START_TEST(a_check_that_succeeds_reports_no_error)
{
    size_t tolerated_count = 0;
    for (size_t at = 0;; at++) {
        faulty_storage_copy(saved, storage);
        faulty_storage_plan(storage, FAULT_CORRUPT, at);
        failure = ERROR_INIT;
        const int result = check();
        if (storage->operations_count <= at)
            break;
        ck_assert_msg(result < 0 || failure.code == ERROR_NONE, "%s", failure.message);
        tolerated_count += result == 0;
    }
    ck_assert_uint_gt(tolerated_count, 0);
}
END_TEST

START_TEST(a_sample_that_finds_damage_finds_all_of_it)
{
    struct repository_check_result result;
    struct repository_sample sample = {.size_bytes_min = 1};
    size_t count = 0;
    faulty_storage_copy(saved, storage);
    for (; faulty_storage_find(storage, "/data/", count) != NULL; count++)
        faulty_storage_find(storage, "/data/", count)->contents.data[20] ^= 1;
    EXPECT_ERROR(repository_check_sample(repository, &sample, &result, &failure), ERROR_CORRUPT);
    ck_assert_uint_eq(result.damaged_files_count, count);
}
END_TEST

START_TEST(a_lost_index_is_rebuilt)
{
    for (size_t nth = 0; nth < 4; nth++)
        damage(faulty_storage_find(storage, "/index/", _i == 3 ? 0 : nth), _i);
    expect_kept();
    size_t files_count = storage->files_count;
    EXPECT_ERROR(prune(), ERROR_CORRUPT);
    ck_assert_uint_eq(storage->files_count, files_count);
    EXPECT_ERROR(check(), ERROR_CORRUPT);
    ck_assert_ptr_nonnull(strstr(failure.message, "all snapshots are complete"));
    expect_recovery();
}
END_TEST

START_TEST(a_damaged_snapshot_blocks_only_the_prune)
{
    struct repository_snapshots snapshots;
    size_t files_count = storage->files_count;
    damage(faulty_storage_find(storage, kept[0].result.id, 0), 0);
    EXPECT_OK(repository_list(repository, &snapshots, &failure));
    ck_assert(snapshots.count == 1 && snapshots.damaged_count == 1);
    ck_assert_str_eq(snapshots.damaged[0].id, kept[0].result.id);
    repository_snapshots_fini(&snapshots);
    EXPECT_ERROR(prune(), ERROR_CORRUPT);
    ck_assert_uint_eq(storage->files_count, files_count);
    EXPECT_OK(forget(repository, kept[0].result.id));
    EXPECT_OK(prune());
    expect_restores(repository, kept[1].result.id, kept[1].digest);
}
END_TEST

START_TEST(a_lost_key_is_not_replaced)
{
    struct repository *other = NULL;
    damage(faulty_storage_find(storage, "/keys/", 0), _i);
    size_t files_count = storage->files_count;
    EXPECT_ERROR(open_repository(&storage->storage, &other), ERROR_CORRUPT);
    ck_assert_uint_eq(storage->files_count, files_count);
}
END_TEST

/* ---- Locks */

static void write_lock(const char *time, bool is_exclusive)
{
    struct buf json = BUF_INIT;
    struct id id;
    buf_printf(&json, "{\"time\":\"%s\",\"exclusive\":%s,\"hostname\":\"elsewhere\",\"pid\":1}",
               time, is_exclusive ? "true" : "false");
    EXPECT_OK(stored_write_document(repository, STORED_LOCK, &json, &id, &failure));
    buf_fini(&json);
}

START_TEST(locks_conflict_until_they_are_stale)
{
    write_lock("2001-01-01T00:00:00+01:00", true);
    write_lock("9000-01-01T00:00:00Z", true);
    EXPECT_OK(prune());
    write_lock(rfc3339_text(clock_read(CLOCK_REALTIME)).text, false);
    EXPECT_OK(run_backup());
    EXPECT_ERROR(prune(), ERROR_CONFLICT);
    EXPECT_ERROR(run_forget(), ERROR_CONFLICT);
    write_lock(rfc3339_text(clock_read(CLOCK_REALTIME)).text, true);
    EXPECT_ERROR(run_backup(), ERROR_CONFLICT);
    ck_assert_ptr_nonnull(strstr(failure.message, "elsewhere"));
    expect_kept();
}
END_TEST

START_TEST(a_call_can_wait_for_a_lock)
{
    struct timespec time = clock_read(CLOCK_REALTIME);
    fake_clock_skip_sleeps();
    time.tv_sec -= 30 * 60 - 30; /* It is stale in 30 s. */
    write_lock(rfc3339_text(time).text, true);
    repository->lock_wait_ms = 60000;
    EXPECT_OK(run_backup());
    write_lock(rfc3339_text(clock_read(CLOCK_REALTIME)).text, true);
    repository->lock_wait_ms = 1;
    EXPECT_ERROR(run_backup(), ERROR_CONFLICT);
}
END_TEST

START_TEST(a_holder_renews_its_lock_and_notices_its_removal)
{
    struct repository *other = NULL;
    EXPECT_OK(open_repository(&storage->storage, &other));
    EXPECT_OK(repository_lock(other, true, &failure));
    const struct id first = other->lock.id;
    other->lock.written_ms -= 6 * 60 * 1000;
    EXPECT_OK(repository_keep_alive(other, &failure));
    ck_assert(!id_equal(&first, &other->lock.id));
    EXPECT_ERROR(run_backup(), ERROR_CONFLICT);
    faulty_storage_delete(storage, faulty_storage_find(storage, "/locks/", 0));
    EXPECT_ERROR(repository_confirm_lock(other, &failure), ERROR_CONFLICT);
    other->lock.written_ms -= 6 * 60 * 1000;
    EXPECT_ERROR(repository_keep_alive(other, &failure), ERROR_CONFLICT);
    repository_unlock(other);
    repository_close(other);
    EXPECT_OK(prune());
}
END_TEST

/* ---- Storage that refuses deletions */

static const char *const undeletable[] = {"/", "/locks/", "/data/", "/index/"};

START_TEST(backups_need_no_deletions)
{
    storage->undeletable = undeletable[_i];
    for (int i = 0; i < 2; i++) {
        EXPECT_OK(run_backup());
        EXPECT_OK(check());
        EXPECT_ERROR(prune(), ERROR_DENIED);
    }
    expect_restores(repository, latest.id, latest_digest);
    expect_kept();
    storage->undeletable = NULL;
    EXPECT_OK(prune());
    EXPECT_OK(check());
    ck_assert_ptr_null(faulty_storage_find(storage, "/locks/", 0));
}
END_TEST

START_TEST(a_lock_works_without_deletions)
{
    struct repository *other = NULL;
    storage->undeletable = "/";
    EXPECT_OK(open_repository(&storage->storage, &other));
    EXPECT_OK(repository_lock(other, true, &failure));
    other->lock.written_ms -= 6 * 60 * 1000;
    EXPECT_OK(repository_keep_alive(other, &failure));
    EXPECT_ERROR(run_backup(), ERROR_CONFLICT);
    repository_unlock(other);
    repository_close(other);
    EXPECT_OK(run_backup());
}
END_TEST

START_TEST(the_incomplete_snapshots_are_named)
{
    struct repository_snapshots snapshots;
    bool incomplete[3];
    EXPECT_OK(run_backup());
    for (size_t nth = 0; faulty_storage_find(storage, "/data/", nth) != NULL;) {
        struct faulty_file *file = faulty_storage_find(storage, "/data/", nth);
        if (faulty_storage_find(saved, file->path, 0) == NULL)
            faulty_storage_delete(storage, file);
        else
            nth++;
    }
    EXPECT_ERROR(check(), ERROR_CORRUPT);
    EXPECT_OK(repository_list(repository, &snapshots, &failure));
    ck_assert_uint_eq(snapshots.count, 3);
    EXPECT_OK(repository_find_incomplete(repository, &snapshots, incomplete, &failure));
    for (size_t i = 0; i < snapshots.count; i++)
        ck_assert_int_eq(incomplete[i], string_equal(snapshots.items[i].id, latest.id));
    repository_snapshots_fini(&snapshots);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("repository faults");
    TCase *faults = tcase_create("faults"), *large = tcase_create("large");
    tcase_add_checked_fixture(faults, setup, teardown);
    tcase_set_timeout(faults, 60);
    tcase_add_loop_test(faults, backups_and_prunes_survive_crashes_and_lies, 0, 2 * 3);
    tcase_add_loop_test(faults, an_interrupted_creation_resumes, 0, 2);
    tcase_add_loop_test(faults, the_next_backup_replaces_what_a_check_found_damaged, 0, 4);
    tcase_add_test(faults, successive_samples_find_damage_in_any_pack);
    tcase_add_test(faults, a_check_that_succeeds_reports_no_error);
    tcase_add_test(faults, a_sample_that_finds_damage_finds_all_of_it);
    tcase_add_loop_test(faults, a_lost_index_is_rebuilt, 0, 4);
    tcase_add_test(faults, a_damaged_snapshot_blocks_only_the_prune);
    tcase_add_loop_test(faults, a_lost_key_is_not_replaced, 2, 4);
    tcase_add_test(faults, locks_conflict_until_they_are_stale);
    tcase_add_test(faults, a_call_can_wait_for_a_lock);
    tcase_add_test(faults, a_holder_renews_its_lock_and_notices_its_removal);
    tcase_add_loop_test(faults, backups_need_no_deletions, 0, (int)ARRAY_LENGTH(undeletable));
    tcase_add_test(faults, a_lock_works_without_deletions);
    tcase_add_test(faults, the_incomplete_snapshots_are_named);
    suite_add_tcase(suite, faults);
    tcase_add_checked_fixture(large, setup, teardown);
    tcase_set_tags(large, "large");
    tcase_set_timeout(large, 60);
    tcase_add_loop_test(large, every_call_survives_every_fault, 0,
                        (int)ARRAY_LENGTH(calls) * (FAULTS_COUNT - 1));
    suite_add_tcase(suite, large);
    return fixture_run(suite);
}
