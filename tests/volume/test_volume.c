/* A volume is made once, found again, and given up by way of the trash. */
#include <check.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "dirtree/dirtree.h"
#include "volume/volume.h"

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
    int result = volume_make(place, name, about, &error);
    return result < 0 ? (int)error.code : 0;
}

static bool count(void *context, const char *name, struct bytes what)
{
    ck_assert_str_eq(name, "a");
    ck_assert_uint_eq(what.size_bytes, about.size_bytes);
    ck_assert_int_eq(memcmp(what.data, about.data, about.size_bytes), 0);
    ++*(int *)context;
    return true;
}

START_TEST(a_volume_is_made_once_and_listed)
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

/* Its disk is not mounted. */
START_TEST(a_volume_that_is_missing_is_not_made_anew)
{
    char from[64], to[64];
    ck_assert_int_eq(make("a"), 0);
    (void)snprintf(from, sizeof(from), "%s/volumes", place);
    (void)snprintf(to, sizeof(to), "%s/away", place);
    ck_assert_int_eq(rename(from, to), 0);
    ck_assert_int_eq(make("a"), ERROR_NOT_FOUND);
    ck_assert_int_eq(make("b"), 0);
    ck_assert(!is_there("a") && is_there("b"));
}
END_TEST

START_TEST(what_is_given_up_stays_in_the_trash_for_a_day)
{
    struct error error = ERROR_INIT;
    char trash[64];
    ck_assert_int_eq(make("a"), 0);
    ck_assert_int_eq(volume_discard(place, "a", NOW, &error), 0);
    ck_assert_int_eq(volume_discard(place, "a", NOW, &error), 0);
    ck_assert(!is_there("a"));
    (void)snprintf(trash, sizeof(trash), "%s/volumes/.trash/%d-a/data", place, NOW);
    ck_assert_int_eq(volume_empty_trash(place, NOW + VOLUME_TRASH_SECONDS - 1, &error), 0);
    ck_assert_int_eq(access(trash, F_OK), 0);
    ck_assert_int_eq(volume_empty_trash(place, NOW + VOLUME_TRASH_SECONDS, &error), 0);
    ck_assert_int_ne(access(trash, F_OK), 0);
    ck_assert_int_eq(make("a"), 0); /* of the same name, and new */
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
    (void)snprintf(path, sizeof(path), "%s/volumes/a/data/file", place);
    FILE *file = fopen(path, "we");
    for (int i = 0; i < 100000; i++)
        (void)fputc('x', file);
    (void)fclose(file);
    ck_assert_uint_ge(volume_measure(place, "a", 0, 1000).bytes, empty_bytes + 100000);
    ck_assert_int_eq(volume_discard(place, "a", NOW, &error), 0);
    ck_assert_int_eq(volume_each_discarded(place, note_discarded, &discarded, &error), 0);
    ck_assert_int_eq(discarded.count, 1);
    ck_assert_uint_eq(discarded.since_seconds, NOW);
    ck_assert_uint_eq(volume_measure(place, "a", 0, 1000).bytes, 0);
    ck_assert_uint_ge(volume_measure(place, "a", NOW, 1000).bytes, 100000);
}
END_TEST

static void write_file(const char *folder, const char *name, const char *text)
{
    char path[256];
    (void)snprintf(path, sizeof(path), "%s/%s", folder, name);
    FILE *file = fopen(path, "we");
    ck_assert_ptr_nonnull(file);
    ck_assert_int_ge(fputs(text, file), 0);
    ck_assert_int_eq(fclose(file), 0);
}

static void make_folder(const char *path)
{
    ck_assert_int_eq(mkdir(path, 0700), 0);
    ck_assert_int_eq(chmod(path, 0777), 0);
}

/* What comes is the volume only once it is complete. */
START_TEST(a_volume_comes_from_another_machine)
{
    struct error error = ERROR_INIT;
    struct buf path = BUF_INIT;
    char file[128];
    ck_assert_int_eq(volume_receive(place, "a", &path, &error), 0);
    make_folder(buf_text(&path));
    write_file(buf_text(&path), "half", "");
    ck_assert(!is_there("a"));
    volume_forget_received(place);
    ck_assert_int_ne(access(buf_text(&path), F_OK), 0);
    buf_clear(&path);
    ck_assert_int_eq(volume_receive(place, "a", &path, &error), 0);
    make_folder(buf_text(&path));
    write_file(buf_text(&path), "whole", "");
    ck_assert_int_eq(volume_accept(place, "a", about, NOW, &error), 0);
    ck_assert(is_there("a"));
    (void)snprintf(file, sizeof(file), "%s/volumes/a/data/whole", place);
    ck_assert_int_eq(access(file, F_OK), 0);
    buf_fini(&path);
}
END_TEST

START_TEST(a_volume_begins_as_a_copy)
{
    struct error error = ERROR_INIT;
    struct buf path = BUF_INIT;
    char file[128];
    const atomic_bool cancelled = true;
    ck_assert_int_eq(make("a"), 0);
    ck_assert(volume_find(place, "a", &path));
    write_file(buf_text(&path), "file", "text");
    ck_assert_int_eq(volume_copy(place, "b", buf_text(&path), about, NOW, &cancelled, &error), -1);
    ck_assert(!is_there("b"));
    error = ERROR_INIT;
    ck_assert_msg(volume_copy(place, "b", buf_text(&path), about, NOW, NULL, &error) == 0, "%s",
                  error.message);
    ck_assert(is_there("a") && is_there("b"));
    (void)snprintf(file, sizeof(file), "%s/volumes/b/data/file", place);
    ck_assert_int_eq(access(file, F_OK), 0);
    ck_assert_int_eq(make("b"), 0);
    (void)snprintf(file, sizeof(file), "%s/volumes/.incoming", place);
    ck_assert_int_ne(access(file, F_OK), 0);
    buf_fini(&path);
}
END_TEST

/* Nobody starts with an empty folder where the data was; it may come back. */
START_TEST(a_volume_that_went_to_another_machine_is_not_made_anew)
{
    struct error error = ERROR_INIT;
    struct buf path = BUF_INIT;
    ck_assert_int_eq(make("a"), 0);
    ck_assert_int_eq(volume_release(place, "a", NOW, &error), 0);
    ck_assert_int_eq(volume_release(place, "a", NOW + 1, &error), 0);
    ck_assert_int_eq(volume_release(place, "unknown", NOW, &error), 0);
    ck_assert(!is_there("a"));
    ck_assert_int_eq(make("a"), ERROR_NOT_FOUND);
    ck_assert_int_eq(volume_receive(place, "a", &path, &error), 0);
    make_folder(buf_text(&path));
    ck_assert_int_eq(volume_accept(place, "a", about, NOW + 2, &error), 0);
    ck_assert(is_there("a"));
    ck_assert_int_eq(make("a"), 0);
    buf_fini(&path);
}
END_TEST

START_TEST(names_lead_nowhere_else)
{
    static const char *const names[] = {"", ".", "..", ".trash", "../a", "a/b"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        struct error error = ERROR_INIT;
        ck_assert_int_eq(make(names[i]), ERROR_INVALID);
        ck_assert(!is_there(names[i]));
        ck_assert_int_lt(volume_discard(place, names[i], NOW, &error), 0);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("volume");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_volume_is_made_once_and_listed);
    tcase_add_test(tcase, a_volume_that_is_missing_is_not_made_anew);
    tcase_add_test(tcase, what_is_given_up_stays_in_the_trash_for_a_day);
    tcase_add_test(tcase, volumes_are_measured_also_in_the_trash);
    tcase_add_test(tcase, a_volume_comes_from_another_machine);
    tcase_add_test(tcase, a_volume_begins_as_a_copy);
    tcase_add_test(tcase, a_volume_that_went_to_another_machine_is_not_made_anew);
    tcase_add_test(tcase, names_lead_nowhere_else);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
