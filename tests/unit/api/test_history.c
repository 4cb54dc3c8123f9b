/* Tests the week of usage and warnings on a single agent. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "api/history.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"
#include "tests/unit/api/client.h"

#define HOUR_MS  UINT64_C(3600000)
#define DAY_MS   (24 * HOUR_MS)
#define WEEK     "sinceSeconds=604800"
#define USAGE    "/shoal/v1/history/usage?" WEEK
#define WARNINGS "/shoal/v1/history/warnings?" WEEK
#define WEB      "&namespace=default&for=Deployment/web"
#define TEAM     "{\"metadata\":{\"name\":\"team\"}}"

static struct rig rig;
static struct response response;

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    rig_turn(&rig, 10);
}

static void pass(uint64_t duration_ms)
{
    rig.now.boot_ms += duration_ms;
    rig.now.wall_ms += duration_ms;
    rig_skip(&rig, 2000);
}

static void setup(void)
{
    rig_init(&rig);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static size_t count_at(const char *url)
{
    again("GET", url, NULL, 200);
    return json_array_size(field_at(response.json, "items"));
}

#define EXPECT_HAS(part) ck_assert_msg(strstr(response.text, part), "%s", response.text)

static void sample(uint64_t cpu_milli, uint64_t memory_kib)
{
    api_history_add_pod(rig.api, rig.pod_uid, cpu_milli * 1000000, memory_kib << 10);
    api_history_add_node(rig.api, &(struct usage){.window_ms = 15000, .memory_bytes = 1 << 20});
}

static void warn(const char *namespace_name, const char *pod, const char *job, const char *message)
{
    api_object_event(rig.api, &(struct api_object_event){
                                  .kind = namespace_name[0] ? &model_kind_pod : &model_kind_node,
                                  .namespace_name = namespace_name,
                                  .name = pod,
                                  .uid = pod,
                                  .owner_kind = job != NULL ? &model_kind_job : NULL,
                                  .owner_name = job,
                                  .container = "",
                                  .warning = true,
                                  .reason = "Failed",
                                  .message = message});
}

/* Replaces the agent by one that has only the file. */
static void restart(void)
{
    buf_auto_t file = BUF_INIT;
    const uint64_t passed_ms = rig.now.wall_ms - RIG_WALL_0;
    api_history_export(rig.api, &file);
    ck_assert_uint_lt(file.size_bytes, API_HISTORY_BYTES_MAX);
    ck_assert_int_eq(api_history_change(rig.api), HISTORY_UNCHANGED);
    rig_fini(&rig);
    rig_init(&rig);
    pass(passed_ms);
    ck_assert(api_history_import(rig.api, bytes_of_buf(&file)));
}

START_TEST(usage_outlives_the_pod_and_the_agent_for_a_week)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    pass(0);
    sample(100, 900);
    sample(300, 100);
    pass(HOUR_MS);
    sample(5, 50);
    ck_assert_int_eq(api_history_change(rig.api), HISTORY_NEW_USAGE);
    restart();
    ck_assert_uint_eq(count_at(USAGE WEB), 2);
    EXPECT_HAS("[[1748736000,200,900],[1748739600,5,50]]");
    ck_assert_uint_eq(count_at("/shoal/v1/history/usage?sinceSeconds=600" WEB), 1);
    ck_assert_uint_eq(count_at(USAGE "&namespace=default&for=Deployment/we"), 0);
    ck_assert_uint_eq(count_at(USAGE "&for=Deployment/web"), 0);
    pass(6 * DAY_MS);
    sample(0, 0);
    ck_assert_uint_eq(count_at(USAGE WEB), 2);
    pass(2 * DAY_MS);
    sample(0, 0);
    buf_auto_t file = BUF_INIT;
    api_history_export(rig.api, &file);
    ck_assert_ptr_null(memmem(file.data, file.size_bytes, "web", 3));
}
END_TEST

START_TEST(a_full_week_fits_and_the_clock_may_go_back)
{
    buf_auto_t file = BUF_INIT;
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    pass(0);
    for (int i = 0; i < 9 * 96; i++) {
        rig.now.wall_ms += HOUR_MS / 4;
        sample(1, 1);
    }
    ck_assert_uint_eq(count_at(USAGE WEB), 7 * 96 + 1);
    api_history_export(rig.api, &file);
    ck_assert_uint_lt(file.size_bytes, 2 * 14000);
    rig.now.wall_ms -= 5 * HOUR_MS;
    sample(1, 7);
    ck_assert_uint_gt(count_at(USAGE WEB), 6 * 96);
    EXPECT_HAS(",1,7]");
}
END_TEST

START_TEST(the_warnings_of_a_cronjob_share_an_entry_for_each_hour)
{
    again("POST", "/apis/batch/v1/namespaces/default/cronjobs",
          "{\"metadata\":{\"name\":\"c\"},\"spec\":{\"schedule\":\"1 0 * * *\",\"jobTemplate\":{"
          "\"spec\":{\"template\":{\"spec\":{\"restartPolicy\":\"Never\",\"containers\":[{\"name\":"
          "\"main\",\"image\":\"web:1\"}]}}}}}}",
          201);
    pass(70000);
    ck_assert_uint_eq(count_at(WARNINGS), 0);
    warn("default", "first", "c-29145601", "one");
    warn("default", "second", "c-29145601", "two");
    pass(HOUR_MS);
    warn("default", "third", "c-29145601", "three");
    ck_assert_int_eq(api_history_change(rig.api), HISTORY_NEW_WARNING);
    restart();
    ck_assert_uint_eq(count_at(WARNINGS "&namespace=default&for=CronJob/c"), 2);
    const json_t *first = json_array_get(field_at(response.json, "items"), 0);
    ck_assert_str_eq(field_text(first, "message"), "two");
    ck_assert_int_eq(field_number(first, "count", 0), 2);
    ck_assert_uint_eq(count_at(WARNINGS "&namespace=default&for=Pod/first"), 1);
}
END_TEST

START_TEST(users_see_only_their_namespace_and_not_its_predecessor)
{
    struct response credential;
    again("POST", "/api/v1/namespaces", TEAM, 201);
    again("POST", "/api/v1/namespaces/team/events",
          "{\"metadata\":{\"name\":\"e\"},\"type\":\"Warning\",\"message\":\"private\","
          "\"involvedObject\":{\"kind\":\"Widget\",\"namespace\":\"team\",\"name\":\"w\"}}",
          201);
    ck_assert_uint_eq(count_at(WARNINGS "&namespace=team&for=Widget/w"), 1);
    EXPECT(&rig, "POST", "/shoal/v1/access",
           "{\"name\":\"alice\",\"role\":\"view\",\"namespace\":\"default\"}", 200, &credential);
    static const struct {
        const char *url;
        int status;
    } requests[] = {{WARNINGS "&namespace=default", 200},
                    {USAGE WEB, 200},
                    {WARNINGS "&namespace=team", 403},
                    {WARNINGS, 403},
                    {USAGE "&namespace=team&for=Pod/p", 403},
                    {USAGE "&for=Node/n", 403},
                    {"/shoal/v1/history/warnings/here?" WEEK, 403}};
    for (size_t i = 0; i < ARRAY_LENGTH(requests); i++) {
        ck_assert_int_eq(
            ask_as(&rig, at(&credential, "token"), "", "GET", requests[i].url, "", &response),
            requests[i].status);
        ck_assert_ptr_null(strstr(response.text, "private"));
    }
    response_free(&credential);
    again("DELETE", "/api/v1/namespaces/team", NULL, 200);
    pass(10000);
    again("POST", "/api/v1/namespaces", TEAM, 201);
    ck_assert_uint_eq(count_at(WARNINGS "&namespace=team"), 0);
    again("GET", WARNINGS "&namespace=team/", NULL, 400);
    again("GET", "/shoal/v1/history/other?" WEEK, NULL, 404);
}
END_TEST

START_TEST(a_flood_displaces_only_the_warnings_of_its_namespace)
{
    char name[250], message[1000];
    again("POST", "/api/v1/namespaces", TEAM, 201);
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    pass(0);
    sample(1, 1);
    warn("team", "quiet", NULL, "kept");
    warn("", "n2", NULL, "kept");
    warn("default", "oldest", NULL, "lost");
    memset(message, '\1', sizeof(message) - 1); /* Each takes six bytes in JSON. */
    message[sizeof(message) - 1] = '\0';
    for (int i = 0; i < 1000; i++) {
        TEXT_FORMAT(name, "%0230d", i);
        warn("default", name, NULL, message);
    }
    ck_assert_uint_eq(count_at(WARNINGS "&namespace=default&for=Pod/oldest"), 0);
    ck_assert_uint_eq(count_at(WARNINGS "&namespace=default&for=Node/n2"), 1);
    ck_assert_uint_eq(count_at(WARNINGS "&namespace=team"), 1);
    ck_assert_uint_eq(count_at(USAGE WEB), 1);
    ck_assert_uint_eq(count_at(WARNINGS), 500);
    ck_assert(field_true(response.json, "truncated"));
    restart();
}
END_TEST

START_TEST(a_damaged_file_does_no_harm)
{
    buf_auto_t file = BUF_INIT;
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    pass(0);
    sample(1, 1);
    warn("default", "p", NULL, "m");
    api_history_export(rig.api, &file);
    ck_assert(!api_history_import(rig.api, (struct bytes){file.data, file.size_bytes - 1}));
    for (size_t i = 0; i < file.size_bytes; i++) {
        (void)api_history_import(rig.api, (struct bytes){file.data, i});
        file.data[i] ^= 0xff;
        (void)api_history_import(rig.api, bytes_of_buf(&file));
        file.data[i] ^= 0xff;
        sample(1, 1);
        if (i % 16 == 0)
            (void)(count_at(WARNINGS) + count_at(USAGE WEB));
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/history");
    TCase *tcase = tcase_create("history");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, usage_outlives_the_pod_and_the_agent_for_a_week);
    tcase_add_test(tcase, a_full_week_fits_and_the_clock_may_go_back);
    tcase_add_test(tcase, the_warnings_of_a_cronjob_share_an_entry_for_each_hour);
    tcase_add_test(tcase, users_see_only_their_namespace_and_not_its_predecessor);
    tcase_add_test(tcase, a_flood_displaces_only_the_warnings_of_its_namespace);
    tcase_add_test(tcase, a_damaged_file_does_no_harm);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
