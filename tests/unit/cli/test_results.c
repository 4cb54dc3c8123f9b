/* The receiver of a run's results, against a hostile or interrupted sender. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/json_text.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/cli/run/results.h"
#include "tar/writer.h"
#include "tests/unit/cli/fake.h"

#define SHELL(command) ck_assert_int_eq(system(command), 0)
/* Covers the names, types and contents of the project and of what is next to it. */
#define STATE "(find . ! -path ./before -exec ls -dF {} + -type f -exec cksum {} + | sort)"

static struct results results;
static json_t *listing;
static struct tar_writer *writer;
static int stream_fd;

static void begin(void)
{
    ck_assert_int_eq(chdir(fake_directory()), 0);
    SHELL("mkdir -p outside p/.git p/sub && cd p && ln -s ../outside out && "
          "echo old | tee code edited deleted unsent .git/config >../outside/file");
    results = (struct results){.dir_fd = open("p", O_RDONLY | O_DIRECTORY),
                               .record = json_object(),
                               .spare_bytes = 1 << 20};
    static const char *const sent[] = {"code", "edited", "deleted", "out"};
    for (size_t i = 0; i < ARRAY_LENGTH(sent); i++)
        ck_assert_int_eq(results_record_sent(results.record, results.dir_fd, sent[i], &ERROR_INIT),
                         0);
    SHELL("echo own >p/edited && rm p/deleted && " STATE " >before");
    listing = json_pack("{s:[], s:b}", "items", "incomplete", 0);
    stream_fd = file_open_anonymous();
    writer = tar_writer_new(tar_sink_fd, &stream_fd);
}

static void end(void)
{
    SHELL("rm -r outside p before");
    tar_writer_free(writer);
    json_decref(listing);
    json_decref(results.record);
    results_fini(&results);
}

static void list(const char *path, json_int_t size_bytes)
{
    json_append_to(
        listing, "items",
        json_pack("{s:s, s:s, s:I}", "path", path, "type", "file", "sizeBytes", size_bytes));
}

static void offer(const char *path, const char *text)
{
    list(path, (json_int_t)strlen(text));
    ck_assert_int_eq(tar_writer_add_text(writer, path, text, &ERROR_INIT), 0);
}

static int receive_stream(void)
{
    ck_assert_int_eq(lseek(stream_fd, 0, SEEK_SET), 0);
    return results_receive(&results, stream_fd, &ERROR_INIT);
}

static int transfer(void)
{
    (void)tar_writer_finish(writer, &ERROR_INIT);
    results_plan(&results, listing);
    return receive_stream();
}

static void expect_no_change(void)
{
    SHELL(STATE " | diff before -");
    ck_assert(!results_are_complete(&results));
}

START_TEST(new_and_changed_files_arrive)
{
    offer("a/b/model", "weights");
    offer("code", "new\n");
    offer("unsent", "old\n");
    ck_assert_int_eq(transfer(), 0);
    SHELL("grep -q weights p/a/b/model && grep -q new p/code && ! find p | grep partial");
    ck_assert(results_are_complete(&results));
    ck_assert_uint_eq(json_array_size(results.received), 2);
}
END_TEST

START_TEST(a_later_version_replaces_an_earlier_result)
{
    offer("notebook", "1");
    ck_assert_int_eq(transfer(), 0);
    tar_writer_free(writer);
    writer = tar_writer_new(tar_sink_fd, &stream_fd);
    ck_assert_int_eq(lseek(stream_fd, 0, SEEK_SET), 0);
    json_array_clear(json_object_get(listing, "items"));
    results_fini(&results);
    offer("notebook", "22");
    ck_assert_int_eq(transfer(), 0);
    SHELL("grep -q 22 p/notebook");
}
END_TEST

START_TEST(the_version_of_a_lower_rank_is_not_called_a_local_change)
{
    json_auto_t *lower = json_object();
    ck_assert_int_eq(results_record_sent(lower, results.dir_fd, "edited", &ERROR_INIT), 0);
    results.lower_ranks = lower;
    offer("edited", "two\n");
    ck_assert_int_eq(transfer(), 0);
    expect_no_change();
    EXPECT_HAS(json_text(json_object_get(results.rejected, "edited")), "lower rank");
}
END_TEST

static const struct tar_member hostile[] = {
    {.type = TAR_FILE, .path = "edited"},
    {.type = TAR_FILE, .path = "deleted"},
    {.type = TAR_FILE, .path = "unsent"},
    {.type = TAR_FILE, .path = "sub"},
    {.type = TAR_FILE, .path = "code/below"},
    {.type = TAR_FILE, .path = "out/file"},
    {.type = TAR_FILE, .path = "out/new/file"},
    {.type = TAR_FILE, .path = "../outside/new"},
    {.type = TAR_FILE, .path = "new/../../outside/new"},
    {.type = TAR_FILE, .path = "/proc/self/cwd/outside/new"},
    {.type = TAR_FILE, .path = "."},
    {.type = TAR_FILE, .path = "./unsent"},
    {.type = TAR_FILE, .path = "sub//../unsent"},
    {.type = TAR_FILE, .path = ".git/hooks/pre-commit"},
    {.type = TAR_FILE, .path = "sub/.git"},
    {.type = TAR_FILE, .path = ".GiT/config"},
    {.type = TAR_FILE, .path = ".git. /config"},
    {.type = TAR_FILE, .path = ".g\xe2\x80\x8cit/config"},
    {.type = TAR_FILE, .path = "GIT~1/config"},
    {.type = TAR_FILE, .path = RESULTS_PARTIAL_PREFIX "1"},
    {.type = TAR_LINK, .path = "code", .link = "/etc/passwd"},
    {.type = TAR_LINK, .path = "new", .link = "../outside"},
    {.type = TAR_LINK, .path = "sub/new", .link = "../sub/../../outside"},
    {.type = TAR_LINK, .path = "new", .link = ".git/config"},
    {.type = TAR_HARD_LINK, .path = "new", .link = "../outside/file"},
    {.type = TAR_FIFO, .path = "new"},
    {.type = TAR_DIRECTORY, .path = "new"},
};

/* A size of 4 is that of the local files, for which the sender is trusted to compare checksums. */
START_TEST(a_hostile_member_changes_nothing)
{
    struct tar_member member = hostile[_i / 2];
    member.size_bytes = member.type == TAR_FILE ? 4 + (unsigned)_i % 2 : 0;
    list(member.path, 4 + _i % 2);
    ck_assert_int_eq(tar_writer_begin(writer, &member, &ERROR_INIT), 0);
    ck_assert_int_eq(tar_writer_write(writer, "evil!", member.size_bytes, &ERROR_INIT), 0);
    (void)transfer();
    expect_no_change();
}
END_TEST

START_TEST(a_file_that_was_not_requested_is_rejected)
{
    ck_assert_int_eq(tar_writer_add_text(writer, "new", "x", &ERROR_INIT), 0);
    ck_assert_int_eq(transfer(), -1);
    expect_no_change();
}
END_TEST

static const json_int_t listed_sizes[] = {1, -1, (1 << 20) + 1, INT64_MAX};

START_TEST(a_large_file_is_not_written_whatever_the_list_says)
{
    static char large[(2 << 20) + 1];
    memset(large, 'x', sizeof(large) - 1);
    list("new", listed_sizes[_i]);
    ck_assert_int_eq(tar_writer_add_text(writer, "new", large, &ERROR_INIT), 0);
    ck_assert_int_eq(transfer(), -1);
    expect_no_change();
}
END_TEST

START_TEST(the_smallest_files_come_first_and_empty_ones_count)
{
    list("large", 1 << 20);
    for (int i = 0; i < 100; i++) {
        json_auto_t *name = json_sprintf("%d", i);
        list(json_text(name), 0);
    }
    results_plan(&results, listing);
    ck_assert_uint_eq(json_object_size(results.wanted), 64);
    ck_assert_uint_eq(results.deferred_count, 37);
}
END_TEST

START_TEST(a_file_that_never_arrives_is_missed)
{
    list("new", 1);
    ck_assert_int_eq(transfer(), 0);
    expect_no_change();
}
END_TEST

START_TEST(an_edit_during_the_transfer_stays)
{
    offer("code", "longer");
    offer("new", "theirs");
    ck_assert_int_eq(tar_writer_finish(writer, &ERROR_INIT), 0);
    results_plan(&results, listing);
    SHELL("echo own | tee p/code >p/new && " STATE " >before");
    ck_assert_int_eq(receive_stream(), 0);
    expect_no_change();
}
END_TEST

START_TEST(an_interrupted_transfer_loses_nothing)
{
    static const off_t lengths[] = {0, 511, 512, 515, 1023};
    offer("code", "the new version");
    ck_assert_int_eq(tar_writer_finish(writer, &ERROR_INIT), 0);
    ck_assert_int_eq(ftruncate(stream_fd, lengths[_i]), 0);
    results_plan(&results, listing);
    ck_assert_int_eq(receive_stream(), -1);
    expect_no_change();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/results");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 40);
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, new_and_changed_files_arrive);
    tcase_add_test(tcase, a_later_version_replaces_an_earlier_result);
    tcase_add_test(tcase, the_version_of_a_lower_rank_is_not_called_a_local_change);
    tcase_add_loop_test(tcase, a_hostile_member_changes_nothing, 0, 2 * ARRAY_LENGTH(hostile));
    tcase_add_test(tcase, a_file_that_was_not_requested_is_rejected);
    tcase_add_loop_test(tcase, a_large_file_is_not_written_whatever_the_list_says, 0,
                        ARRAY_LENGTH(listed_sizes));
    tcase_add_test(tcase, the_smallest_files_come_first_and_empty_ones_count);
    tcase_add_test(tcase, a_file_that_never_arrives_is_missed);
    tcase_add_test(tcase, an_edit_during_the_transfer_stays);
    tcase_add_loop_test(tcase, an_interrupted_transfer_loses_nothing, 0, 5);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
