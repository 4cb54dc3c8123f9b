/* Tests where a write resumes, and that it notices what has changed while it waited. */
#include <check.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/status/status.h"
#include "src/api/write/stages.h"
#include "tests/unit/api/client.h"

#define MERGE       "Content-Type: application/merge-patch+json\r\n"
#define APPLY       "Content-Type: application/apply-patch+yaml\r\n"
#define AS_ROBOT    "Impersonate-User: system:serviceaccount:team:robot\r\n"
#define ADMISSION   "/apis/admissionregistration.k8s.io/v1/"
#define TEAM        "/api/v1/namespaces/team"
#define CONFIGMAPS  TEAM "/configmaps"
#define ROLES       "/apis/rbac.authorization.k8s.io/v1/namespaces/team/roles"
#define BINDINGS    "/apis/rbac.authorization.k8s.io/v1/namespaces/team/rolebindings"
#define WORKLOADS   "/apis/apps/v1/namespaces/team/deployments"
#define DEFINITIONS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
#define WIDGETS     "/apis/example.com/v1/namespaces/team/widgets"
#define WEBHOOK                                                                                    \
    "{metadata: {name: a}, webhooks: [{name: a.example.com, sideEffects: None, "                   \
    "clientConfig: {url: 'https://hooks.example.com/'}, admissionReviewVersions: [v1], "           \
    "rules: [{operations: ['*'], apiGroups: ['*'], apiVersions: ['*'], resources: ['*/*']}]}]}"
#define DELAY_MS 8000

static const char *const configurations[] = {ADMISSION "mutatingwebhookconfigurations",
                                             ADMISSION "validatingwebhookconfigurations"};

static struct rig rig;
static struct response response;
static struct rig_connection waiting;
static bool is_slow;         /* The webhook delays its responses. */
static size_t reviews_count; /* For the waiting write. */

static void serve(const struct fake_request *request, struct fake_response *reply)
{
    reviews_count += string_equal(field_text(request->json, "request.options.fieldManager"), "w");
    reply->delay_ms = is_slow ? DELAY_MS : 0;
    reply->json =
        json_pack("{s:s, s:s, s:{s:s, s:b, s:[s]}}", "apiVersion", "admission.k8s.io/v1", "kind",
                  "AdmissionReview", "response", "uid", field_text(request->json, "request.uid"),
                  "allowed", true, "warnings", "reviewed");
}

static int finish(struct rig_connection *connection)
{
    for (uint64_t ms = 1; connection->output.size_bytes == 0 && ms < 400; ms++)
        rig_turn(&rig, ms);
    response_free(&response);
    take_response(connection, &response);
    rig_hang_up(connection);
    return response.status;
}

static int call(const char *method, const char *url, const char *headers, const char *body)
{
    struct rig_connection connection;
    rig_connect(&rig, &connection);
    put_request(&connection, method, url, headers, body);
    return finish(&connection);
}
#define CHECK(got, expected)                                                                       \
    ck_assert_msg((got) == (expected), "%d\n%.900s", response.status, response.text)
#define POST(url, body)  CHECK(call("POST", url, "", body), 201)
#define PATCH(url, body) CHECK(call("PATCH", url, MERGE, body), 200)
#define DELETE(url)      CHECK(call("DELETE", url, "", ""), 200)
#define GET(url, status) CHECK(call("GET", url, "", ""), status)

/* Starts a write, and leaves it waiting for a webhook of the phase. Later writes do not wait. */
static void suspend(int phase, const char *method, const char *url, const char *headers,
                    const char *body)
{
    char target[200];
    TEXT_FORMAT(target, "%s?fieldManager=w", url);
    POST(configurations[phase], WEBHOOK);
    is_slow = true;
    rig_connect(&rig, &waiting);
    put_request(&waiting, method, target, headers, body);
    for (int i = 0; i < 5; i++)
        rig_turn(&rig, 1);
    is_slow = false;
    ck_assert_msg(waiting.output.size_bytes == 0, "%s", buf_text(&waiting.output));
}

static void resume(int status, const char *message)
{
    ck_assert_uint_eq(waiting.output.size_bytes, 0);
    CHECK(finish(&waiting), status);
    ck_assert_msg(strstr(at(&response, "message"), message) != NULL, "%s", response.text);
}

static void setup(void)
{
    rig_init(&rig);
    rig.https.serve = serve;
    reviews_count = 0;
    POST("/api/v1/namespaces", "{metadata: {name: team}}");
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

/* ---- What can change during a wait. `_i` is the phase of the webhook. */

static size_t count_in(const char *text, const char *part)
{
    size_t count = 0;
    for (; (text = strstr(text, part)) != NULL; text++)
        count++;
    return count;
}

START_TEST(an_unrelated_change_repeats_neither_reviews_nor_warnings)
{
    suspend(_i, "POST", CONFIGMAPS, "", "{metadata: {generateName: a}, odd: 1}");
    POST(CONFIGMAPS, "{metadata: {name: other}}");
    POST(TEAM "/serviceaccounts", "{metadata: {name: other}}"); /* It makes the write read again. */
    resume(201, "");
    ck_assert_uint_eq(reviews_count, 1);
    ck_assert_uint_eq(count_in(response.head, "reviewed"), 1);
    ck_assert_uint_eq(count_in(response.head, "unknown field"), 1);
}

/* Signatures are random, so a new token would be a new object to review. */
START_TEST(a_token_secret_is_reviewed_once)
{
    POST(TEAM "/serviceaccounts", "{metadata: {name: robot}}");
    suspend(_i, "POST", TEAM "/secrets", "",
            "{metadata: {name: a, annotations: {kubernetes.io/service-account.name: robot}}, "
            "type: kubernetes.io/service-account-token}");
    POST(TEAM "/serviceaccounts", "{metadata: {name: other}}"); /* It makes the write read again. */
    resume(201, "");
    ck_assert_str_ne(at(&response, "data.token"), "");
    ck_assert_uint_eq(reviews_count, 1);
}

START_TEST(a_patch_is_applied_to_the_changed_object)
{
    POST(CONFIGMAPS, "{metadata: {name: a}}");
    suspend(_i, "PATCH", CONFIGMAPS "/a", MERGE, "{\"data\":{\"ours\":\"1\"}}");
    PATCH(CONFIGMAPS "/a", "{\"data\":{\"theirs\":\"1\"}}");
    resume(200, "");
    ck_assert_str_eq(at(&response, "data.ours"), "1");
    ck_assert_str_eq(at(&response, "data.theirs"), "1");
    ck_assert_uint_eq(reviews_count, 2);
}

START_TEST(an_apply_is_merged_into_the_changed_object)
{
    POST(CONFIGMAPS, "{metadata: {name: a}}");
    suspend(_i, "PATCH", CONFIGMAPS "/a", APPLY, "{metadata: {name: a}, data: {ours: '1'}}");
    PATCH(CONFIGMAPS "/a", "{\"data\":{\"theirs\":\"1\"}}");
    resume(200, "");
    ck_assert_str_eq(at(&response, "data.theirs"), "1");
}

START_TEST(scaling_keeps_a_change_of_the_workload)
{
    POST(WORKLOADS, DEPLOYMENT("a", 0));
    suspend(_i, "PATCH", WORKLOADS "/a/scale", MERGE, "{\"spec\":{\"replicas\":1}}");
    PATCH(WORKLOADS "/a", "{\"spec\":{\"minReadySeconds\":7}}");
    resume(200, "");
    GET(WORKLOADS "/a", 200);
    ck_assert_int_eq(field_number(response.json, "spec.minReadySeconds", 0), 7);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), 1);
}

START_TEST(a_changed_status_fails_a_precondition)
{
    POST(WORKLOADS, DEPLOYMENT("a", 0));
    GET(WORKLOADS "/a", 200);
    char *object = strdup(response.text);
    suspend(_i, "PUT", WORKLOADS "/a", "", object);
    PATCH(WORKLOADS "/a/status",
          "{\"status\":{\"conditions\":[{\"type\":\"A\",\"status\":\"True\"}]}}");
    resume(409, "");
    free(object);
}

/* Stores a status with one condition, and the same resourceVersion each time. So does a status from
 * another node that arrives after a later version of its object. */
static void store_status(const char *type)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX], body[256];
    GET(WORKLOADS "/a", 200);
    TEXT_FORMAT(body,
                "{\"after\":%" PRIu64 ",\"object\":\"deployments/team/a\",\"status\":"
                "{\"conditions\":[{\"status\":\"True\",\"type\":\"%s\"}]}}",
                RIG_WALL_0 + 60000, type);
    rig_store(&rig, status_key(response.json, key), body);
}

START_TEST(a_status_patch_keeps_a_status_that_arrived_late)
{
    POST(WORKLOADS, DEPLOYMENT("a", 0));
    store_status("First");
    suspend(_i, "PATCH", WORKLOADS "/a/status", "Content-Type: application/json-patch+json\r\n",
            "[{\"op\":\"add\",\"path\":\"/status/conditions/-\","
            "\"value\":{\"type\":\"Ours\",\"status\":\"True\"}}]");
    store_status("Theirs");
    resume(200, "");
    GET(WORKLOADS "/a", 200);
    const json_t *conditions = field_at(response.json, "status.conditions");
    ck_assert_ptr_nonnull(field_find(conditions, "type", "Ours"));
    ck_assert_ptr_nonnull(field_find(conditions, "type", "Theirs"));
}

/* The status of a Node says how long the node has been up. */
START_TEST(the_passing_of_time_is_no_change)
{
    suspend(_i, "PATCH", "/api/v1/nodes/n1/status", MERGE,
            "{\"status\":{\"capacity\":{\"example.com/a\":\"1\"}}}");
    resume(200, "");
    ck_assert_uint_eq(reviews_count, 1);
}

START_TEST(a_deleted_account_gets_no_token)
{
    POST(TEAM "/serviceaccounts", "{metadata: {name: a}}");
    suspend(_i, "POST", TEAM "/serviceaccounts/a/token", "", "{spec: {}}");
    DELETE(TEAM "/serviceaccounts/a");
    resume(404, "not found");
}

static void add_robot(void)
{
    POST(TEAM "/serviceaccounts", "{metadata: {name: robot}}");
    POST(ROLES, "{metadata: {name: a}, rules: [{apiGroups: [''], resources: [configmaps], "
                "verbs: [create, patch]}]}");
    POST(BINDINGS, "{metadata: {name: a}, subjects: [{kind: ServiceAccount, name: robot}], "
                   "roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: a}}");
}

START_TEST(a_user_who_has_lost_access_writes_nothing)
{
    add_robot();
    suspend(_i, "POST", CONFIGMAPS, AS_ROBOT, "{metadata: {name: a}}");
    DELETE(BINDINGS "/a");
    resume(403, "cannot create");
    GET(CONFIGMAPS "/a", 404);
}

/* The router checks only "patch". */
START_TEST(an_apply_creates_nothing_after_the_right_to_create_is_lost)
{
    add_robot();
    suspend(_i, "PATCH", CONFIGMAPS "/a", AS_ROBOT APPLY, "{metadata: {name: a}}");
    PATCH(ROLES "/a", "{\"rules\":[{\"apiGroups\":[\"\"],\"resources\":[\"configmaps\"],"
                      "\"verbs\":[\"patch\"]}]}");
    resume(403, "cannot create");
}

START_TEST(a_terminating_namespace_gets_no_object)
{
    POST(CONFIGMAPS, "{metadata: {name: held, finalizers: [example.com/a]}}");
    suspend(_i, "POST", CONFIGMAPS, "", "{metadata: {name: a}}");
    DELETE(TEAM);
    resume(403, "is being terminated");
}

#define DEFINITION(size_max)                                                                       \
    "{metadata: {name: widgets.example.com}, spec: {group: example.com, scope: Namespaced, "       \
    "names: {plural: widgets, kind: Widget}, versions: [{name: v1, served: true, storage: true, "  \
    "schema: {openAPIV3Schema: {type: object, properties: {size: {type: integer, "                 \
    "maximum: " #size_max "}}}}}]}}"

START_TEST(a_deleted_definition_gets_no_object)
{
    POST(DEFINITIONS, DEFINITION(9));
    suspend(_i, "POST", WIDGETS, "", "{metadata: {name: a}, size: 5}");
    DELETE(DEFINITIONS "/widgets.example.com");
    for (int i = 0; i < 25; i++)
        rig_turn(&rig, 200);
    GET(DEFINITIONS "/widgets.example.com", 404);
    resume(404, "");
}

START_TEST(an_object_is_validated_by_the_changed_schema)
{
    POST(DEFINITIONS, DEFINITION(9));
    suspend(_i, "POST", WIDGETS, "", "{metadata: {name: a}, size: 5}");
    CHECK(call("PATCH", DEFINITIONS "/widgets.example.com?fieldManager=a&force=true", APPLY,
               DEFINITION(4)),
          200);
    resume(422, "size");
}

START_TEST(a_quota_that_was_used_up_admits_nothing)
{
    POST(TEAM "/resourcequotas", "{metadata: {name: a}, spec: {hard: {secrets: '1'}}}");
    suspend(_i, "POST", TEAM "/secrets", "", "{metadata: {name: a}}");
    POST(TEAM "/secrets", "{metadata: {name: b}}");
    resume(403, "exceeded quota");
}

#define SERVICE(name)                                                                              \
    "{metadata: {name: " name "}, spec: {type: NodePort, ports: [{port: 80, nodePort: 30080}]}}"

START_TEST(a_port_that_was_taken_is_not_given_twice)
{
    suspend(_i, "POST", TEAM "/services", "", SERVICE("a"));
    POST(TEAM "/services", SERVICE("b"));
    resume(422, "30080");
}

START_TEST(a_new_webhook_of_the_other_phase_is_called)
{
    suspend(_i, "POST", CONFIGMAPS, "", "{metadata: {name: a}}");
    POST(configurations[!_i], WEBHOOK);
    resume(201, "");
    ck_assert_uint_ge(reviews_count, 2);
    ck_assert_uint_eq(count_in(response.head, "reviewed"), 2);
}

/* ---- Steps, with stages that only record their calls */

static struct buf trace;
static enum write_need needs[128]; /* By the letter of a stage. Each is recorded once. */

static bool record_stage(struct write *write, char letter)
{
    const enum write_need need = needs[(int)letter];
    const char text[] = {letter, '\0'};
    needs[(int)letter] = WRITE_NEEDS_NOTHING;
    buf_append_text(&trace, text);
    respond_header(write->request, "Stage", text);
    return need == WRITE_NEEDS_NOTHING || write_needs(write, need);
}
#define STAGE(letter)                                                                              \
    static bool stage_##letter(struct write *write)                                                \
    {                                                                                              \
        return record_stage(write, #letter[0]);                                                    \
    }
STAGE(a)
STAGE(b)
STAGE(c)
STAGE(d)
STAGE(e)
STAGE(f)
STAGE(g)

static struct write *start(const struct write_stage *stages)
{
    struct api_request *request = request_new(rig.api, &(struct api_client){.local = true});
    request->subject.kind = &model_kind_configmap;
    request_enter(request, REQUEST_RUNNING);
    write_start(request, stages);
    return request->write;
}

static const struct {
    char stage;
    enum write_need need;
    const char *trace;
} resumptions[] = {
    {'b', WRITE_NEEDS_COPY, "ab|bcdefg"},        {'c', WRITE_NEEDS_ADMISSION, "abc|cdefg"},
    {'e', WRITE_NEEDS_CONVERSION, "abcde|defg"}, {'f', WRITE_NEEDS_ADMISSION, "abcdef|defg"},
    {'g', WRITE_NEEDS_COMMIT, "abcdefg|g"},      {'g', WRITE_NEEDS_REREAD, "abcdefg|abcdefg"},
};

static void ignore_response(void *user, const struct api_request *request)
{
}

START_TEST(a_write_resumes_where_it_stopped_or_where_validation_began)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, stage_a},    {WRITE_READING, stage_b},
        {WRITE_MUTATING, stage_c},   {WRITE_VALIDATING, stage_d},
        {WRITE_VALIDATING, stage_e}, {WRITE_REVIEWING, stage_f},
        {WRITE_COMMITTING, stage_g}, WRITE_STAGES_END};
    struct write *write = start(stages);
    needs[(int)resumptions[_i].stage] = resumptions[_i].need;
    ck_assert_int_eq(write_step(write), resumptions[_i].need);
    buf_append_byte(&trace, '|');
    ck_assert_int_eq(write_step(write), WRITE_NEEDS_NOTHING);
    ck_assert_str_eq(buf_text(&trace), resumptions[_i].trace);
    ck_assert_uint_eq(count_in(buf_text(&write->request->response.headers), "Stage"), 7);
    write->request->on_response = ignore_response;
    respond_success(write->request);
    rig_turn(&rig, 1);
    buf_fini(&trace);
}

static void cancel_with_reply(void *state)
{
    ck_assert_ptr_null(request_resume(*(struct api_request **)state));
}

/* Canceling a volume move steps the core, which can deliver the reply at once. */
START_TEST(a_reply_during_a_timeout_does_not_resume_the_request)
{
    struct api_request *request = request_new(rig.api, &(struct api_client){.local = true});
    request->on_response = ignore_response;
    request_enter(request, REQUEST_RUNNING);
    struct api_request **state =
        request_suspend(request, sizeof(request), (struct pending){.release = cancel_with_reply});
    *state = request_await(request, true);
    rig_skip(&rig, REQUEST_TIMEOUT_MS + 1000);
    ck_assert(LIST_EMPTY(&rig.api->requests));
}

START_TEST(a_write_cannot_commit_without_validation_and_review)
{
    static const struct write_stage stages[][3] = {
        {{WRITE_VALIDATING, stage_a}, {WRITE_COMMITTING, stage_b}, WRITE_STAGES_END},
        {{WRITE_REVIEWING, stage_a}, {WRITE_COMMITTING, stage_b}, WRITE_STAGES_END},
    };
    (void)write_step(start(stages[_i]));
}

int main(void)
{
    const TTest *const changes[] = {
        an_unrelated_change_repeats_neither_reviews_nor_warnings,
        a_token_secret_is_reviewed_once,
        a_patch_is_applied_to_the_changed_object,
        an_apply_is_merged_into_the_changed_object,
        scaling_keeps_a_change_of_the_workload,
        a_changed_status_fails_a_precondition,
        a_status_patch_keeps_a_status_that_arrived_late,
        the_passing_of_time_is_no_change,
        a_deleted_account_gets_no_token,
        a_user_who_has_lost_access_writes_nothing,
        an_apply_creates_nothing_after_the_right_to_create_is_lost,
        a_terminating_namespace_gets_no_object,
        a_deleted_definition_gets_no_object,
        an_object_is_validated_by_the_changed_schema,
        a_quota_that_was_used_up_admits_nothing,
        a_port_that_was_taken_is_not_given_twice,
        a_new_webhook_of_the_other_phase_is_called,
    };
    Suite *suite = suite_create("api/write_stages");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    for (size_t i = 0; i < ARRAY_LENGTH(changes); i++)
        tcase_add_loop_test(tcase, changes[i], 0, 2);
    tcase_add_loop_test(tcase, a_write_resumes_where_it_stopped_or_where_validation_began, 0,
                        ARRAY_LENGTH(resumptions));
    tcase_add_test(tcase, a_reply_during_a_timeout_does_not_resume_the_request);
    tcase_add_loop_test_raise_signal(tcase, a_write_cannot_commit_without_validation_and_review,
                                     SIGABRT, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
