/* What the tests of repositories share. Each test runs in its own directory, which contains "from"
 * for the files to back up. */
#ifndef SHOAL_TESTS_REPOSITORY_FIXTURE_H
#define SHOAL_TESTS_REPOSITORY_FIXTURE_H

#include <check.h>

#include "repository/repository.h"

extern struct error failure;

#define EXPECT_OK(call) ck_assert_msg((call) == 0, "%s: %s", #call, failure.message)
#define EXPECT_ERROR(call, wanted)                                                                 \
    ck_assert_msg((call) < 0 && failure.code == (wanted), "%s: %s: %s", #call,                     \
                  error_code_name(failure.code), failure.message)

void fixture_enter(const char *parent_directory);
void fixture_leave(void);
int fixture_run(Suite *suite);

void shell(const char *command);
int open_directory(const char *path);
uint64_t digest_of(const char *path);
/* Writes incompressible bytes that depend only on `seed`. */
void write_noise(const char *path, uint64_t offset_bytes, size_t size_bytes, uint64_t seed);

int open_repository(struct storage *storage, struct repository **ret_repository);
/* Backs up "from" as "data". */
int back_up(struct repository *repository, struct repository_backup_result *ret_result);
/* Restores "data" into a new directory "to". */
int restore(struct repository *repository, const char *id);
void expect_restores(struct repository *repository, const char *id, uint64_t digest);
int forget(struct repository *repository, const char *id);

#endif
