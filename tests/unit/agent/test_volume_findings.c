/* Tests which volumes are named for using too much space. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "src/agent/volumes/usage/space_warnings.h"
#include "wire/wire.h"

#define MI (UINT64_C(1) << 20)

static struct surveyed_volume volumes[40];
static struct volume_survey survey;
static struct buf text;

static void setup(void)
{
    survey = (struct volume_survey){.volumes = volumes,
                                    .disk = {.total_bytes = 1000 * MI,
                                             .free_bytes = 50 * MI,
                                             .total_files = 1000,
                                             .free_files = 500,
                                             .block_bytes = 4096}};
    text = BUF_INIT;
}

static void teardown(void)
{
    buf_fini(&text);
}

static struct surveyed_volume *add(const char *name, uint64_t size_mi, uint64_t used_mi)
{
    struct surveyed_volume *volume = &volumes[survey.count++];
    *volume = (struct surveyed_volume){
        .is_bound = true, .size_bytes = size_mi * MI, .used.bytes = used_mi * MI};
    TEXT_FORMAT(volume->name, "pvc-%s", name);
    TEXT_FORMAT(volume->claim_key, "persistentvolumeclaims/ns/%s", name);
    survey.all.bytes += used_mi * MI;
    return volume;
}

START_TEST(a_directory_may_be_full_but_a_file_system_may_not)
{
    (void)add("full", 100, 100);
    (void)add("over", 10, 11);
    (void)add("unknown", 0, 11);
    add("orphan", 10, 11)->is_bound = false;
    add("roomy", 100, 89)->is_enforced = true;
    add("tight", 100, 90)->is_enforced = true;
    survey_describe_fill(&survey, VOLUME_FILL_OVER_SIZE, &text);
    ck_assert_str_eq(buf_text(&text), "PVC ns/over exceeds its size of 10Mi");
    buf_clear(&text);
    survey_describe_fill(&survey, VOLUME_FILL_ALMOST_FULL, &text);
    ck_assert_str_eq(buf_text(&text), "PVC ns/tight is close to its size of 100Mi");
}
END_TEST

START_TEST(many_volumes_fit_into_one_problem)
{
    for (int i = 0; i < 40; i++)
        (void)add("data", 1, 2);
    survey_describe_fill(&survey, VOLUME_FILL_OVER_SIZE, &text);
    ck_assert_uint_le(text.size_bytes, WIRE_PROBLEM_MESSAGE_BYTES_MAX);
    ck_assert_ptr_nonnull(strstr(buf_text(&text), "; and 34 more"));
}
END_TEST

START_TEST(a_full_file_system_is_reported_whatever_its_files_add_up_to)
{
    struct surveyed_volume *volume = add("logs", 100, 0);
    volume->dedicated_bytes = 400 * MI;
    volume->dedicated_free_bytes = 30 * MI;
    ck_assert_int_eq(survey_fill_of(volume), VOLUME_FILL_NORMAL);
    volume->dedicated_free_bytes = 10 * MI;
    ck_assert_int_eq(survey_fill_of(volume), VOLUME_FILL_ALMOST_FULL);
}
END_TEST

START_TEST(a_full_disk_is_blamed_on_the_volume_beyond_its_size)
{
    add("large", 300, 100)->dedicated_bytes = 400 * MI;
    (void)add("greedy", 10, 300);
    survey.trash.bytes = 100 * MI;
    survey.all.bytes = 850 * MI;
    survey_describe_disk(&survey, &text);
    ck_assert_str_eq(buf_text(&text),
                     "the disk of the volumes is almost full; 300Mi in PVC ns/greedy; 400Mi in "
                     "other volumes; 100Mi in the trash; 50Mi in replicas and snapshots");
    ck_assert_uint_eq(survey_excess_bytes(&survey), 390 * MI);
}
END_TEST

/* The administrator would otherwise delete lost writes to free space that they do not take. */
START_TEST(a_trimmed_volume_is_blamed_only_for_what_it_takes)
{
    struct surveyed_volume *orphan = add("orphan", 0, 15);
    orphan->is_bound = false;
    orphan->dedicated_bytes = 256 * MI;
    orphan->trimmed_bytes = 236 * MI;
    survey.all.bytes = 720 * MI;
    survey_describe_disk(&survey, &text);
    ck_assert_str_eq(buf_text(&text), "the disk of the volumes is almost full; 20Mi in the unused "
                                      "volume pvc-orphan; 700Mi in replicas and snapshots");
}
END_TEST

START_TEST(a_disk_is_reported_only_if_it_is_low_and_volumes_matter)
{
    struct surveyed_volume *volume = add("data", 10, 99);
    survey_describe_disk(&survey, &text);
    survey.all = volume->used = (struct dirtree_size){.bytes = 800 * MI, .files_count = 900};
    survey.disk.free_bytes = 150 * MI;
    survey_describe_disk(&survey, &text);
    ck_assert_str_eq(buf_text(&text), "");
    survey.disk.free_files = 40;
    survey_describe_disk(&survey, &text);
    ck_assert_str_eq(buf_text(&text),
                     "the disk of the volumes is low on inodes; 900 files in PVC ns/data");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/volume_findings");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_directory_may_be_full_but_a_file_system_may_not);
    tcase_add_test(tcase, many_volumes_fit_into_one_problem);
    tcase_add_test(tcase, a_full_file_system_is_reported_whatever_its_files_add_up_to);
    tcase_add_test(tcase, a_full_disk_is_blamed_on_the_volume_beyond_its_size);
    tcase_add_test(tcase, a_trimmed_volume_is_blamed_only_for_what_it_takes);
    tcase_add_test(tcase, a_disk_is_reported_only_if_it_is_low_and_volumes_matter);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
