/* Runs every directory tree walker on a small stack over every kind of tree that a container can
 * create. A walker may fail, but it must return, close its descriptors and touch nothing outside
 * the tree. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "dirtree/mirror.h"
#include "dirtree/stream.h"
#include "image/pack.h"
#include "repository/repository.h"
#include "src/features/builds/agent/builder/build_internal.h"
#include "src/features/pipelines/agent/step_files.h"
#include "tar/tarball.h"
#include "tests/lib/privileges.h"

#define STACK_BYTES ((size_t)384 << 10)
/* A recursive walker overflows that stack even at only 40 bytes per level. */
#define DEPTH     10000
#define FILES_MAX 1024

/* The working directory. It contains "tree", "outside", and the empty directories "to" and
 * "links". */
static char place[] = "/dev/shm/shoal-walkers-XXXXXX";
static struct error error;

static int open_directory(int dir_fd, const char *name)
{
    int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    return fd;
}

static void make_file(int dir_fd, const char *name, off_t size_bytes)
{
    int fd = openat(dir_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ck_assert(fd >= 0 && ftruncate(fd, size_bytes) == 0 && close(fd) == 0);
}

static void setup(void)
{
    const struct rlimit files = {FILES_MAX, FILES_MAX};
    ck_assert(mkdtemp(place) != NULL && chdir(place) == 0);
    ck_assert(mkdir("tree", 0700) == 0 && mkdir("outside", 0700) == 0);
    ck_assert(mkdir("to", 0700) == 0 && mkdir("links", 0700) == 0);
    make_file(AT_FDCWD, "outside/file", 1);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &files), 0);
    signal(SIGPIPE, SIG_IGN);
}

static void teardown(void)
{
    ck_assert_int_eq(chdir("/dev/shm"), 0);
    ck_assert_int_eq(dirtree_remove(AT_FDCWD, strrchr(place, '/') + 1), 0);
}

/* ---- trees */

static void nest(int tree_fd, const char *name, int depth)
{
    int fd = open_directory(tree_fd, ".");
    for (int i = 0; i < depth && fd >= 0; i++) {
        int below = mkdirat(fd, name, 0700) < 0 ? -1 : openat(fd, name, O_RDONLY | O_CLOEXEC);
        close(fd);
        fd = below;
    }
    make_file(fd, "bottom", 1);
    close(fd);
}

static void make_deep(int fd)
{
    nest(fd, "d", DEPTH);
}

static void make_deepest_layer(int fd)
{
    nest(fd, "d", 254);
}

static void make_long_paths(int fd)
{
    char name[NAME_MAX + 1] = "";
    memset(name, 0xff, NAME_MAX);
    nest(fd, name, 64);
}

static void make_symbolic_links(int fd)
{
    char absolute[sizeof(place) + 16];
    TEXT_FORMAT(absolute, "%s/outside", place);
    ck_assert(symlinkat(absolute, fd, "absolute") == 0 && symlinkat("..", fd, "up") == 0);
    ck_assert(symlinkat("../outside/file", fd, "file") == 0 && symlinkat("loop", fd, "loop") == 0);
    ck_assert_int_eq(symlinkat("/dev/zero", fd, "zero"), 0);
}

static void make_special_files(int fd)
{
    ck_assert(mkfifoat(fd, "pipe", 0666) == 0 && mknodat(fd, "socket", S_IFSOCK | 0666, 0) == 0);
}

static void make_hole(int fd)
{
    make_file(fd, "hole", (off_t)1 << 50);
}

static void make_hard_links(int fd)
{
    make_file(fd, "file", 1);
    for (int i = 0; i < 2 * FILES_MAX; i++) {
        char name[16];
        TEXT_FORMAT(name, "%d", i);
        if (linkat(fd, "file", fd, name, 0) < 0)
            ck_abort_msg("link: %s", strerror(errno));
    }
}

/* ---- walkers: each returns 0 or -1 */

static int walk_remove(int tree_fd)
{
    return dirtree_remove_contents(tree_fd, 0);
}

static int walk_measure(int tree_fd)
{
    struct dirtree_size size = {.bytes = 0};
    dirtree_measure(tree_fd, ".", UINT32_MAX, &size);
    return size.is_incomplete || size.files_count < 2 ? -1 : 0;
}

static int walk_hand_over(int tree_fd)
{
    return dirtree_set_group(tree_fd, getegid());
}

static int walk_copy(int tree_fd)
{
    const struct dirtree_pass pass = {.from_fd = tree_fd, .is_final = true};
    struct dirtree_pass_cost cost;
    int fd = open_directory(AT_FDCWD, "to");
    struct dirtree_mirror *mirror = dirtree_mirror_new(fd, &error);
    int result = mirror == NULL ? -1 : dirtree_mirror_update(mirror, &pass, &cost, &error);
    dirtree_mirror_free(mirror);
    close(fd);
    return result;
}

static void ignore_note(void *user, const char *text)
{
}

static const struct tarball_notes notes = {.warn = ignore_note};

static pthread_t start_on_small_stack(void *(*run)(void *context), void *context)
{
    pthread_t thread;
    pthread_attr_t attributes;
    ck_assert_int_eq(pthread_attr_init(&attributes), 0);
    ck_assert_int_eq(pthread_attr_setstacksize(&attributes, STACK_BYTES), 0);
    ck_assert_int_eq(pthread_create(&thread, &attributes, run, context), 0);
    pthread_attr_destroy(&attributes);
    return thread;
}

/* Returns NULL on success. */
static void *pack(void *context)
{
    const int *fd = context;
    struct error ignored = ERROR_INIT;
    int result = tarball_pack(*fd, "tree", &notes, &ignored);
    close(*fd);
    return result < 0 ? context : NULL;
}

static void *send_tree(void *context)
{
    const int *fd = context;
    struct error ignored = ERROR_INIT;
    uint64_t digest = 0;
    int tree_fd = open_directory(AT_FDCWD, "tree");
    int result = dirtree_send(tree_fd, *fd, &digest, &ignored);
    close(tree_fd);
    close(*fd);
    return result < 0 ? context : NULL;
}

static int through_pipe(void *(*produce)(void *context), int (*unpack)(int in_fd))
{
    int fds[2];
    void *failed = NULL;
    ck_assert_int_eq(pipe(fds), 0);
    pthread_t thread = start_on_small_stack(produce, &fds[1]);
    int result = unpack(fds[0]);
    close(fds[0]);
    ck_assert_int_eq(pthread_join(thread, &failed), 0);
    return failed != NULL ? -1 : result;
}

static int read_piece(void *context, struct bytes *ret_piece, struct error *ignored)
{
    static uint8_t data[1 << 16];
    ssize_t count = read(*(int *)context, data, sizeof(data));
    *ret_piece = (struct bytes){data, count > 0 ? (size_t)count : 0};
    return 0;
}

static int unpack_volume(int in_fd)
{
    uint64_t sent = 0, stored = 0;
    const struct dirtree_receive_options receiving = {.source = {read_piece, &in_fd},
                                                      .to_fd = open_directory(AT_FDCWD, "to"),
                                                      .links_fd =
                                                          open_directory(AT_FDCWD, "links")};
    bool same = dirtree_receive(&receiving, &sent, &error) == 0 &&
                dirtree_digest(receiving.to_fd, NULL, &stored, &error) == 0 && sent == stored;
    close(receiving.to_fd);
    close(receiving.links_fd);
    return same ? 0 : -1;
}

static int unpack_layer(int in_fd)
{
    int to_fd = open_directory(AT_FDCWD, "to");
    int result = image_unpack_archive(in_fd, to_fd, NULL, &error);
    close(to_fd);
    return result;
}

static int walk_move(int tree_fd)
{
    return through_pipe(send_tree, unpack_volume);
}

static int walk_layer(int tree_fd)
{
    return through_pipe(pack, unpack_layer);
}

static int walk_step_files(int tree_fd)
{
    struct image_created_layer layer;
    int fd = open("layer", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    bool kept = step_files_prepare(AT_FDCWD, "tree", &error) == 0 &&
                image_create_layer(tree_fd, fd, &layer, &error) == 0 &&
                lseek(fd, 0, SEEK_SET) == 0 && unpack_layer(fd) == 0;
    close(fd);
    return kept ? 0 : -1;
}

static int walk_backup(int tree_fd)
{
    struct storage *storage = NULL;
    struct repository *repository = NULL;
    struct repository_backup_result result;
    uint64_t original = 0, restored = 0;
    const struct repository_source source = {.name = "data", .fd = tree_fd};
    const struct repository_backup_options saving = {.sources = &source, .sources_count = 1};
    const struct repository_restore_options restoring = {
        result.id, "data", open_directory(AT_FDCWD, "to"), open_directory(AT_FDCWD, "links"), 0};
    bool same =
        storage_open(&(struct storage_options){.directory = place}, &storage, &error) == 0 &&
        repository_open(storage,
                        &(struct repository_options){"backups", "password", .may_create = true},
                        &repository, &error) == 0 &&
        repository_backup(repository, &saving, &result, &error) == 0 &&
        repository_restore(repository, &restoring, &error) == 0 &&
        dirtree_digest(tree_fd, NULL, &original, &error) == 0 &&
        dirtree_digest(restoring.to_fd, NULL, &restored, &error) == 0 && original == restored;
    repository_close(repository);
    storage_close(storage);
    close(restoring.to_fd);
    close(restoring.links_fd);
    return same ? 0 : -1;
}

static int ignore_entry(void *context, const struct source_entry *entry, struct error *ignored)
{
    return 0;
}

static int walk_build_context(int tree_fd)
{
    return source_walk(&(struct source){.fd = tree_fd}, ".", ignore_entry, NULL, &error);
}

/* ---- each walker over each tree */

enum { TAR = 1, STEP = 2, BUILD = 4, BACKUP = 8 };

static const struct {
    const char *name;
    int (*walk)(int tree_fd);
    unsigned limits; /* The limits that apply to this walker. */
} walkers[] = {
    {"remove", walk_remove, 0},
    {"measure", walk_measure, 0},
    {"fsGroup", walk_hand_over, 0},
    {"copy", walk_copy, 0},
    {"volume move", walk_move, 0},
    {"backup", walk_backup, BACKUP},
    {"layer unpacking", walk_layer, TAR},
    {"step files", walk_step_files, STEP},
    {"build context", walk_build_context, BUILD},
};

static const struct {
    const char *name;
    void (*make)(int fd);
    unsigned exceeds; /* The limits that this tree exceeds. */
} trees[] = {
    {"deep", make_deep, TAR | STEP | BUILD},
    {"as deep as a layer", make_deepest_layer, TAR},
    {"long paths", make_long_paths, TAR | STEP | BUILD},
    {"symbolic links", make_symbolic_links, 0},
    {"special files", make_special_files, 0},
    {"a petabyte hole", make_hole, TAR | STEP | BACKUP},
    {"hard links", make_hard_links, 0},
};

enum { WALKERS_COUNT = ARRAY_LENGTH(walkers), TREES_COUNT = ARRAY_LENGTH(trees) };

struct run {
    int (*walk)(int tree_fd);
    int tree_fd, result;
};

static void *run_walker(void *context)
{
    struct run *run = context;
    run->result = run->walk(run->tree_fd);
    return NULL;
}

static int count_descriptors(void)
{
    int count = 0;
    for (int fd = 0; fd < FILES_MAX; fd++)
        count += fcntl(fd, F_GETFD) >= 0;
    return count;
}

static void check_unchanged(const char *path, const struct stat *before)
{
    struct stat now;
    ck_assert_int_eq(stat(path, &now), 0);
    ck_assert(now.st_mode == before->st_mode && now.st_size == before->st_size &&
              now.st_mtime == before->st_mtime && now.st_nlink == before->st_nlink);
}

START_TEST(a_walker_survives_a_tree)
{
    const int walker = _i % WALKERS_COUNT, tree = _i / WALKERS_COUNT;
    if (walkers[walker].walk == walk_layer && !test_is_privileged("layer unpacking"))
        return;
    struct stat directory, file;
    struct run run = {.walk = walkers[walker].walk, .tree_fd = open_directory(AT_FDCWD, "tree")};
    trees[tree].make(run.tree_fd);
    ck_assert(stat("outside", &directory) == 0 && stat("outside/file", &file) == 0);
    int descriptors_count = count_descriptors();
    ck_assert_int_eq(pthread_join(start_on_small_stack(run_walker, &run), NULL), 0);
    int expected = (walkers[walker].limits & trees[tree].exceeds) != 0 ? -1 : 0;
    ck_assert_msg(run.result == expected, "%s over %s returned %d: %s", walkers[walker].name,
                  trees[tree].name, run.result, error.message);
    ck_assert_int_eq(count_descriptors(), descriptors_count);
    check_unchanged("outside", &directory);
    check_unchanged("outside/file", &file);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/walkers");
    TCase *tcase = tcase_create("walkers");
    tcase_set_timeout(tcase, 30);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_walker_survives_a_tree, 0, WALKERS_COUNT * TREES_COUNT);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
