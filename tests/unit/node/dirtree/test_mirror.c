/* Tests that a mirror equals its source after any changes. SHOAL_TEST_DIRECTORY selects another
 * file system, and SHOAL_TEST_SEEDS the number of random runs. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/array.h"
#include "base/prng.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "dirtree/mirror.h"
#include "dirtree/stream.h"
#include "os/file.h"
#include "src/node/dirtree/walk.h"
#include "tests/lib/privileges.h"
#include "tests/unit/node/dirtree/slow_write.h"

#define MIB ((off_t)1 << 20)

/* Not on tmpfs, which lacks user attributes before Linux 6.6. */
#define DIRECTORY "/var/tmp"

static char place[256];
static int place_fd, from_fd, to_fd;
static struct dirtree_mirror *mirror;
static struct dirtree_pass_cost cost;
static struct error error;

static int make_directory(int dir_fd, const char *name)
{
    ck_assert_int_eq(mkdirat(dir_fd, name, 0700), 0);
    int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    return fd;
}

static void setup(void)
{
    const char *directory = getenv("SHOAL_TEST_DIRECTORY");
    TEXT_FORMAT(place, "%s/shoal-mirror-XXXXXX", directory != NULL ? directory : DIRECTORY);
    ck_assert_ptr_nonnull(mkdtemp(place));
    place_fd = open(place, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    from_fd = make_directory(place_fd, "from");
    int fd = make_directory(place_fd, "mirror");
    mirror = dirtree_mirror_new(fd, &error);
    ck_assert_msg(mirror != NULL, "%s", error.message);
    ck_assert_int_eq(close(fd), 0);
    to_fd = dirtree_mirror_fd(mirror);
}

static void teardown(void)
{
    dirtree_mirror_free(mirror);
    ck_assert_int_eq(close(from_fd), 0);
    ck_assert_int_eq(dirtree_remove_contents(place_fd, 0), 0);
    ck_assert_int_eq(close(place_fd), 0);
    ck_assert_int_eq(rmdir(place), 0);
}

static enum error_code try_pass(struct dirtree_pass pass)
{
    error = ERROR_INIT;
    pass.from_fd = from_fd;
    (void)dirtree_mirror_update(mirror, &pass, &cost, &error);
    return error.code;
}

static void precopy(void)
{
    ck_assert_msg(try_pass((struct dirtree_pass){.is_final = false}) == ERROR_NONE, "%s",
                  error.message);
}

static uint64_t digest_of(int fd)
{
    uint64_t digest = 0;
    ck_assert_msg(dirtree_digest(fd, NULL, &digest, &error) == 0, "%s", error.message);
    return digest;
}

/* Makes a pass as under a freeze, and compares the trees. */
static void finish(void)
{
    const struct dirtree_pass pass = {.is_final = true, .deadline_boot_ms = UINT64_MAX};
    ck_assert_msg(try_pass(pass) == ERROR_NONE, "%s", error.message);
    ck_assert_int_eq(dirtree_mirror_tidy(mirror, &error), 0);
    ck_assert_uint_eq(digest_of(to_fd), digest_of(from_fd));
}

/* Ages the source, so that the mirror starts to rely on ctimes. */
static void settle(void)
{
    usleep((DIRTREE_MIRROR_SETTLE_MS + 100) * 1000);
    precopy();
}

static void write_at(int dir_fd, const char *name, off_t at, const char *text)
{
    int fd = openat(dir_fd, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(pwrite(fd, text, strlen(text), at), (ssize_t)strlen(text));
    ck_assert_int_eq(close(fd), 0);
}

static struct stat look(int dir_fd, const char *name)
{
    struct stat status;
    ck_assert_msg(fstatat(dir_fd, name, &status, AT_SYMLINK_NOFOLLOW) == 0, "%s: %s", name,
                  strerror(errno));
    return status;
}

static void check_same(const char *name)
{
    struct stat a = look(from_fd, name), b = look(to_fd, name);
    ck_assert_uint_eq(a.st_mode, b.st_mode);
    ck_assert_uint_eq(a.st_uid, b.st_uid);
    ck_assert_uint_eq(a.st_gid, b.st_gid);
    ck_assert_int_eq(a.st_mtim.tv_sec, b.st_mtim.tv_sec);
    ck_assert_int_eq(a.st_mtim.tv_nsec, b.st_mtim.tv_nsec);
    if (!S_ISDIR(a.st_mode)) {
        ck_assert_int_eq(a.st_size, b.st_size);
        ck_assert((a.st_nlink > 1) == (b.st_nlink > 1));
        ck_assert_uint_ne(a.st_ino, b.st_ino);
    }
}

static void check_text(const char *name, off_t at, const char *expected)
{
    char text[64] = "";
    int fd = openat(to_fd, name, O_RDONLY | O_CLOEXEC);
    ck_assert_int_eq(pread(fd, text, strlen(expected), at), (ssize_t)strlen(expected));
    ck_assert_str_eq(text, expected);
    ck_assert_int_eq(close(fd), 0);
}

START_TEST(everything_is_preserved)
{
    static const char *const names[] = {"dir",  "dir/deep",   "dir/deep/file", "dir/link",
                                        "pipe", "dir/again",  "program",       "sparse",
                                        "two",  "dir/closed", "dir/closed/in"};
    const struct timespec times[2] = {{1000000, 5}, {2000000, 123456789}};
    int dir_fd = make_directory(from_fd, "dir");
    int deep_fd = make_directory(dir_fd, "deep");
    int closed_fd = make_directory(dir_fd, "closed");
    write_at(deep_fd, "file", 0, "text");
    write_at(closed_fd, "in", 0, "text");
    write_at(from_fd, "program", 0, "run");
    write_at(from_fd, "sparse", 100 * MIB, "end");
    write_at(from_fd, "two", 0, "names");
    ck_assert_int_eq(linkat(from_fd, "two", dir_fd, "again", 0), 0);
    ck_assert_int_eq(symlinkat("../nowhere", dir_fd, "link"), 0);
    ck_assert_int_eq(mkfifoat(from_fd, "pipe", 0620), 0);
    ck_assert_int_eq(fchmodat(dir_fd, "closed", 0500, 0), 0);
    ck_assert_int_eq(fchmodat(from_fd, "dir", 02775, 0), 0);
    if (test_is_privileged("files of other users"))
        ck_assert_int_eq(fchownat(from_fd, "program", 1000, 2000, 0), 0);
    ck_assert_int_eq(fchmodat(from_fd, "program", 04755, 0), 0);
    ck_assert_int_eq(fsetxattr(deep_fd, "user.note", "a", 1, 0), 0);
    ck_assert_int_eq(utimensat(from_fd, "dir", times, 0), 0);
    ck_assert_int_eq(utimensat(from_fd, "program", times, 0), 0);

    finish();
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        check_same(names[i]);
    check_text("dir/deep/file", 0, "text");
    check_text("dir/again", 0, "names");
    check_text("sparse", 100 * MIB, "end");
    ck_assert_int_lt(look(to_fd, "sparse").st_blocks * 512, MIB);
    ck_assert_uint_eq(look(to_fd, "two").st_ino, look(to_fd, "dir/again").st_ino);
    int copied_fd = openat(to_fd, "dir/deep", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    char note = 0;
    ck_assert_int_eq(fgetxattr(copied_fd, "user.note", &note, 1), 1);
    ck_assert_int_eq(note, 'a');
    /* Otherwise, only root could remove them. */
    ck_assert(fchmod(closed_fd, 0700) == 0 && fchmodat(to_fd, "dir/closed", 0700, 0) == 0);
    const int fds[] = {dir_fd, deep_fd, closed_fd, copied_fd};
    for (size_t i = 0; i < ARRAY_LENGTH(fds); i++)
        ck_assert_int_eq(close(fds[i]), 0);
}
END_TEST

START_TEST(an_interrupted_pass_is_repaired)
{
    const atomic_bool cancelled = true;
    write_at(from_fd, "file", 0, "text");
    ck_assert_int_eq(try_pass((struct dirtree_pass){.free_level = 1000000}), ERROR_NO_SPACE);
    ck_assert_int_eq(try_pass((struct dirtree_pass){.cancelled = &cancelled}), ERROR_UNAVAILABLE);
    ck_assert_int_eq(try_pass((struct dirtree_pass){.deadline_boot_ms = 1}), ERROR_TIMEOUT);
    finish();
}
END_TEST

static void write_large(const char *name, off_t size_bytes)
{
    static char piece[MIB];
    memset(piece, 'x', sizeof(piece));
    int fd = openat(from_fd, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    for (off_t at = 0; at < size_bytes; at += MIB)
        ck_assert_int_eq(fd_write_all(fd, piece, sizeof(piece)), 0);
    ck_assert_int_eq(close(fd), 0);
}

static bool has_same_ctime(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_ctim.tv_sec == b->st_ctim.tv_sec &&
           a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

START_TEST(only_changes_are_written)
{
    write_large("table", 9 * MIB);
    write_large("log.1", MIB);
    write_at(from_fd, "idle", 0, "text");
    ck_assert_int_eq(linkat(from_fd, "idle", from_fd, "again", 0), 0);
    settle();
    const struct stat idle = look(to_fd, "idle"), log = look(to_fd, "log.1");
    write_at(from_fd, "table", 5000, "first share");
    write_at(from_fd, "table", 9 * MIB - 20, "last share");
    ck_assert_int_eq(renameat(from_fd, "log.1", from_fd, "log.2"), 0);
    finish();
    const struct stat idle_after = look(to_fd, "idle");
    ck_assert(has_same_ctime(&idle, &idle_after));
    ck_assert_uint_eq(look(to_fd, "log.2").st_ino, log.st_ino);
    ck_assert_uint_eq(cost.written_bytes, dirtree_mirror_has_reflinks(mirror) ? 0 : 2 * 4096);
}
END_TEST

static uint64_t bytes_read(void)
{
    char text[64];
    ck_assert(file_read_string(AT_FDCWD, "/proc/self/io", text, sizeof(text)) > 0);
    return strtoull(text + strlen("rchar:"), NULL, 10);
}

START_TEST(a_pass_reads_a_changed_file_only_once)
{
    write_large("table", 9 * MIB);
    precopy();
    write_at(from_fd, "table", 5000, "page");
    const uint64_t before_bytes = bytes_read();
    precopy();
    ck_assert_uint_lt(bytes_read() - before_bytes, 10 * MIB);
    finish();
}
END_TEST

/* The file gets its earlier contents back after the copy has lost them without a comparison. */
START_TEST(a_hash_does_not_outlive_its_piece)
{
    static char data[5 * MIB];
    memset(data, 'x', sizeof(data));
    fd_auto_t fd = openat(from_fd, "table", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(fd_write_all_at(fd, data, sizeof(data), 0), 0);
        finish();
        if (_i == 0)
            ck_assert_int_eq(ftruncate(fd, MIB + 5), 0);
        else
            (void)fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, MIB - 8192, MIB);
        finish();
    }
}
END_TEST

/* With only two byte values, pieces often get back contents that they had before. */
START_TEST(hashes_follow_random_changes_of_a_large_file)
{
    static char data[6 * MIB];
    struct prng prng;
    prng_seed(&prng, 1);
    fd_auto_t fd = openat(from_fd, "table", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    for (int step = 0; step < 300; step++) {
        const off_t at = (off_t)prng_below(&prng, 6 * MIB);
        const off_t size_bytes = 1 + (off_t)prng_below(&prng, (6 * MIB) >> prng_below(&prng, 10));
        const uint64_t choice = prng_below(&prng, 6);
        memset(data, choice == 0 ? 0 : 'x', (size_t)size_bytes);
        if (choice <= 2)
            ck_assert_int_eq(fd_write_all_at(fd, data, (size_t)size_bytes, (uint64_t)at), 0);
        else if (choice == 3)
            ck_assert_int_eq(ftruncate(fd, at), 0);
        else
            (void)fallocate(fd, choice == 4 ? FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE : 0, at,
                            size_bytes);
        if (prng_below(&prng, 2) == 0)
            finish();
    }
}
END_TEST

/* A store to a page that is dirty already changes no timestamp. */
START_TEST(changes_that_keep_the_mtime_are_found)
{
    write_at(from_fd, "mapped", 0, "text");
    write_at(from_fd, "backdated", 0, "text");
    const struct stat before = look(from_fd, "backdated");
    int fd = openat(from_fd, "mapped", O_RDWR | O_CLOEXEC);
    volatile char *page = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    page[0] = 'n';
    settle();
    page[1] = 'o';
    write_at(from_fd, "backdated", 0, "next");
    ck_assert_int_eq(
        utimensat(from_fd, "backdated", (struct timespec[]){before.st_atim, before.st_mtim}, 0), 0);
    finish();
    check_text("mapped", 0, "noxt");
    ck_assert_int_eq(close(fd), 0);
}
END_TEST

START_TEST(a_slow_append_is_copied_in_full)
{
    int fd = openat(from_fd, "log", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    slow_write_begin(fd);
    precopy();
    slow_write_end();
    finish();
    ck_assert_int_eq(close(fd), 0);
}
END_TEST

/* ---- Random changes. The names are few, so that they collide; most operations may fail. */

static const char *random_path(struct prng *prng, char path[static 16])
{
    size_t length = 0;
    for (uint64_t depth = prng_between(prng, 1, 3); depth > 0; depth--) {
        path[length++] = (char)('a' + prng_below(prng, 5));
        path[length++] = '/';
    }
    path[length - 1] = '\0';
    return path;
}

static void change_file(struct prng *prng, int fd)
{
    char bytes[9000];
    off_t at = (off_t)prng_below(prng, 300000);
    size_t size_bytes = prng_between(prng, 1, sizeof(bytes));
    const char *key = prng_below(prng, 2) == 0 ? "user.a" : "user.b";
    memset(bytes, (int)prng_below(prng, 3), size_bytes);
    switch (prng_below(prng, 9)) {
    case 0:
        (void)!ftruncate(fd, at);
        break;
    case 1:
        (void)fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at / 4, at + 1);
        break;
    case 2:
        (void)fsetxattr(fd, key, bytes, size_bytes % 20, 0);
        break;
    case 3:
        (void)fremovexattr(fd, key);
        break;
    case 4:
        (void)fchmod(fd, 0700 | (mode_t)prng_below(prng, 010000));
        break;
    case 5:
        (void)!fchown(fd, (uid_t)prng_below(prng, 2), (gid_t)prng_below(prng, 2));
        break;
    default:
        (void)!pwrite(fd, bytes, size_bytes, at);
        (void)futimens(fd, (struct timespec[]){{1, 0}, {1, 0}});
    }
}

static void change_something(struct prng *prng)
{
    char path[16], other[16], target[300];
    int fd = -1;
    (void)random_path(prng, path);
    (void)random_path(prng, other);
    switch (prng_below(prng, 14)) {
    case 0:
    case 1:
        (void)mkdirat(from_fd, path, 0755);
        break;
    case 2:
        (void)unlinkat(from_fd, path, prng_below(prng, 4) == 0 ? AT_REMOVEDIR : 0);
        break;
    case 3:
        (void)renameat(from_fd, path, from_fd, other);
        break;
    case 4:
        (void)renameat2(from_fd, path, from_fd, other, RENAME_EXCHANGE);
        break;
    case 5:
        (void)!linkat(from_fd, path, from_fd, other, 0);
        break;
    case 6:
        TEXT_FORMAT(target, "%s/secret%s", place, other + 1);
        (void)unlinkat(from_fd, path, 0);
        (void)!symlinkat(target, from_fd, path);
        break;
    case 7:
        (void)(prng_below(prng, 4) == 0 ? mkfifoat(from_fd, path, 0600)
                                        : unlinkat(from_fd, path, 0));
        break;
    default:
        fd = openat(from_fd, path, O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
        change_file(prng, fd = fd >= 0 ? fd : openat(from_fd, path, O_DIRECTORY | O_NOFOLLOW));
        fd_close(fd);
    }
}

static void populate(struct prng *prng)
{
    char path[16];
    for (int i = 0; i < 40; i++) {
        (void)random_path(prng, path);
        path[prng_below(prng, 2) == 0 ? 1 : 3] = '\0';
        (void)mkdirat(from_fd, path, 0755);
    }
    for (int i = 0; i < 200; i++)
        change_something(prng);
}

START_TEST(the_copy_follows_random_changes)
{
    struct prng prng;
    prng_seed(&prng, (uint64_t)_i);
    populate(&prng);
    for (int round = 0; round < 120; round++) {
        if (round % 60 == 10)
            settle();
        for (uint64_t count = prng_below(&prng, 12); count > 0; count--) {
            change_something(&prng);
            if (prng_below(&prng, 8) == 0)
                precopy();
        }
        finish();
    }
}
END_TEST

static atomic_int changes_left;

static void *keep_changing(void *prng)
{
    for (; changes_left > 0; changes_left--)
        change_something(prng);
    return NULL;
}

START_TEST(a_pod_that_races_the_copy_does_no_harm)
{
    struct prng prng;
    pthread_t thread;
    prng_seed(&prng, 7);
    populate(&prng);
    write_at(place_fd, "secret", 0, "text"); /* Symbolic links point here. */
    const struct stat before = look(place_fd, "secret");
    for (int round = 0; round < 10; round++) {
        changes_left = 3000;
        ck_assert_int_eq(pthread_create(&thread, NULL, keep_changing, &prng), 0);
        while (changes_left > 0) {
            precopy();
            ck_assert_int_eq(dirtree_mirror_tidy(mirror, &error), 0);
        }
        ck_assert_int_eq(pthread_join(thread, NULL), 0);
        finish();
    }
    const struct stat after = look(place_fd, "secret");
    ck_assert(has_same_ctime(&before, &after));
}
END_TEST

/* Gives a real disk one more page or inode after each failure. */
START_TEST(a_pass_that_fills_the_disk_is_repaired)
{
    struct prng prng;
    char options[32];
    prng_seed(&prng, 7);
    populate(&prng);
    dirtree_mirror_free(mirror);
    ck_assert(unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0);
    ck_assert(chdir(place) == 0 && mount("tmpfs", "mirror", "tmpfs", 0, NULL) == 0);
    int fd = open("mirror", O_RDONLY | O_DIRECTORY | O_CLOEXEC), count = 6;
    mirror = dirtree_mirror_new(fd, &error);
    to_fd = dirtree_mirror_fd(mirror);
    do {
        TEXT_FORMAT(options, _i == 0 ? "nr_blocks=%d" : "nr_inodes=%d", count++);
        ck_assert_int_eq(mount(NULL, "mirror", NULL, MS_REMOUNT, options), 0);
    } while (try_pass((struct dirtree_pass){.is_final = true}) == ERROR_NO_SPACE &&
             dirtree_mirror_tidy(mirror, &error) == 0);
    /* A tmpfs has no user attributes before Linux 6.6. */
    if (error.errnum != ENOTSUP) {
        ck_assert_msg(error.code == ERROR_NONE && count > 10, "%s", error.message);
        ck_assert_uint_eq(digest_of(to_fd), digest_of(from_fd));
    }
    ck_assert(close(fd) == 0 && umount2("mirror", MNT_DETACH) == 0);
}
END_TEST

/* Counts the open descriptors among the first few, where a leaked one would be. */
static int open_count(void)
{
    int count = 0;
    for (int fd = 0; fd < 256; fd++)
        count += fcntl(fd, F_GETFD) >= 0;
    return count;
}

static bool move_parent(void *context, int dir_fd, const char *name, const struct stat *status)
{
    if (string_equal(name, "file"))
        ck_assert_int_eq(renameat(from_fd, "sub", to_fd, "sub"), 0);
    return true;
}

START_TEST(a_directory_moved_during_the_walk_leaks_no_descriptor)
{
    ck_assert_int_eq(mkdirat(from_fd, "sub", 0700), 0);
    write_at(from_fd, "sub/file", 0, "text");
    int before_count = open_count();
    ck_assert(!tree_walk(dup(from_fd), UINT64_MAX, &(struct tree_visitor){.visit = move_parent}));
    ck_assert_int_eq(open_count(), before_count);
}
END_TEST

int main(void)
{
    const char *seeds = getenv("SHOAL_TEST_SEEDS");
    Suite *suite = suite_create("node/dirtree/mirror");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, everything_is_preserved);
    tcase_set_timeout(tcase, 200);
    tcase_add_test(tcase, an_interrupted_pass_is_repaired);
    tcase_add_test(tcase, only_changes_are_written);
    tcase_add_test(tcase, a_pass_reads_a_changed_file_only_once);
    tcase_add_loop_test(tcase, a_hash_does_not_outlive_its_piece, 0, 2);
    tcase_add_test(tcase, hashes_follow_random_changes_of_a_large_file);
    tcase_add_test(tcase, changes_that_keep_the_mtime_are_found);
    tcase_add_test(tcase, a_slow_append_is_copied_in_full);
    tcase_add_loop_test(tcase, the_copy_follows_random_changes, 0, seeds != NULL ? atoi(seeds) : 1);
    tcase_add_test(tcase, a_pod_that_races_the_copy_does_no_harm);
    ADD_PRIVILEGED_LOOP_TEST(tcase, a_pass_that_fills_the_disk_is_repaired, 0, 2);
    tcase_add_test(tcase, a_directory_moved_during_the_walk_leaks_no_descriptor);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
