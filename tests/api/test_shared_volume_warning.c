/* Tests the warning about two pods on one writable volume, and the API of a node that has no state
 * yet. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "client.h"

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
    (void)snprintf(
        body, sizeof(body),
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
    (void)snprintf(
        body, sizeof(body),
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
    for (size_t i = 0; i < sizeof(early) / sizeof(early[0]); i++) {
        EXPECT(&rig, early[i].method, early[i].url, NULL, early[i].status, &response);
        ck_assert((strstr(response.head, "Retry-After: 1") != NULL) == (early[i].status == 503));
        response_free(&response);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/shared_volume_warning");
    TCase *c = tcase_create("shared_volume_warning");
    tcase_add_checked_fixture(c, NULL, teardown);
    tcase_add_loop_test(c, a_rolling_update_with_two_writers_gets_a_warning, 0,
                        sizeof(updates) / sizeof(updates[0]));
    tcase_add_test(c, a_node_without_state_serves_no_objects);
    suite_add_tcase(suite, c);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
