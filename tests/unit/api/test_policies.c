/* Tests ValidatingAdmissionPolicies. tests/release/differential compares their messages and most of
 * their features with kube-apiserver's. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "shoal/durability.h"
#include "shoal/problems.h"
#include "tests/unit/api/client.h"

#define POLICIES   "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies"
#define BINDINGS   "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings"
#define CONFIGMAPS "/api/v1/namespaces/default/configmaps"
#define RBAC       "/apis/rbac.authorization.k8s.io/v1"
#define MATCH(resources)                                                                           \
    "matchConstraints: {resourceRules: [{operations: ['*'], apiGroups: ['*'], "                    \
    "apiVersions: ['*'], resources: ['" resources "']}]}, "
#define SECRET_PARAMS "paramKind: {apiVersion: v1, kind: Secret}, "
#define NEVER         "validations: [{expression: 'false'}]"

static struct rig rig;
static struct response response;
static char token[512];

static void setup(void)
{
    rig_init(&rig);
    token[0] = '\0';
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

/* Creates an object as the owner, or with `token` if that is set. */
__attribute__((format(printf, 3, 4))) static void post(const char *url, int status,
                                                       const char *format, ...)
{
    struct buf body = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&body, format, arguments);
    va_end(arguments);
    response_free(&response);
    if (token[0] != '\0')
        (void)ask_as(&rig, token, "", "POST", url, buf_text(&body), &response);
    else
        ask(&rig, "POST", url, NULL, buf_text(&body), &response);
    ck_assert_msg(response.status == status, "%s: %d\n%.900s", url, response.status, response.text);
    buf_fini(&body);
}

static void bind_policy(const char *policy, const char *binding)
{
    post(POLICIES, 201, "{metadata: {name: p}, spec: {%s}}", policy);
    post(BINDINGS, 201, "{metadata: {name: b}, spec: {policyName: p, %s}}", binding);
}

static void expect_text(const char *text, const char *part)
{
    ck_assert_msg(strstr(text, part) != NULL, "%s\nis not in\n%.900s", part, text);
}

static void become_ann(const char *role)
{
    post("/shoal/v1/access", 200, "{\"name\": \"ann\", \"role\": \"%s\"}", role);
    TEXT_COPY(token, at(&response, "token"));
}

START_TEST(a_policy_that_denies_everything_can_be_changed_and_removed)
{
    bind_policy(MATCH("*/*") NEVER, "validationActions: [Deny]");
    post(CONFIGMAPS, 422, "{metadata: {name: a}}");
    expect_text(response.text, "'p' with binding 'b' denied request: failed expression: false");
    post(POLICIES, 201, "{metadata: {name: q}, spec: {" MATCH("*") NEVER "}}");
    response_free(&response);
    EXPECT(&rig, "DELETE", POLICIES "/p", NULL, 200, &response);
    post(CONFIGMAPS, 201, "{metadata: {name: a}}");
}
END_TEST

START_TEST(a_policy_applies_to_webhook_configurations)
{
    bind_policy(MATCH("*") NEVER, "validationActions: [Deny]");
    post("/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations", 422,
         "{metadata: {name: a}}");
}
END_TEST

START_TEST(an_autoscaler_does_not_hide_the_replicas_that_are_written)
{
    static const char deployments[] = "/apis/apps/v1/namespaces/default/deployments";
    static const char body[] =
        "{metadata: {name: a}, spec: {replicas: %d, selector: {matchLabels: {a: b}}, template: "
        "{metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}}}";
    char text[256];
    post(deployments, 201, body, 2);
    post("/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers", 201,
         "{metadata: {name: a}, spec: {maxReplicas: 3, scaleTargetRef: {kind: Deployment, "
         "name: a}}}");
    bind_policy(MATCH("deployments") "validations: [{expression: 'object.spec.replicas <= 3'}]",
                "validationActions: [Deny]");
    rig_store(&rig, "scaledecisions.shoal.dev/default/deployment.a", "{\"spec\":{\"replicas\":3}}");
    TEXT_FORMAT(text, body, 9);
    response_free(&response);
    EXPECT(&rig, "PUT", "/apis/apps/v1/namespaces/default/deployments/a", text, 422, &response);
}
END_TEST

/* The URL of a creation or of a collection has no name. */
START_TEST(excluding_one_name_excludes_no_other)
{
    post(CONFIGMAPS, 201, "{metadata: {name: old}}");
    bind_policy(MATCH("configmaps") NEVER,
                "validationActions: [Deny], matchResources: {excludeResourceRules: [{operations: "
                "['*'], apiGroups: [''], apiVersions: [v1], resources: [configmaps], "
                "resourceNames: [excluded]}]}");
    post(CONFIGMAPS, 201, "{metadata: {name: excluded}}");
    post(CONFIGMAPS, 422, "{metadata: {name: other}}");
    response_free(&response);
    EXPECT(&rig, "DELETE", CONFIGMAPS "?fieldSelector=metadata.name%3Dold", NULL, 422, &response);
}
END_TEST

START_TEST(warnings_and_audit_records_do_not_deny)
{
    bind_policy(MATCH("configmaps") NEVER ", auditAnnotations: [{key: k, valueExpression: "
                                          "'string(object.metadata.name)'}]",
                "validationActions: [Warn, Audit]");
    post(CONFIGMAPS "?dryRun=All", 201, "{metadata: {name: a}}");
    expect_text(response.head, "Validation failed for ValidatingAdmissionPolicy 'p'");
    expect_text(rig.logged, "audit {\"policy\":\"p\",\"binding\":\"b\",\"user\":\"root\"");
}
END_TEST

START_TEST(every_selected_parameter_is_evaluated)
{
    for (int i = 0; i < 30; i++)
        post("/api/v1/namespaces/default/secrets", 201,
             "{metadata: {name: s%02d, labels: {n: n%d}}}", i, i % 2);
    bind_policy(MATCH("configmaps") SECRET_PARAMS
                "validations: [{expression: params.metadata.name != object.metadata.name}]",
                "validationActions: [Deny], paramRef: {selector: {matchLabels: {n: n1}}, "
                "parameterNotFoundAction: Deny}");
    for (int i = 0; i < 30; i++)
        post(CONFIGMAPS, i % 2 == 1 ? 422 : 201, "{metadata: {name: s%02d}}", i);
    post("/api/v1/namespaces/kube-system/configmaps", 422, "{metadata: {name: a}}");
    expect_text(response.text, "no params found");
}
END_TEST

START_TEST(a_parameter_that_may_be_lost_admits_only_administrators)
{
    bind_policy(MATCH("configmaps") SECRET_PARAMS NEVER,
                "validationActions: [Deny], paramRef: {name: a, parameterNotFoundAction: Allow}");
    const struct core_problem problem =
        core_problem_of(CORE_PROBLEM_OBJECTS_LOST, PROBLEM_WARNING, "lost");
    rig_event(&rig, &(struct event){.kind = EVENT_PROBLEM, .problem = &problem});
    post(CONFIGMAPS, 201, "{metadata: {name: a}}");
    become_ann("edit");
    post(CONFIGMAPS, 422, "{metadata: {name: b}}");
    expect_text(response.text, "may have lost its params");
}
END_TEST

START_TEST(choosing_parameters_requires_reading_them)
{
    static const char binding[] = "{metadata: {name: b}, spec: {policyName: %s, validationActions: "
                                  "[Deny], paramRef: {namespace: default, parameterNotFoundAction: "
                                  "Deny, %s}}}";
    post(POLICIES, 201, "{metadata: {name: p}, spec: {" MATCH("pods") SECRET_PARAMS NEVER "}}");
    post(RBAC "/clusterroles", 201,
         "{metadata: {name: r}, rules: [{apiGroups: [admissionregistration.k8s.io], resources: "
         "['*'], verbs: ['*']}, {apiGroups: [''], resources: [secrets], resourceNames: [mine], "
         "verbs: [get]}]}");
    post(RBAC "/clusterrolebindings", 201,
         "{metadata: {name: r}, roleRef: {kind: ClusterRole, name: r}, subjects: [{kind: User, "
         "name: ann}]}");
    /* Only an administrator can make the namespace of the parameters trusted. */
    post(BINDINGS, 201,
         "{metadata: {name: first}, spec: {policyName: p, validationActions: [Deny], paramRef: "
         "{namespace: default, parameterNotFoundAction: Deny, name: a}}}");
    become_ann("view");
    post(POLICIES, 422, "{metadata: {name: q}, spec: {" MATCH("pods") SECRET_PARAMS NEVER "}}");
    expect_text(response.text, "FieldValueForbidden");
    post(BINDINGS, 422, binding, "p", "name: other");
    post(BINDINGS, 422, binding, "p", "selector: {}");
    post(BINDINGS, 422, binding, "later", "name: mine");
    post(BINDINGS, 201, binding, "p", "name: mine");
}
END_TEST

START_TEST(the_authorizer_knows_the_roles_of_credentials)
{
    bind_policy(MATCH("configmaps") "validations: [{expression: \"authorizer.group('')."
                                    "resource(object.metadata.name).namespace('default')."
                                    "check('create').allowed()\"}]",
                "validationActions: [Deny]");
    post(CONFIGMAPS "?dryRun=All", 201, "{metadata: {name: nodes}}");
    become_ann("edit");
    post(CONFIGMAPS, 422, "{metadata: {name: nodes}}");
    post(CONFIGMAPS, 201, "{metadata: {name: pods}}");
}
END_TEST

/* This expression has almost no cost, so only the limit on steps ends it. */
START_TEST(an_endless_expression_follows_the_failure_policy)
{
    struct buf policy = BUF_INIT;
    buf_printf(&policy, MATCH("configmaps") "failurePolicy: %s, validations: [{expression: '",
               _i == 0 ? "Fail" : "Ignore");
    for (int i = 0; i < 3; i++)
        buf_append_text(&policy, "variables.list.exists_one(x, ");
    buf_append_text(&policy, "false)))'}], variables: [{name: list, expression: "
                             "\"object.data.a.split('')\"}]");
    bind_policy(buf_text(&policy), "validationActions: [Deny]");
    post(CONFIGMAPS, _i == 0 ? 422 : 201, "{metadata: {name: a}, data: {a: '%09000d'}}", 0);
    if (_i == 0)
        expect_text(response.text, "running out of cost budget");
    buf_fini(&policy);
}
END_TEST

/* The rules of one custom object can take a tenth of a second, and a client can send hundreds of
 * requests at once. Here, each look at the clock takes that long. */
START_TEST(the_slow_requests_of_a_tenant_do_not_share_an_iteration)
{
    struct rig_connection pipelined, abandoned;
    struct buf requests = BUF_INIT;
    become_ann("view");
    for (int i = 0; i < 3; i++)
        buf_printf(&requests,
                   "GET " CONFIGMAPS "/n%d HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer %s\r\n\r\n",
                   i, token);
    rig_connect_as(&rig, &pipelined, RIG_GUARDED);
    rig_connect_as(&rig, &abandoned, RIG_GUARDED);
    rig.look_us = 100000;
    rig_put(&pipelined, requests.data, requests.size_bytes);
    ck_assert_ptr_null(strstr(buf_text(&pipelined.output), "n1"));
    rig_put(&abandoned, requests.data, requests.size_bytes);
    ck_assert_uint_eq(abandoned.output.size_bytes, 0); /* It does not overtake the others. */
    rig_hang_up(&abandoned);
    rig.look_us = 0;
    rig_turn(&rig, 10);
    for (int i = 0; i < 3; i++) {
        response_free(&response);
        take_response(&pipelined, &response);
        ck_assert_int_eq(at(&response, "details.name")[1], '0' + i);
    }
    rig_hang_up(&pipelined);
    buf_fini(&requests);
}
END_TEST

/* Concurrent writes of one object lose against the same winner, and all start again. */
START_TEST(restarted_requests_of_a_tenant_do_not_share_an_iteration)
{
    struct rig_connection writers[4];
    size_t responses_count = 0;
    become_ann("edit");
    rig.disk_is_slow = true;
    for (int i = 0; i < 4; i++) {
        struct buf request = BUF_INIT;
        buf_printf(&request,
                   "POST /api/v1/namespaces/default/secrets HTTP/1.1\r\nHost: a\r\n"
                   "Authorization: Bearer %s\r\nContent-Type: application/json\r\n"
                   "Content-Length: 26\r\n\r\n{\"metadata\":{\"name\":\"s%d\"}}",
                   token, i);
        rig_connect_as(&rig, &writers[i], RIG_GUARDED);
        rig_put(&writers[i], request.data, request.size_bytes);
        ck_assert_uint_eq(writers[i].output.size_bytes, 0);
        buf_fini(&request);
    }
    for (size_t i = 0; i < rig.submits_count; i++) {
        rig.submits[i].replied = true;
        rig.submits[i].code = ERROR_CONFLICT;
    }
    rig.look_us = 20000;
    for (int turn = 0; turn < 20; turn++) {
        const size_t before_count = responses_count;
        rig_turn(&rig, 0);
        responses_count = 0;
        for (int i = 0; i < 4; i++)
            responses_count += writers[i].output.size_bytes > 0;
        ck_assert_uint_le(responses_count, before_count + 1);
    }
    for (int i = 0; i < 4; i++) {
        expect_text(buf_text(&writers[i].output), "already exists");
        rig_hang_up(&writers[i]);
    }
}
END_TEST

/* The watchdog would abort the agent if they all ran in one iteration. */
START_TEST(a_burst_of_an_administrator_takes_several_iterations)
{
    struct rig_connection pipelined;
    struct buf requests = BUF_INIT;
    for (int i = 10; i < 40; i++)
        buf_printf(&requests, "GET " CONFIGMAPS "/n%d HTTP/1.1\r\nHost: a\r\n\r\n", i);
    rig_connect(&rig, &pipelined);
    rig.look_us = 100000;
    rig_put(&pipelined, requests.data, requests.size_bytes);
    ck_assert_ptr_nonnull(strstr(buf_text(&pipelined.output), "n11"));
    ck_assert_ptr_null(strstr(buf_text(&pipelined.output), "n39"));
    rig.look_us = 0;
    rig_turn(&rig, 10);
    for (int i = 10; i < 40; i++) {
        response_free(&response);
        take_response(&pipelined, &response);
        ck_assert_int_eq(strtol(at(&response, "details.name") + 1, NULL, 10), i);
    }
    rig_hang_up(&pipelined);
    buf_fini(&requests);
}
END_TEST

static void begin_large_write(struct rig_connection *writer, size_t number)
{
    buf_auto_t body = BUF_INIT, request = BUF_INIT;
    buf_printf(&body, "{\"metadata\":{\"name\":\"large-%zu\"},\"data\":{\"a\":\"%070000d\"}}",
               number, 0);
    buf_printf(&request,
               "POST " CONFIGMAPS " HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n"
               "Content-Length: %zu\r\n\r\n%s",
               body.size_bytes, buf_text(&body));
    rig_connect(&rig, writer);
    rig_put(writer, request.data, request.size_bytes);
}

/* The node stays busy in the second run, and the request must not starve. */
START_TEST(a_large_write_waits_for_an_idle_iteration)
{
    struct rig_connection writer;
    rig.is_busy = true;
    begin_large_write(&writer, 0);
    rig_turn(&rig, 3);
    ck_assert_uint_eq(writer.output.size_bytes, 0);
    rig.is_busy = _i == 1;
    for (int turn = 0; turn < (_i == 1 ? 10 : 2); turn++)
        rig_turn(&rig, 0);
    expect_text(buf_text(&writer.output), "201 Created");
    rig_hang_up(&writer);
}
END_TEST

/* Only one request is postponed in each iteration, so their delays would add up. */
START_TEST(many_large_writes_on_a_busy_node_wait_for_a_second)
{
    struct rig_connection writers[16];
    const size_t count = ARRAY_LENGTH(writers);
    rig.is_busy = true;
    for (size_t i = 0; i < count; i++)
        begin_large_write(&writers[i], i);
    rig.now.boot_ms += 1000;
    rig.now.wall_ms += 1000;
    rig_turn(&rig, 3);
    for (size_t i = 0; i < count; i++) {
        expect_text(buf_text(&writers[i].output), "201 Created");
        rig_hang_up(&writers[i]);
    }
}
END_TEST

START_TEST(a_malformed_policy_from_a_peer_fails_closed)
{
    static const char *const specs[] = {"{\"validations\":[1],\"variables\":[{},{}]}",
                                        "{\"matchConditions\":[1]}", "{\"paramKind\":1}"};
    char body[200];
    TEXT_FORMAT(body, "{\"metadata\":{\"name\":\"p\"},\"spec\":%s}", specs[_i]);
    rig_store(&rig, "validatingadmissionpolicies.admissionregistration.k8s.io//p", body);
    post(BINDINGS, 201, "{metadata: {name: b}, spec: {policyName: p, validationActions: [Deny]}}");
    post(CONFIGMAPS, 422, "{metadata: {name: a}}");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("policies");
    TCase *tcase = tcase_create("policies");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_policy_that_denies_everything_can_be_changed_and_removed);
    tcase_add_test(tcase, a_policy_applies_to_webhook_configurations);
    tcase_add_test(tcase, an_autoscaler_does_not_hide_the_replicas_that_are_written);
    tcase_add_test(tcase, excluding_one_name_excludes_no_other);
    tcase_add_test(tcase, warnings_and_audit_records_do_not_deny);
    tcase_add_test(tcase, every_selected_parameter_is_evaluated);
    tcase_add_test(tcase, a_parameter_that_may_be_lost_admits_only_administrators);
    tcase_add_test(tcase, choosing_parameters_requires_reading_them);
    tcase_add_test(tcase, the_authorizer_knows_the_roles_of_credentials);
    tcase_add_loop_test(tcase, an_endless_expression_follows_the_failure_policy, 0, 2);
    tcase_add_test(tcase, the_slow_requests_of_a_tenant_do_not_share_an_iteration);
    tcase_add_test(tcase, restarted_requests_of_a_tenant_do_not_share_an_iteration);
    tcase_add_loop_test(tcase, a_large_write_waits_for_an_idle_iteration, 0, 2);
    tcase_add_test(tcase, many_large_writes_on_a_busy_node_wait_for_a_second);
    tcase_add_test(tcase, a_burst_of_an_administrator_takes_several_iterations);
    tcase_add_loop_test(tcase, a_malformed_policy_from_a_peer_fails_closed, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
