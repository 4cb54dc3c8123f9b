/* Reading the files of a volume that a hostile pod has prepared. */
#include <check.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/array.h"
#include "model/encoding/json_field.h"
#include "os/service_files.h"
#include "tar/members.h"
#include "volume/files.h"

#define SHELL(command) ck_assert_int_eq(system(command), 0)

static char directory[] = "/tmp/shoal-files-XXXXXX";
static int volume_fd;

static void begin(void)
{
    ck_assert_ptr_nonnull(mkdtemp(directory));
    ck_assert_int_eq(chdir(directory), 0);
    SHELL("mkdir -p v/d && echo secret >host && echo 1 >v/a && echo 22 >v/d/b && "
          "ln -s .. v/up && ln -s ../host v/link && mkfifo v/fifo");
    volume_fd = open("v", O_RDONLY | O_DIRECTORY);
}

static void end(void)
{
    SHELL("rm -r \"$(pwd -P)\"");
}

static int respond(struct volume_files_request request)
{
    const atomic_bool cancelled = false;
    const int fd = open("out", O_WRONLY | O_CREAT | O_TRUNC, 0600);
    return volume_files_check(volume_fd, &request, &ERROR_INIT) < 0
               ? -1
               : volume_files_write(volume_fd, &request, fd, &cancelled, &ERROR_INIT);
}

static const char *const escapes[] = {"..",      "../host", "d/../..",     "up",  "up/",
                                      "up/host", "link",    "/etc/passwd", "fifo"};

START_TEST(no_path_leaves_the_volume)
{
    ck_assert_int_eq(
        respond((struct volume_files_request){.format = VOLUME_FILES_TAR, .path = escapes[_i]}),
        -1);
    ck_assert_int_eq(
        respond((struct volume_files_request){.format = VOLUME_FILES_LIST, .path = escapes[_i]}),
        -1);
    json_auto_t *selection = json_pack("{s:s}", escapes[_i], "");
    (void)respond((struct volume_files_request){
        .format = VOLUME_FILES_SELECTION, .path = "", .selection = selection});
    SHELL("! grep -q -e secret -e root: out");
}
END_TEST

START_TEST(an_archive_has_links_but_not_their_targets)
{
    ck_assert_int_eq(respond((struct volume_files_request){.format = VOLUME_FILES_TAR, .path = ""}),
                     0);
    SHELL("! grep -q secret out");
    SHELL("tar tf out | sed 's,/$,,' | LC_ALL=C sort | xargs | grep -xF '. ./a ./d ./d/b ./link "
          "./up'");
}
END_TEST

START_TEST(a_selection_omits_what_is_unchanged)
{
    char checksum[TAR_CHECKSUM_BYTES];
    ck_assert_int_eq(tar_checksum_file(open("v/a", O_RDONLY), NULL, checksum), 0);
    json_auto_t *selection =
        json_pack("{s:s, s:s, s:s}", "a", checksum, "d/b", checksum, "gone", "");
    ck_assert_int_eq(respond((struct volume_files_request){
                         .format = VOLUME_FILES_SELECTION, .path = "", .selection = selection}),
                     0);
    SHELL("[ \"$(tar tf out)\" = d/b ] && [ \"$(tar xOf out)\" = 22 ]");
}
END_TEST

START_TEST(a_list_says_if_it_is_incomplete)
{
    static const char *const changes[] = {"true", "touch \"v/$(printf '\\377')\"",
                                          "mkdir -p v/$(seq -s / 200)"};
    SHELL(changes[_i]);
    ck_assert_int_eq(
        respond((struct volume_files_request){.format = VOLUME_FILES_LIST_TREE, .path = ""}), 0);
    json_auto_t *listing = json_load_file("out", 0, NULL);
    ck_assert_int_eq(field_true(listing, "incomplete"), _i > 0);
    ck_assert_int_eq(
        field_number(field_find(field_at(listing, "items"), "path", "d/b"), "sizeBytes", 0), 3);
}
END_TEST

START_TEST(the_volume_of_a_bind_mount_records_what_leaves_it)
{
    json_auto_t *selection = json_pack("{s:s}", "d/b", "");
    const struct volume_files_request requests[] = {
        {.format = VOLUME_FILES_SELECTION, .path = "", .selection = selection, .records = true},
        {.format = VOLUME_FILES_TAR, .path = "d/b", .records = true},
        {.format = VOLUME_FILES_TAR, .path = "d", .records = true},
        {.format = VOLUME_FILES_TAR, .path = "", .records = true},
        {.format = VOLUME_FILES_TAR, .path = ""}};
    ck_assert_int_eq(respond(requests[_i]) | respond(requests[_i]), 0);
    SHELL("! grep -q shoal-files out");
    const int record_fd = service_files_open(volume_fd);
    ck_assert(service_files_has(record_fd, "d/b") == requests[_i].records);
    ck_assert(service_files_has(record_fd, "a") == (_i == 3));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/volume/files");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 40);
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_loop_test(tcase, no_path_leaves_the_volume, 0, ARRAY_LENGTH(escapes));
    tcase_add_test(tcase, an_archive_has_links_but_not_their_targets);
    tcase_add_test(tcase, a_selection_omits_what_is_unchanged);
    tcase_add_loop_test(tcase, a_list_says_if_it_is_incomplete, 0, 3);
    tcase_add_loop_test(tcase, the_volume_of_a_bind_mount_records_what_leaves_it, 0, 5);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
