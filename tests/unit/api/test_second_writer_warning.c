/* Tests the warning about two pods on one writable volume, and the API of a node that has no state
 * yet. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/pod/compose_settings.h"
#include "tests/unit/api/client.h"

#define CLAIM(name)     "\"persistentVolumeClaim\":{\"claimName\":\"" name "\"}"
#define HOST_PATH(path) "\"hostPath\":{\"path\":\"" path "\"}"
#define CLAIMS          "/api/v1/namespaces/default/persistentvolumeclaims"

static struct rig rig;

static void teardown(void)
{
    rig_fini(&rig);
}

static void create_claim(const char *name, const char *mode)
{
    char body[512];
    struct response response;
    TEXT_FORMAT(
        body,
        "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\",\"metadata\":{\"name\":\"%s\"},"
        "\"spec\":{\"accessModes\":[\"%s\"],\"resources\":{\"requests\":{\"storage\":\"1Mi\"}}}}",
        name, mode);
    EXPECT(&rig, "POST", CLAIMS, body, 201, &response);
    response_free(&response);
}

static const struct {
    const char *spec, *volume;
    bool read_only;
    const char *warning; /* Expected substring; NULL for no warning. */
} updates[] = {
    {"", CLAIM("once"), false, "old and the new pod at once"},
    {"", CLAIM("absent"), false, "Recreate"},
    {"\"replicas\":3,", CLAIM("once"), false, "old and the new pod at once"},
    {"", CLAIM("pod"), false, "cannot finish"},
    {"", HOST_PATH("/srv/db"), false, "old and the new pod at once"},
    {"", "\"nfs\":{\"server\":\"s\",\"path\":\"/db\"}", false, "old and the new pod at once"},
    {"", CLAIM("many"), false, NULL},
    {"", CLAIM("once"), true, NULL},
    {"\"strategy\":{\"type\":\"Recreate\"},", CLAIM("once"), false, NULL},
    {"\"strategy\":{\"rollingUpdate\":{\"maxSurge\":0}},", CLAIM("once"), false, NULL},
    {"\"replicas\":3,", HOST_PATH("/srv/db"), false, NULL},
    {"", HOST_PATH("/dev/fuse"), false, NULL},
    {"", "\"emptyDir\":{}", false, NULL},
};

START_TEST(a_rolling_update_with_two_writers_gets_a_warning)
{
    char body[1024];
    struct response response;
    rig_init(&rig);
    create_claim("once", "ReadWriteOnce");
    create_claim("many", "ReadWriteMany");
    create_claim("pod", "ReadWriteOncePod");
    TEXT_FORMAT(
        body,
        "{\"apiVersion\":\"apps/"
        "v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"db\"},\"spec\":{%s\"selector\":{"
        "\"matchLabels\":{\"a\":\"b\"}},\"template\":{\"metadata\":{\"labels\":{\"a\":\"b\"}},"
        "\"spec\":{\"volumes\":[{\"name\":\"v\",%s}],\"containers\":[{\"name\":\"c\",\"image\":\"i:"
        "1\",\"volumeMounts\":[{\"name\":\"v\",\"mountPath\":\"/v\",\"readOnly\":%s}]}]}}}}",
        updates[_i].spec, updates[_i].volume, updates[_i].read_only ? "true" : "false");
    EXPECT(&rig, "POST", DEPLOYMENTS, body, 201, &response);
    const char *warning = strstr(response.head, "a rolling update of db");
    ck_assert_msg(updates[_i].warning != NULL
                      ? warning != NULL && strstr(warning, updates[_i].warning) != NULL
                      : warning == NULL,
                  "%s", response.head);
    response_free(&response);
}
END_TEST

#define WORKLOAD(name, spec, volume, container)                                                    \
    "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{" spec "\"selector\":{\"matchLabels\":{"      \
    "\"a\":\"" name "\"}},\"template\":{\"metadata\":{\"labels\":{\"a\":\"" name "\"}},\"spec\":{" \
    "\"volumes\":[{\"name\":\"v\"," volume "}],\"containers\":[{\"name\":\"c\"," container         \
    ",\"volumeMounts\":[{\"name\":\"v\",\"mountPath\":\"/v\"}]}]}}}}"
#define IMAGE(name)      "\"image\":\"" name "\""
#define RECREATE         "\"strategy\":{\"type\":\"Recreate\"},"
#define DB(spec, volume) WORKLOAD("db", spec, volume, IMAGE("db:1"))
#define SCALE(replicas)  "{\"spec\":{\"replicas\":" #replicas "}}"
#define AUTOSCALERS      "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers"
#define AUTOSCALER(limit)                                                                          \
    "{\"metadata\":{\"name\":\"h\"},\"spec\":{\"maxReplicas\":" #limit ",\"scaleTargetRef\":{"     \
    "\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"name\":\"db\"}}}"
#define LATE(mode)                                                                                 \
    "{\"metadata\":{\"name\":\"late\"},\"spec\":{\"accessModes\":[\"" mode "\"],\"resources\":{"   \
    "\"requests\":{\"storage\":\"1Mi\"}}}}"
#define CORDON "{\"metadata\":{\"name\":\"%s\"},\"spec\":{\"unschedulable\":true}}"
#define ONCE   CLAIM("once")
#define ONE_DB DB(RECREATE, ONCE)

static const struct {
    const char *existing; /* A Deployment, or NULL. */
    const char *method, *url, *body;
    bool is_harmful;
} writes[] = {
    {ONE_DB, "PUT", DEPLOYMENTS "/db/scale", SCALE(2), true},
    {ONE_DB, "PUT", DEPLOYMENTS "/db/scale", SCALE(0), false},
    {ONE_DB, "PUT", DEPLOYMENTS "/db", DB("\"replicas\":2," RECREATE, ONCE), true},
    {NULL, "POST", DEPLOYMENTS, DB("\"replicas\":2,", ONCE), true},
    {NULL, "POST", "/apis/apps/v1/namespaces/default/statefulsets", DB("\"replicas\":2,", ONCE),
     true},
    /* A template has nothing to do with the PVC of the same name. */
    {NULL, "POST", "/apis/apps/v1/namespaces/default/statefulsets",
     "{\"metadata\":{\"name\":\"db\"},\"spec\":{\"replicas\":2,\"selector\":{\"matchLabels\":{"
     "\"a\":\"b\"}},"
     "\"volumeClaimTemplates\":[{\"metadata\":{\"name\":\"once\"},\"spec\":{\"accessModes\":["
     "\"ReadWriteOnce\"],"
     "\"resources\":{\"requests\":{\"storage\":\"1Mi\"}}}}],"
     "\"template\":{\"metadata\":{\"labels\":{\"a\":\"b\"}},\"spec\":{\"volumes\":[{\"name\":"
     "\"v\"," CLAIM("many") "}],"
                            "\"containers\":[{\"name\":\"c\",\"image\":\"db:1\",\"volumeMounts\":[{"
                            "\"name\":\"once\",\"mountPath\":\"/v\"}]}]}}}}",
     false},
    {NULL, "POST", DEPLOYMENTS, DB("", ONCE), false},
    {DB("\"replicas\":2,", ONCE), "PUT", DEPLOYMENTS "/db/scale", SCALE(3), false},
    {DB("", CLAIM("many")), "PUT", DEPLOYMENTS "/db/scale", SCALE(2), false},
    {DB("", CLAIM("pod")), "PUT", DEPLOYMENTS "/db/scale", SCALE(2), false},
    {DB("", HOST_PATH("/srv/db")), "PUT", DEPLOYMENTS "/db/scale", SCALE(2), true},
    {DB("", HOST_PATH("/dev/fuse")), "PUT", DEPLOYMENTS "/db/scale", SCALE(2), false},
    {NULL, "POST", DEPLOYMENTS, DB("\"replicas\":2,", HOST_PATH("/srv/db")), false},
    {DB("\"replicas\":2,", "\"emptyDir\":{}"), "PUT", DEPLOYMENTS "/db",
     DB("\"replicas\":2," RECREATE, ONCE), true},
    {ONE_DB, "POST", AUTOSCALERS, AUTOSCALER(2), true},
    {ONE_DB, "POST", AUTOSCALERS, AUTOSCALER(1), false},
    {DB("", ONCE), "PUT", DEPLOYMENTS "/db", WORKLOAD("db", "", ONCE, IMAGE("db:2")), true},
    {DB("", ONCE), "PUT", DEPLOYMENTS "/db", WORKLOAD("db", RECREATE, ONCE, IMAGE("db:2")), false},
    {ONE_DB, "POST", DEPLOYMENTS, WORKLOAD("copy", RECREATE, ONCE, IMAGE("db:2")), true},
    {ONE_DB, "POST", DEPLOYMENTS, WORKLOAD("web", RECREATE, ONCE, IMAGE("web:1")), false},
    {DB("\"replicas\":0,", ONCE), "POST", DEPLOYMENTS, WORKLOAD("copy", "", ONCE, IMAGE("db:1")),
     false},
    {DB("\"replicas\":2,", CLAIM("late")), "POST", CLAIMS, LATE("ReadWriteOnce"), true},
    {DB("\"replicas\":2,", CLAIM("late")), "POST", CLAIMS, LATE("ReadWriteMany"), false},
};

static void send_asking(const char *method, const char *url, const char *body,
                        struct response *response)
{
    struct rig_connection connection;
    rig_connect(&rig, &connection);
    put_request(&connection, method, url, "Shoal-Confirm: ask\r\n", body);
    rig_turn(&rig, 10);
    take_response(&connection, response);
    rig_hang_up(&connection);
}

START_TEST(a_second_writer_needs_a_confirmation)
{
    char dry_run[256];
    struct response response;
    rig_init(&rig);
    create_claim("once", "ReadWriteOnce");
    create_claim("many", "ReadWriteMany");
    create_claim("pod", "ReadWriteOncePod");
    if (writes[_i].existing != NULL) {
        EXPECT(&rig, "POST", DEPLOYMENTS, writes[_i].existing, 201, &response);
        response_free(&response);
    }
    TEXT_FORMAT(dry_run, "%s?dryRun=All", writes[_i].url);
    /* The warning is repeated in the last round only if the 428 changed nothing. */
    for (int round = 0; round < (writes[_i].is_harmful ? 3 : 2); round++) {
        if (round == 1)
            send_asking(writes[_i].method, writes[_i].url, writes[_i].body, &response);
        else
            ask(&rig, writes[_i].method, round == 0 ? dry_run : writes[_i].url, NULL,
                writes[_i].body, &response);
        ck_assert_msg(round == 1 && writes[_i].is_harmful ? response.status == 428
                                                          : response.status / 100 == 2,
                      "%s", response.text);
        ck_assert_msg((strstr(response.head, "299 - \"SecondWriter: ") != NULL) ==
                          writes[_i].is_harmful,
                      "%s", response.head);
        response_free(&response);
    }
}
END_TEST

#define AT(path)         ",\"volumeMounts\":[{\"name\":\"v\",\"mountPath\":\"" path "\"}]"
#define AT_WITH(options) ",\"volumeMounts\":[{\"name\":\"v\",\"mountPath\":\"/v\"," options "}]"
#define ARGS(words)      ",\"args\":[" words "]"
#define PORT(number)     ",\"ports\":[{\"containerPort\":" #number "}]"
#define SCRIPT(text)     ",\"command\":[\"sh\",\"-c\",\"" text "\"]"
#define PGDATA           AT("/var/lib/postgresql/data")
#define POSTGRES         IMAGE("postgres:15") PGDATA

static const struct {
    const char *first, *second; /* The containers of two Deployments with one PVC. */
    bool is_harmful, is_harmful_in_project;
} pairs[] = {
    {POSTGRES, IMAGE("postgres:16") PGDATA, true, true},
    {POSTGRES, IMAGE("postgres:18") AT("/var/lib/postgresql"), true, true},
    {POSTGRES, IMAGE("mirror.example:5000/library/postgres") AT("/v"), true, false},
    {POSTGRES, POSTGRES ARGS("\"-c\",\"fsync=on\""), true, true},
    {POSTGRES, POSTGRES ARGS("\"docker-entrypoint.sh\",\"postgres\",\"-N\",\"9\""), true, true},
    {POSTGRES, IMAGE("postgis/postgis:16") PGDATA, true, true},
    {IMAGE("store:1") AT("/var/lib/storage"), IMAGE("resize:1") AT("/var/lib/storage"), true,
     false},
    {POSTGRES PORT(5432), IMAGE("postgis/postgis:16") PGDATA PORT(5432), true, true},
    {POSTGRES PORT(5432), POSTGRES PORT(5432) SCRIPT("exec postgres"), true, true},
    {POSTGRES, IMAGE("tail:1") PGDATA "},{\"name\":\"d\"," POSTGRES, true, true},
    {IMAGE("redis:7") AT("/data"), IMAGE("redis:8") AT("/data") ARGS("\"redis-server\",\"--save\""),
     true, false},
    {IMAGE("redis:7") AT("/data") PORT(6379), IMAGE("valkey:8") AT("/data") PORT(6379), true,
     false},
    {IMAGE("a:1") AT("/v") SCRIPT("serve"), IMAGE("a:2") AT("/v") SCRIPT("serve"), true, false},
    {IMAGE("a:1") AT("/v"), IMAGE("a:1") AT_WITH("\"subPath\":\"one\""), true, false},
    {POSTGRES, POSTGRES SCRIPT("while pg_dump; do sleep 1d; done"), false, false},
    {POSTGRES, IMAGE("postgres:15") AT_WITH("\"readOnly\":true"), false, false},
    {POSTGRES, IMAGE("postgres-backup:15") AT("/source"), false, false},
    {IMAGE("wiki:fpm") AT("/www") PORT(9000), IMAGE("nginx:1") AT("/www") PORT(80), false, false},
    {IMAGE("a:1") AT("/v") PORT(80), IMAGE("a:1") AT("/v") PORT(80) ARGS("\"worker\""), false,
     false},
    {IMAGE("a:1") AT("/v") SCRIPT("serve"), IMAGE("a:1") AT("/v") SCRIPT("copy"), false, false},
    {IMAGE("python:3") AT("/v") ARGS("\"python\",\"-m\",\"web\""),
     IMAGE("python:3") AT("/v") ARGS("\"python\",\"-m\",\"backup\""), false, false},
    {IMAGE("a:1") AT_WITH("\"subPath\":\"db\""), IMAGE("a:1") AT_WITH("\"subPath\":\"db2\""), false,
     false},
};

/* Returns true if the write of a Deployment with the PVC "once" is warned about. */
static bool put_sharer(const char *method, const char *name, const char *project,
                       const char *container)
{
    char url[128], body[1024];
    struct response response;
    TEXT_FORMAT(url, DEPLOYMENTS "/%s", name);
    TEXT_FORMAT(body,
                "{\"metadata\":{\"name\":\"%s\",\"labels\":{\"" MODEL_LABEL_COMPOSE_PROJECT
                "\":\"%s\"}},\"spec\":{" RECREATE "\"selector\":{\"matchLabels\":{\"a\":\"%s\"}},"
                "\"template\":{\"metadata\":{\"labels\":{\"a\":\"%s\"}},\"spec\":{\"volumes\":[{"
                "\"name\":\"v\"," ONCE "}],\"containers\":[{\"name\":\"c\",%s}]}}}}",
                name, project, name, name, container);
    ask(&rig, method, string_equal(method, "PUT") ? url : DEPLOYMENTS, NULL, body, &response);
    ck_assert_msg(response.status / 100 == 2, "%s", response.text);
    bool is_warned = strstr(response.head, "SecondWriter: ") != NULL;
    response_free(&response);
    return is_warned;
}

START_TEST(a_second_instance_of_a_server_is_recognized)
{
    const bool is_swapped = _i % 2 == 1, is_one_project = _i / 2 % 2 == 1;
    const char *first = pairs[_i / 4].first, *second = pairs[_i / 4].second;
    rig_init(&rig);
    create_claim("once", "ReadWriteOnce");
    ck_assert(!put_sharer("POST", "a", "one", is_swapped ? second : first));
    ck_assert(
        put_sharer("POST", "b", is_one_project ? "one" : "two", is_swapped ? first : second) ==
        (is_one_project ? pairs[_i / 4].is_harmful_in_project : pairs[_i / 4].is_harmful));
}
END_TEST

START_TEST(only_the_edit_that_makes_a_second_instance_is_warned_about)
{
    rig_init(&rig);
    create_claim("once", "ReadWriteOnce");
    ck_assert(!put_sharer("POST", "a", "one", POSTGRES));
    ck_assert(!put_sharer("POST", "b", "two", POSTGRES SCRIPT("sleep 1d")));
    ck_assert(put_sharer("PUT", "b", "two", POSTGRES));
    ck_assert(!put_sharer("PUT", "b", "two", IMAGE("postgres:16") PGDATA));
}
END_TEST

START_TEST(a_cordon_warns_of_pods_that_no_other_node_can_run)
{
    char url[300], body[400];
    struct response response;
    rig_init(&rig);
    EXPECT(&rig, "GET", "/api/v1/nodes", NULL, 200, &response);
    const json_t *node = json_array_get(json_object_get(response.json, "items"), 0);
    const char *name =
        json_string_value(json_object_get(json_object_get(node, "metadata"), "name"));
    TEXT_FORMAT(url, "/api/v1/nodes/%s", name);
    TEXT_FORMAT(body, CORDON, name);
    response_free(&response);
    EXPECT(&rig, "POST", DEPLOYMENTS, DEPLOYMENT("web", 5), 201, &response);
    response_free(&response);
    rig_turn(&rig, 2000);
    send_asking("PUT", url, body, &response);
    ck_assert_int_eq(response.status, 428);
    ck_assert_ptr_nonnull(strstr(response.head, "StrandedPod: if pod default/web-"));
    ck_assert_ptr_nonnull(strstr(response.head, "StrandedPod: the same applies to 2 more"));
    response_free(&response);
}
END_TEST

static const struct {
    const char *method, *url;
    int status;
} early[] = {
    {"POST", CLAIMS, 503},
    {"GET", CLAIMS, 503},
    {"GET", CLAIMS "/data", 503},
    {"DELETE", CLAIMS "/data", 503},
    {"GET", "/shoal/v1/backup", 503},
    {"POST", "/shoal/v1/roster/reset", 503},
    {"GET", "/readyz", 503},
    {"GET", "/livez", 200},
    {"GET", "/apis", 200},
    {"GET", "/api/v1/nodes", 200},
    {"GET", "/shoal/v1/gossip", 200},
};

START_TEST(a_node_without_state_serves_no_objects)
{
    struct response response;
    rig_init_joining(&rig);
    rig_turn(&rig, 60000);
    for (size_t i = 0; i < ARRAY_LENGTH(early); i++) {
        EXPECT(&rig, early[i].method, early[i].url, NULL, early[i].status, &response);
        ck_assert((strstr(response.head, "Retry-After: 1") != NULL) == (early[i].status == 503));
        response_free(&response);
    }
}
END_TEST

/* The lost write may have revoked the token. */
START_TEST(a_damaged_single_node_serves_no_token)
{
    struct response response;
    struct rig_connection connection;
    char token[65];
    rig_init_damaged(&rig);
    rig_connect(&rig, &connection);
    put_request(&connection, "POST", "/shoal/v1/access", "", "{\"name\":\"a\",\"role\":\"admin\"}");
    rig_turn(&rig, 3000);
    take_response(&connection, &response);
    rig_hang_up(&connection);
    ck_assert_msg(response.status == 200, "%s", response.text);
    TEXT_COPY(token, at(&response, "token"));
    response_free(&response);
    ck_assert_int_eq(ask_as(&rig, token, "", "GET", CLAIMS, NULL, &response), 503);
    response_free(&response);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/second_writer_warning");
    TCase *c = tcase_create("second_writer_warning");
    tcase_add_checked_fixture(c, NULL, teardown);
    tcase_add_loop_test(c, a_rolling_update_with_two_writers_gets_a_warning, 0,
                        ARRAY_LENGTH(updates));
    tcase_add_loop_test(c, a_second_writer_needs_a_confirmation, 0, ARRAY_LENGTH(writes));
    tcase_add_loop_test(c, a_second_instance_of_a_server_is_recognized, 0, 4 * ARRAY_LENGTH(pairs));
    tcase_add_test(c, only_the_edit_that_makes_a_second_instance_is_warned_about);
    tcase_add_test(c, a_cordon_warns_of_pods_that_no_other_node_can_run);
    tcase_add_test(c, a_node_without_state_serves_no_objects);
    tcase_add_test(c, a_damaged_single_node_serves_no_token);
    suite_add_tcase(suite, c);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
