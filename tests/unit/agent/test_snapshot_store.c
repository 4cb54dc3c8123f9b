/* Tests the retention and the restoring of a volume's snapshots. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/bytes.h"
#include "dirtree/dirtree.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "src/agent/snapshots/snapshot_store.h"
#include "volume/volume.h"

static char place[] = "/var/tmp/shoal-snapshots-XXXXXX";
static const struct snapshot_store store = {.data_dir = place, .volume = "a"};
static int data_fd;
static struct error error;

static void setup(void)
{
    ck_assert_ptr_nonnull(mkdtemp(place));
    ck_assert_int_eq(chdir(place), 0);
    ck_assert_int_eq(volume_create(place, "a", bytes_of_string("{}"), 0, &error), 0);
    data_fd = open("volumes/a/data", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static void teardown(void)
{
    fd_close(data_fd);
    ck_assert_int_eq(dirtree_remove(AT_FDCWD, "volumes"), 0);
    ck_assert_int_eq(dirtree_remove(AT_FDCWD, "volumes-made"), 0);
    ck_assert_int_eq(rmdir(place), 0);
}

/* Adds the file `name`, and takes a snapshot that keeps two. */
static enum error_code take(const char *name, wall_ms_t wall_ms)
{
    int fd = openat(data_fd, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ck_assert_int_eq(fd_write_all(fd, name, strlen(name)), 0);
    fd_close(fd);
    error = ERROR_INIT;
    const struct capture capture = {.tree.fd = data_fd, .instant.wall_ms = wall_ms};
    return snapshot_store_update(&store, &capture, 2, &error) == 0 ? ERROR_NONE : error.code;
}

/* Restores the newer of the two snapshots as the volume "b". */
static void restore_last(wall_ms_t expected_wall_ms)
{
    json_t *list = snapshot_store_list(&store);
    ck_assert_uint_eq(json_array_size(list), 2);
    const json_t *last = json_array_get(list, 1);
    ck_assert_int_eq(field_number(last, "timeMs", 0), (int64_t)expected_wall_ms);
    error = ERROR_INIT;
    ck_assert_msg(snapshot_store_restore(&store, field_text(last, "id"), "b", bytes_of_string("{}"),
                                         (struct volume_sizing){0}, &error) == 0,
                  "%s", error.message);
    json_decref(list);
}

START_TEST(the_last_snapshots_stay_even_if_the_clock_goes_back)
{
    ck_assert_int_eq(take("one", 9000), ERROR_NONE);
    ck_assert_int_eq(take("two", 8000), ERROR_NONE);
    ck_assert_int_eq(take("three", 7000), ERROR_NONE);
    restore_last(7000);
    ck_assert_int_eq(access("volumes/b/data/three", F_OK), 0);
    ck_assert_int_eq(snapshot_store_restore(&store, "00000000", "c", bytes_of_string("{}"),
                                            (struct volume_sizing){0}, &error),
                     -1);
    ck_assert_int_eq(error.code, ERROR_NOT_FOUND);
    ck_assert_int_ne(access("volumes/c", F_OK), 0);
}
END_TEST

START_TEST(a_new_snapshot_does_not_rely_on_lost_data)
{
    char text[8];
    ck_assert_int_eq(take("one", 1000), ERROR_NONE);
    int fd = open("volumes/a/snapshots/repository/data", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_eq(dirtree_remove_contents(fd, 0), 0);
    fd_close(fd);
    ck_assert_int_eq(take("two", 2000), ERROR_CORRUPT);
    ck_assert_msg(strstr(error.message, "the new snapshot is complete") != NULL, "%s",
                  error.message);
    restore_last(2000);
    (void)file_read_string(AT_FDCWD, "volumes/b/data/one", text, sizeof(text));
    ck_assert_str_eq(text, "one");
    ck_assert_msg(take("three", 3000) == ERROR_CORRUPT, "%s", error.message);
    ck_assert_msg(take("four", 4000) == ERROR_NONE, "%s", error.message);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/snapshot_store");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 200);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, the_last_snapshots_stay_even_if_the_clock_goes_back);
    tcase_add_test(tcase, a_new_snapshot_does_not_rely_on_lost_data);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
