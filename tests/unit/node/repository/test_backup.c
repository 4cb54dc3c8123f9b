/* Tests backups and restores in a directory. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/repository/blobs/store.h"
#include "tests/unit/node/repository/fixture.h"

#define KIB ((size_t)1 << 10)
#define MIB ((size_t)1 << 20)

static struct storage *storage;
static struct repository *repository;
static struct repository_backup_result result;

static void open_storage(enum space_level free_level)
{
    const struct storage_options options = {"storage", .free_level = free_level};
    repository_close(repository);
    storage_close(storage);
    EXPECT_OK(storage_open(&options, &storage, &failure));
    EXPECT_OK(open_repository(storage, &repository));
}

/* Not a tmpfs, which has user attributes only since Linux 6.6. */
static void setup(void)
{
    fixture_enter("/var/tmp");
    ck_assert(mkdir("storage", 0700) == 0);
    open_storage(0);
}

static void teardown(void)
{
    repository_close(repository);
    storage_close(storage);
    fixture_leave();
}

static void expect_round_trip(void)
{
    EXPECT_OK(back_up(repository, &result));
    expect_restores(repository, result.id, digest_of("from"));
}

static void expect_intact(void)
{
    struct repository_check_result checked;
    EXPECT_OK(repository_check(repository, true, &checked, &failure));
}

/* ---- Random trees */

#define PATHS_MAX 512

static struct {
    uint64_t seed, draws_count;
    char paths[PATHS_MAX][1024];
    size_t paths_count;
} tree;

static uint64_t below(uint64_t limit)
{
    return hash64_pair(tree.seed, tree.draws_count++) % limit;
}

static void random_name(char *ret_name, size_t size_bytes)
{
    static const char awkward[] = "\"\\\n\x7f\xff\xc3\xa9 .ux{}[],:";
    size_t length = 1 + below(size_bytes - 1);
    for (size_t i = 0; i < length; i++)
        ret_name[i] =
            below(2) == 0 ? awkward[below(sizeof(awkward) - 1)] : (char)('0' + below(200));
    ret_name[length] = '\0';
}

static void change_file(const char *path)
{
    size_t scale_bytes = below(4) == 0 ? 600 * KIB : 5000;
    if (below(4) == 0)
        (void)!truncate(path, (off_t)below(4 * scale_bytes));
    else
        write_noise(path, below(2) * below(2 * scale_bytes), below(scale_bytes), below(20));
}

/* Failures are expected, such as when `other` has been removed or is not a directory. */
static void create_entry(const char *other)
{
    char name[NAME_MAX + 1], *path = tree.paths[tree.paths_count];
    random_name(name, below(20) == 0 ? sizeof(name) : 8);
    snprintf(path, sizeof(tree.paths[0]), "%s/%s", other, name);
    static const mode_t types[] = {S_IFREG, S_IFREG, S_IFREG, S_IFIFO, S_IFSOCK, S_IFCHR, S_IFBLK};
    uint64_t kind = below(12);
    int created = kind < 7    ? mknod(path, types[kind] | 0600, makedev(300, 70000))
                  : kind < 10 ? mkdir(path, 0700)
                  : kind < 11 ? symlink(name, path)
                              : link(tree.paths[below(tree.paths_count)], path);
    if (created == 0 && kind < 3)
        change_file(path);
    tree.paths_count += created == 0 && tree.paths_count + 1 < PATHS_MAX;
}

static void change_metadata(const char *path, const struct stat *status)
{
    char name[20] = "user.", value[40];
    const struct timespec time = {(time_t)below(4000000000) - 1000000000, (long)below(1000000000)};
    random_name(name + strlen(name), sizeof(name) - strlen(name));
    random_name(value, sizeof(value));
    (void)lsetxattr(path, name, value, below(strlen(value) + 2), 0);
    (void)!lchown(path, (uid_t)below(UINT32_MAX), (gid_t)below(UINT32_MAX));
    if (!S_ISLNK(status->st_mode))
        (void)chmod(path, (mode_t)below(010000) | S_IRWXU);
    (void)utimensat(AT_FDCWD, path, (struct timespec[]){time, time}, AT_SYMLINK_NOFOLLOW);
}

static void change_tree(void)
{
    struct stat status;
    const char *path = tree.paths[below(3) == 0 ? 0 : below(tree.paths_count)];
    if (lstat(path, &status) < 0)
        return;
    if (below(4) == 0)
        change_metadata(path, &status);
    else if (S_ISDIR(status.st_mode))
        create_entry(path);
    else if (S_ISREG(status.st_mode) && below(3) > 0)
        change_file(path);
    else
        (void)unlink(path);
}

START_TEST(random_trees_survive_backups_and_prunes)
{
    enum { ROUNDS = 4 };
    struct repository_backup_result results[ROUNDS];
    uint64_t digests[ROUNDS], freed_bytes = 0;
    tree.seed = (uint64_t)_i;
    (void)strcpy(tree.paths[tree.paths_count++], "from");
    for (size_t round = 0; round < ROUNDS; round++) {
        for (size_t i = 0; i < 100; i++)
            change_tree();
        digests[round] = digest_of("from");
        EXPECT_OK(back_up(repository, &results[round]));
    }
    size_t first = below(ROUNDS);
    for (size_t i = 0; i < ROUNDS; i++) {
        size_t round = (first + i) % ROUNDS;
        expect_restores(repository, results[round].id, digests[round]);
        EXPECT_OK(forget(repository, results[round].id));
        EXPECT_OK(repository_prune(repository, &freed_bytes, &failure));
        expect_intact();
    }
    shell("test -z \"$(find storage/volumes/one/data storage/volumes/one/index -type f)\"");
}
END_TEST

/* ---- Cost */

/* Waits until the files are old enough for a parent snapshot to vouch for them. */
static void let_files_settle(void)
{
    for (wall_ms_t until_ms = wall_now_ms() + 30; wall_now_ms() < until_ms;)
        usleep(10000);
}

/* Fails if the ctime is ignored. */
START_TEST(only_changes_are_read_and_stored)
{
    write_noise("from/table", 0, 20 * MIB, 1);
    write_noise("from/log", 0, MIB + 100, 2);
    shell("ln from/table from/second-name");
    let_files_settle();
    expect_round_trip();
    ck_assert_uint_eq(result.read_bytes, 21 * MIB + 100);
    EXPECT_OK(back_up(repository, &result));
    ck_assert(result.read_bytes == 0 && result.added_bytes == 0 && result.files_count == 3);

    write_noise("from/log", MIB + 100, 5000, 3);
    let_files_settle();
    EXPECT_OK(back_up(repository, &result));
    ck_assert(result.read_bytes == MIB + 5100 && result.added_bytes < 16 * KIB);

    /* Only the ctime shows this change. */
    shell("touch -r from/table time");
    write_noise("from/table", 3 * MIB, 8 * KIB, 4);
    write_noise("from/table", 17 * MIB, 8 * KIB, 5);
    shell("touch -r time from/table");
    expect_round_trip();
    ck_assert_uint_lt(result.added_bytes, 2 * 256 * KIB + 16 * KIB);
}
END_TEST

START_TEST(holes_are_neither_read_nor_written)
{
    struct stat status;
    write_noise("from/sparse", (uint64_t)70 << 30, 5000, 1);
    shell("head -c 1M /dev/zero >from/zeros && truncate -s 71G from/sparse");
    expect_round_trip();
    ck_assert_uint_le(result.read_bytes, 5 * MIB);
    ck_assert(stat("to/sparse", &status) == 0 && status.st_blocks <= 32);
    ck_assert(stat("to/zeros", &status) == 0 && status.st_blocks == 0);
}
END_TEST

START_TEST(many_files_span_packs_and_index_files)
{
    char path[32];
    uint64_t freed_bytes = 0;
    for (unsigned int i = 0; i < 45000; i++) {
        TEXT_FORMAT(path, "from/%u", i);
        write_noise(path, 0, 8, i);
    }
    expect_round_trip();
    const struct repository_backup_result first = result;
    shell("find from -name '*[0-4]' -delete");
    EXPECT_OK(back_up(repository, &result));
    EXPECT_OK(forget(repository, first.id));
    EXPECT_OK(repository_prune(repository, &freed_bytes, &failure));
    ck_assert_uint_gt(freed_bytes, 0);
    expect_restores(repository, result.id, digest_of("from"));
    expect_intact();
}
END_TEST

START_TEST(a_prune_merges_small_files)
{
    char path[32];
    uint64_t freed_bytes = 0;
    for (unsigned int i = 0; i < 10; i++) {
        TEXT_FORMAT(path, "from/%u", i);
        write_noise(path, 0, 100, i);
        EXPECT_OK(back_up(repository, &result));
    }
    EXPECT_OK(repository_prune(repository, &freed_bytes, &failure));
    shell("test $(find storage/volumes/one/data storage/volumes/one/index -type f | wc -l) = 3");
    expect_intact();
}
END_TEST

START_TEST(the_reserve_stops_data_but_not_a_prune)
{
    uint64_t freed_bytes = 0;
    write_noise("from/stays", 0, 1000, 1);
    for (uint64_t i = 0; i < 3; i++) {
        const struct repository_backup_result previous = result;
        write_noise("from/changes", 0, MIB, 2 + i);
        EXPECT_OK(back_up(repository, &result));
        if (i > 0)
            EXPECT_OK(forget(repository, previous.id));
    }
    uint64_t digest = digest_of("from");
    open_storage(1000000);
    write_noise("from/changes", 0, MIB, 9);
    EXPECT_ERROR(back_up(repository, &result), ERROR_NO_SPACE);
    EXPECT_OK(repository_prune(repository, &freed_bytes, &failure));
    ck_assert_uint_ge(freed_bytes, MIB);
    expect_restores(repository, result.id, digest);

    shell("mkdir full links");
    const struct repository_restore_options options = {result.id, "data", open_directory("full"),
                                                       open_directory("links"), 100};
    EXPECT_ERROR(repository_restore(repository, &options, &failure), ERROR_NO_SPACE);
}
END_TEST

/* ---- The interface */

START_TEST(files_and_strings_can_be_read_back)
{
    struct buf out = BUF_INIT;
    struct repository_snapshots snapshots;
    shell("mkdir from/below && echo nested >from/below/file && echo single >file");
    const struct repository_source sources[] = {{"objects", .contents = bytes_of_string("text")},
                                                {"empty", .contents = bytes_of_string("")},
                                                {"file", .fd = open("file", O_RDONLY | O_CLOEXEC)},
                                                {"data", .fd = open_directory("from")}};
    const struct repository_backup_options options = {
        sources, 4, 1234567, "node", .tags = (const char *const[]){"keys=no", "key=\"é\"", NULL}};
    EXPECT_OK(repository_backup(repository, &options, &result, &failure));
    for (const char *const *path =
             (const char *const[]){"objects", "empty", "file", "/data/below/file", NULL};
         *path != NULL; path++)
        EXPECT_OK(repository_read_file(repository, result.id, *path, &out, &failure));
    ck_assert_str_eq(buf_text(&out), "textsingle\nnested\n");
    EXPECT_ERROR(repository_read_file(repository, result.id, "data", &out, &failure),
                 ERROR_INVALID);
    EXPECT_ERROR(repository_read_file(repository, result.id, "file/file", &out, &failure),
                 ERROR_NOT_FOUND);
    out.limit_bytes = out.size_bytes + 3;
    EXPECT_ERROR(repository_read_file(repository, result.id, "objects", &out, &failure),
                 ERROR_LIMIT);
    buf_fini(&out);

    EXPECT_OK(repository_list(repository, &snapshots, &failure));
    const struct repository_snapshot *listed = snapshots.items;
    ck_assert(snapshots.count == 1 && listed->time_ms == 1234567 && listed->size_bytes == 18);
    ck_assert_str_eq(listed->host, "node");
    ck_assert_str_eq(repository_snapshot_tag(listed, "key"), "\"é\"");
    repository_snapshots_fini(&snapshots);
}
END_TEST

static int read_piece(void *context, struct bytes *ret_piece, struct error *error)
{
    struct bytes *left = context;
    if (left->data == NULL)
        return error_set(error, ERROR_UNAVAILABLE, "canceled");
    *ret_piece = (struct bytes){left->data, left->size_bytes < 100001 ? left->size_bytes : 100001};
    *left = (struct bytes){left->data + ret_piece->size_bytes,
                           left->size_bytes - ret_piece->size_bytes};
    return 0;
}

/* The file ends just before, at and just after the end of a chunk. */
START_TEST(a_source_can_come_in_pieces)
{
    buf_auto_t text = BUF_INIT, out = BUF_INIT;
    for (int i = 0; i < (512 << 10) - 1 + _i; i++)
        buf_append_byte(&text, (uint8_t)(i % 251));
    struct bytes left = {text.data + 3, text.size_bytes - 3};
    const struct repository_source source = {"objects", .contents = {text.data, 3},
                                             .read = read_piece, .context = &left};
    const struct repository_backup_options options = {.sources = &source, .sources_count = 1};
    EXPECT_OK(repository_backup(repository, &options, &result, &failure));
    ck_assert_uint_eq(result.size_bytes, text.size_bytes);
    EXPECT_OK(repository_read_file(repository, result.id, "objects", &out, &failure));
    ck_assert(bytes_equal(bytes_of_buf(&out), bytes_of_buf(&text)));
    left.data = NULL;
    EXPECT_ERROR(repository_backup(repository, &options, &result, &failure), ERROR_UNAVAILABLE);
}
END_TEST

START_TEST(unreliable_sources_are_not_committed_or_built_on)
{
    atomic_bool revoked = true;
    shell("echo text >from/file && sleep 0.05");
    const struct repository_source source = {.name = "data", .fd = open_directory("from")};
    const struct repository_backup_options options = {
        &source, 1, .time_ms = 1, .settled_ms = wall_now_ms() - 2000, .revoked = &revoked};
    EXPECT_ERROR(repository_backup(repository, &options, &result, &failure), ERROR_CONFLICT);
    shell("test -z \"$(ls storage/volumes/one/snapshots 2>/dev/null)\"");
    revoked = false;
    EXPECT_OK(repository_backup(repository, &options, &result, &failure));
    EXPECT_OK(back_up(repository, &result));
    ck_assert_uint_eq(result.read_bytes, 5);
    fd_close(source.fd);
}
END_TEST

START_TEST(opening_says_what_is_wrong)
{
    struct repository *other = NULL;
    struct storage_names names;
    static const struct {
        struct repository_options options;
        enum error_code code;
    } cases[] = {{{"volumes/one", "wrong", .may_create = true}, ERROR_DENIED},
                 {{"volumes/two", "secret", .may_create = false}, ERROR_NOT_FOUND},
                 {{"volumes/two", "", .may_create = true}, ERROR_INVALID},
                 {{"volumes/../two", "secret", .may_create = true}, ERROR_INVALID},
                 {{"/two", "secret", .may_create = true}, ERROR_INVALID},
                 {{"link/two", "secret", .may_create = true}, ERROR_IO}};
    shell("ln -s ../from storage/link && cd storage/volumes && mkdir a 'b c' && touch file");
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++)
        EXPECT_ERROR(repository_open(storage, &cases[i].options, &other, &failure), cases[i].code);
    shell("rmdir from");
    EXPECT_OK(storage_list_directories(storage, "volumes", &names, &failure));
    ck_assert(names.count == 2 && string_equal(names.items[0], "a"));
    storage_names_fini(&names);
}
END_TEST

/* ---- Snapshots that someone with the password has crafted */

#define TIMES                                                                                      \
    "\"mtime\":\"2020-01-01T00:00:00Z\",\"atime\":\"2020-01-01T00:00:00Z\","                       \
    "\"ctime\":\"2020-01-01T00:00:00Z\""
#define FILE_NAMED(name) "{\"name\":\"" name "\",\"type\":\"file\"," TIMES "}"

static const char *const hostile_entries[] = {
    FILE_NAMED("../escaped"),
    FILE_NAMED("..\\\\x2fescaped"),
    FILE_NAMED(".."),
    FILE_NAMED("a\\\\x00b"),
    FILE_NAMED("b") "," FILE_NAMED("a"),
    "{\"name\":\"a\",\"type\":\"symlink\",\"linktarget\":\"../escaped\"," TIMES
    "}," FILE_NAMED("a"),
    "{\"name\":\"a\",\"type\":\"dir\"," TIMES "}",
    "{\"name\":\"a\",\"type\":\"file\",\"content\":[\"00\"]," TIMES "}",
};

START_TEST(a_hostile_snapshot_is_rejected)
{
    struct blob_store store;
    struct snapshot_root root = {.started = {0}};
    struct buf json = BUF_INIT;
    struct id id;
    EXPECT_OK(blob_store_load(&store, repository, &failure));
    for (size_t i = 0; i < ARRAY_LENGTH(hostile_entries); i++) {
        buf_printf(&json, "{\"nodes\":[%s]}", hostile_entries[i]);
        EXPECT_OK(blob_store_add(&store, BLOB_TREE, bytes_of_buf(&json), &id, &failure));
        buf_clear(&json);
        buf_printf(&json,
                   "{\"nodes\":[{\"name\":\"data\",\"type\":\"dir\",\"subtree\":\"%s\",%s}]}",
                   id_text(&id).text, TIMES);
        EXPECT_OK(blob_store_add(&store, BLOB_TREE, bytes_of_buf(&json), &root.tree, &failure));
        buf_clear(&json);
        EXPECT_OK(blob_store_flush(&store, &failure));
        EXPECT_OK(snapshot_write(repository, &(struct repository_backup_options){.time_ms = 1},
                                 &root, &result, &id, &failure));
        EXPECT_ERROR(restore(repository, id_text(&id).text), ERROR_CORRUPT);
        ck_assert_ptr_nonnull(strstr(failure.message, "malformed"));
        ck_assert_int_lt(access("escaped", F_OK), 0);
    }
    buf_fini(&json);
    blob_store_fini(&store);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("repository backups");
    TCase *small = tcase_create("small"), *large = tcase_create("large");
    tcase_add_checked_fixture(small, setup, teardown);
    tcase_set_timeout(small, 60);
    tcase_add_loop_test(small, random_trees_survive_backups_and_prunes, 0, 3);
    tcase_add_test(small, only_changes_are_read_and_stored);
    tcase_add_test(small, holes_are_neither_read_nor_written);
    tcase_add_test(small, a_prune_merges_small_files);
    tcase_add_test(small, the_reserve_stops_data_but_not_a_prune);
    tcase_add_test(small, files_and_strings_can_be_read_back);
    tcase_add_loop_test(small, a_source_can_come_in_pieces, 0, 3);
    tcase_add_test(small, unreliable_sources_are_not_committed_or_built_on);
    tcase_add_test(small, opening_says_what_is_wrong);
    tcase_add_test(small, a_hostile_snapshot_is_rejected);
    suite_add_tcase(suite, small);
    tcase_add_checked_fixture(large, setup, teardown);
    tcase_set_tags(large, "large");
    tcase_set_timeout(large, 120);
    tcase_add_loop_test(large, random_trees_survive_backups_and_prunes, 3, 40);
    tcase_add_test(large, many_files_span_packs_and_index_files);
    suite_add_tcase(suite, large);
    return fixture_run(suite);
}
