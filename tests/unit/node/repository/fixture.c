#include "tests/unit/node/repository/fixture.h"

#include <limits.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "dirtree/stream.h"
#include "os/clock.h"
#include "os/file.h"

struct error failure;
static char place[PATH_MAX];

void fixture_enter(const char *parent_directory)
{
    TEXT_FORMAT(place, "%s/shoal-repository-XXXXXX", parent_directory);
    ck_assert(mkdtemp(place) != NULL && chdir(place) == 0 && mkdir("from", 0755) == 0);
}

void fixture_leave(void)
{
    ck_assert(chdir("..") == 0 && dirtree_remove(AT_FDCWD, strrchr(place, '/') + 1) == 0);
}

int fixture_run(Suite *suite)
{
    SRunner *runner = srunner_create(suite);
    signal(SIGPIPE, SIG_IGN);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

void shell(const char *command)
{
    ck_assert_msg(system(command) == 0, "failed: %s", command);
}

int open_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    return fd;
}

uint64_t digest_of(const char *path)
{
    uint64_t digest = 0;
    int fd = open_directory(path);
    EXPECT_OK(dirtree_digest(fd, NULL, &digest, &failure));
    fd_close(fd);
    return digest;
}

void write_noise(const char *path, uint64_t offset_bytes, size_t size_bytes, uint64_t seed)
{
    uint8_t key[randombytes_SEEDBYTES] = {0}, *noise = mem_alloc(size_bytes + 1, 1);
    memcpy(key, &seed, sizeof(seed));
    randombytes_buf_deterministic(noise, size_bytes, key);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    ck_assert(fd >= 0 && fd_write_all_at(fd, noise, size_bytes, offset_bytes) == 0);
    fd_close(fd);
    mem_free(noise);
}

int open_repository(struct storage *storage, struct repository **ret_repository)
{
    const struct repository_options options = {"volumes/one", "secret", .may_create = true};
    return repository_open(storage, &options, ret_repository, &failure);
}

int back_up(struct repository *repository, struct repository_backup_result *ret_result)
{
    const struct repository_source source = {.name = "data", .fd = open_directory("from")};
    const struct repository_backup_options options = {
        .sources = &source, .sources_count = 1, .time_ms = wall_now_ms()};
    int result = repository_backup(repository, &options, ret_result, &failure);
    fd_close(source.fd);
    return result;
}

int restore(struct repository *repository, const char *id)
{
    ck_assert(dirtree_remove(AT_FDCWD, "to") == 0);
    ck_assert(mkdir("to", 0700) == 0 && mkdir("links", 0700) == 0);
    const struct repository_restore_options options = {id, "data", open_directory("to"),
                                                       open_directory("links"), 0};
    int result = repository_restore(repository, &options, &failure);
    fd_close(options.to_fd);
    fd_close(options.links_fd);
    ck_assert(dirtree_remove(AT_FDCWD, "links") == 0);
    return result;
}

void expect_restores(struct repository *repository, const char *id, uint64_t digest)
{
    EXPECT_OK(restore(repository, id));
    ck_assert_uint_eq(digest_of("to"), digest);
}

int forget(struct repository *repository, const char *id)
{
    return repository_forget(repository, &id, 1, &failure);
}
