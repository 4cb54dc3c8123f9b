/* Tests that a request costs what it touches (docs/adr/0287). Work is counted instead of timed. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"
#include "wire/peek.h"

#define TEAMS 20
#define APPS  (10 * TEAMS)
#define JOBS  (50 * TEAMS)

static struct rig rig;
static struct response response;
static struct {
    uint64_t allocations, records, statuses;
} work;

#define COUNT(counter, type, name, arguments, ...)                                                 \
    typeof(name) __real_##name, __wrap_##name;                                                     \
    type __wrap_##name(__VA_ARGS__)                                                                \
    {                                                                                              \
        work.counter++;                                                                            \
        return __real_##name arguments;                                                            \
    }
COUNT(records, struct wire_peek, wire_peek_map, (encoded), struct bytes encoded)
COUNT(records, const struct store_object *, store_next_object, (walk),
      struct store_objects_walk *walk)
COUNT(records, enum wire_verdict, wire_assignment_decode, (encoded, arena, out),
      struct bytes encoded, struct wire_arena *arena, struct wire_assignment *out)
COUNT(statuses, const struct wire_node_status *, store_node_status, (store, node),
      const struct store *store, uint64_t node)

static void *count_allocation(size_t size_bytes)
{
    work.allocations++;
    return malloc(size_bytes);
}

/* In the URL and the body, '@' stands for the namespace and '#' for the name. */
static const char *expand(const char *template, const char *team, const char *name, struct buf *out)
{
    for (; *template != '\0'; template++)
        if (*template == '@' || *template == '#')
            buf_append_text(out, *template == '@' ? team : name);
        else
            buf_append_byte(out, *template == '\'' ? '"' : (uint8_t)*template);
    return buf_text(out);
}

struct call {
    const char *method, *url, *body;
    int status;
};

static void call(struct call what, const char *team, const char *name)
{
    buf_auto_t url = BUF_INIT, body = BUF_INIT;
    response_free(&response);
    expand(what.url, team, name, &url);
    EXPECT(&rig, what.method, buf_text(&url),
           what.body != NULL ? expand(what.body, team, name, &body) : NULL, what.status, &response);
}

#define CORE(plural)        "/api/v1/namespaces/@/" plural
#define GROUP(name, plural) "/apis/" name "/v1/namespaces/@/" plural
#define POST(url, fields)   {"POST", url, "{'metadata':{'name':'#'}," fields "}", 201}
#define GET(url)            {"GET", url, NULL, 200}
#define CONTAINERS          "'containers':[{'name':'main','image':'web:1'}]"
#define REPLICAS(plural, count)                                                                    \
    POST(GROUP("apps", plural),                                                                    \
         "'spec':{'replicas':" #count ",'selector':{'matchLabels':{'a':'#'}},'template':{'"        \
         "metadata':{'labels':{'a':'#'}},'spec':{" CONTAINERS "}}}")
#define JOB                                                                                        \
    POST(GROUP("batch", "jobs"),                                                                   \
         "'spec':{'template':{'spec':{'restartPolicy':'Never'," CONTAINERS "}}}")
#define NAMESPACE POST("/api/v1/namespaces", "'spec':{}")

static void add_each(struct call what, int count)
{
    char team[16], name[16];
    for (int i = 0; i < count; i++) {
        TEXT_FORMAT(team, "n%d", i % TEAMS);
        TEXT_FORMAT(name, "n%d", i);
        call(what, team, name);
        rig_skip(&rig, 50);
    }
    rig_skip(&rig, 30000);
}

static void add_finished_jobs(void)
{
    rig.pods_become = &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_SUCCEEDED};
    add_each((struct call)JOB, JOBS);
    rig.pods_become = NULL;
}

static void setup(void)
{
    json_set_alloc_funcs(count_allocation, free);
    rig_init(&rig);
    add_each((struct call)NAMESPACE, TEAMS);
}

static void teardown(void)
{
    core_validate(rig.core);
    response_free(&response);
    rig_fini(&rig);
}

static const struct call calls[] = {
    NAMESPACE,
    POST(CORE("resourcequotas"), "'spec':{'hard':{'pods':'9','secrets':'9'}}"),
    POST(CORE("configmaps"), "'data':{}"),
    POST(CORE("secrets"), "'data':{}"),
    POST(CORE("serviceaccounts"), "'secrets':[]"),
    POST(GROUP("rbac.authorization.k8s.io", "rolebindings"),
         "'roleRef':{'apiGroup':'rbac.authorization.k8s.io','kind':'ClusterRole','name':'edit'},'"
         "subjects':[{'kind':'User','name':'ann'}]"),
    POST(CORE("persistentvolumeclaims"),
         "'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Gi'}}}"),
    REPLICAS("deployments", 1),
    REPLICAS("statefulsets", 1),
    JOB,
    POST(CORE("pods"), "'spec':{" CONTAINERS "}"),
    GET(CORE("pods")),
    GET(CORE("pods/#-0")),
    GET("/shoal/v1/problems?namespace=@"),
    {"DELETE", CORE("pods/#-0"), NULL, 200},
    {"DELETE", CORE("persistentvolumeclaims/#"), NULL, 200},
    {"DELETE", GROUP("apps", "deployments/#"), NULL, 200},
    {"DELETE", "/api/v1/namespaces/@", NULL, 200},
    GET("/version"), /* Leaves only the idle seconds. */
};

static void measure(struct call what, const char *name)
{
    memset(&work, 0, sizeof(work));
    call(what, name, name);
    rig_skip(&rig, 5000);
}

#define ASSERT_LIKE_EMPTY(counter)                                                                 \
    ck_assert_msg(work.counter <= 2 * empty[i].counter + 50,                                       \
                  "%s %s: %ju " #counter " instead of %ju", calls[i].method, calls[i].url,         \
                  (uintmax_t)work.counter, (uintmax_t)empty[i].counter)

START_TEST(a_request_ignores_other_namespaces)
{
    typeof(work) empty[ARRAY_LENGTH(calls)];
    for (size_t i = 0; i < ARRAY_LENGTH(calls); i++) {
        measure(calls[i], "early");
        empty[i] = work;
    }
    add_finished_jobs();
    add_each((struct call)REPLICAS("deployments", 0), APPS);
    add_each((struct call)POST(CORE("secrets"), "'data':{}"), APPS);
    rig_skip(&rig, 600000);
    for (size_t i = 0; i < ARRAY_LENGTH(calls); i++) {
        measure(calls[i], "later");
        ASSERT_LIKE_EMPTY(records);
        ASSERT_LIKE_EMPTY(allocations);
    }
}
END_TEST

START_TEST(status_builds_no_finished_job_and_no_healthy_workload)
{
    add_finished_jobs();
    add_each((struct call)REPLICAS("deployments", 0), APPS);
    measure((struct call)GET("/shoal/v1/problems"), "");
    ck_assert_uint_lt(work.allocations, APPS);
    ck_assert_uint_lt(work.records, JOBS + 3 * APPS);
    measure((struct call)GET("/api/v1/pods?summary=true"), "");
    ck_assert_uint_lt(work.records, 50);
    measure((struct call)GET("/apis/apps/v1/replicasets?summary=true"), "");
    ck_assert_uint_lt(work.allocations, APPS);
    measure((struct call)GET("/apis/apps/v1/deployments?summary=true"), "");
    ck_assert_uint_eq(json_array_size(field_at(response.json, "items")), APPS);
    ck_assert_ptr_null(strstr(response.text, "template"));
}
END_TEST

START_TEST(a_loop_over_members_reads_no_status)
{
    work.statuses = 0;
    CORE_MEMBERS_FOREACH (member, rig.core)
        ck_assert_uint_eq(member->node, core_self(rig.core));
    ck_assert_uint_eq(work.statuses, 0);
    ck_assert_ptr_null(core_member_details(rig.core, RIG_NODE + 1).allocated);
    ck_assert_ptr_nonnull(core_member_details(rig.core, RIG_NODE).allocated);
    ck_assert_uint_eq(work.statuses, 1);
}
END_TEST

static const json_t *first_item(const char *url)
{
    call((struct call)GET(url), "n0", "web");
    return json_array_get(field_at(response.json, "items"), 0);
}

START_TEST(a_summary_follows_a_change_at_once)
{
    static const char url[] = GROUP("apps", "deployments?summary=true");
    call((struct call)REPLICAS("deployments", 2), "n0", "web");
    rig_skip(&rig, 60000);
    json_auto_t *web = json_deep_copy(first_item(url));
    ck_assert_ptr_null(field_at(web, "spec.template"));
    ck_assert_int_eq(field_number(web, "status.readyReplicas", 0), 2);
    ck_assert_str_eq(field_text(first_item(CORE("pods?summary=true")), "spec.nodeName"), rig.name);
    ck_assert_ptr_nonnull(strstr(response.text, field_text(web, "metadata.uid")));
    /* A role may allow only the lists that select one name. */
    ck_assert_ptr_null(first_item(CORE("pods?summary=true&fieldSelector=metadata.name%3Dx")));
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_RUNNING});
    ck_assert_int_eq(field_number(first_item(url), "status.readyReplicas", 0), 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/cost");
    TCase *tcase = tcase_create("cost");
    tcase_set_timeout(tcase, 100);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_request_ignores_other_namespaces);
    tcase_add_test(tcase, status_builds_no_finished_job_and_no_healthy_workload);
    tcase_add_test(tcase, a_loop_over_members_reads_no_status);
    tcase_add_test(tcase, a_summary_follows_a_change_at_once);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
