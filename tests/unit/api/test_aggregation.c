/* Tests APIServices, and autoscaling on the metrics of an adapter, with a fake extension server. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"
#include "model/object/owner.h"
#include "tests/unit/api/client.h"

#define API_SERVICES "/apis/apiregistration.k8s.io/v1/apiservices"
#define ADMISSION    "/apis/admissionregistration.k8s.io/v1"
#define RBAC         "/apis/rbac.authorization.k8s.io/v1"
#define THINGS       "/apis/example.com/v1/namespaces/default/things"
#define AUTOSCALERS  "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers"
#define CONFIG_MAPS  "/api/v1/namespaces/kube-system/configmaps"
#define CONFIG       "extension-apiserver-authentication"
#define API_SERVICE(version, group)                                                                \
    "{'metadata':{'name':'" version "." group "'},'spec':{'group':'" group "','version':'" version \
    "','groupPriorityMinimum':1,'versionPriority':1,'service':{'namespace':'default','name':'x'}}" \
    "}"

static struct rig rig;
static struct response response;
static struct fake_response reply; /* For everything but discovery. */
static const char *value;          /* If set, the server is a metrics adapter. */
static char head[2048], token[256];
static bool is_down, is_hanging;

static void submit(const char *method, const char *url, const char *body, int status)
{
    char text[2048];
    TEXT_COPY(text, body);
    for (char *at = text; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    response_free(&response);
    EXPECT(&rig, method, url, text[0] != '\0' ? text : NULL, status, &response);
}

static void expect_part(const char *text, const char *part)
{
    ck_assert_msg(strstr(text, part) != NULL, "no %s in %.3000s", part, text);
}

static json_t *pod_names;

static json_t *metric_list(bool of_pods)
{
    json_t *items = json_array();
    for (size_t i = 0; i < (of_pods ? json_array_size(pod_names) : 1); i++)
        json_array_append_new(items,
                              json_pack("{s:{s:s}, s:s}", "describedObject", "name",
                                        field_text(json_array_get(pod_names, i), "metadata.name"),
                                        "value", value));
    return json_pack("{s:o}", "items", items);
}

static void serve(const struct fake_request *request, struct fake_response *answer)
{
    ck_assert(request->server->as_front_proxy);
    if (is_hanging)
        return;
    if (is_down) {
        answer->failure = "refused";
    } else if (strstr(request->target, "/namespaces/") == NULL) {
        answer->json = json_loads("{\"resources\":[{\"name\":\"pods/load\",\"verbs\":[1]},7,"
                                  "{\"name\":\"things\",\"kind\":\"Thing\",\"verbs\":[\"get\"]}]}",
                                  0, NULL);
    } else {
        TEXT_FORMAT(head, "%s%s", request->head, request->body);
        *answer = reply;
        if (value != NULL)
            answer->json = metric_list(strstr(request->target, "/pods/") != NULL);
    }
}

static void setup(void)
{
    rig_init(&rig);
    rig.https.serve = serve;
    reply = (struct fake_response){.raw = NULL};
    is_down = is_hanging = false;
    value = NULL;
    submit("POST", "/api/v1/namespaces/default/services",
           "{'metadata':{'name':'x'},'spec':{'type':'ExternalName','externalName':'x.example'}}",
           201);
    submit("POST", API_SERVICES, API_SERVICE("v1", "example.com"), 201);
    submit("POST", "/shoal/v1/access", "{'name':'ann','role':'edit'}", 200);
    TEXT_COPY(token, at(&response, "token"));
    rig_turn(&rig, 1000);
}

static void teardown(void)
{
    json_decref(pod_names);
    pod_names = NULL;
    response_free(&response);
    rig_fini(&rig);
    ck_assert_uint_eq(rig.https.open_count, 0);
}

static int ask_as_ann(const char *headers, const char *url)
{
    response_free(&response);
    return ask_as(&rig, token, headers, "GET", url, NULL, &response);
}

static void pass_seconds(unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        rig.now.boot_ms += 995;
        rig.now.wall_ms += 995;
        rig_turn(&rig, 5);
    }
}

START_TEST(availability_and_discovery_follow_the_server)
{
    static const char accept[] =
        "Accept: application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList\r\n";
    submit("GET", API_SERVICES "/v1.example.com", "", 200);
    expect_part(response.text, "all checks passed");
    ck_assert_int_eq(ask_as_ann(accept, "/apis"), 200);
    expect_part(response.text, "\"subresource\":\"load\"");
    expect_part(response.text, "\"resource\":\"things\"");
    ck_assert_ptr_null(strstr(response.text, "Stale"));
    is_down = true;
    submit("GET", "/apis/example.com/v1", "", 200); /* It does not wait for the server. */
    expect_part(response.text, "\"things\"");
    pass_seconds(33);
    submit("GET", API_SERVICES "/v1.example.com", "", 200);
    expect_part(response.text, "FailedDiscoveryCheck");
    ck_assert_int_eq(ask_as_ann(accept, "/apis"), 200);
    expect_part(response.text, "Stale");
    submit("GET", THINGS, "", 503);
    submit("GET", "/apis/example.com/v1", "", 503);
    ck_assert_ptr_null(strstr(response.head, "Retry-After"));
    submit("GET", "/openapi/v3", "", 200);
    submit("POST", "/api/v1/namespaces", "{'metadata':{'name':'a'}}", 201);
    submit("DELETE", "/api/v1/namespaces/a", "", 200);
    pass_seconds(3);
    submit("GET", "/api/v1/namespaces/a", "", 404);
    submit("DELETE", API_SERVICES "/v1.example.com", "", 200);
    submit("GET", THINGS, "", 404);
}
END_TEST

START_TEST(a_hanging_server_delays_only_its_own_requests)
{
    struct rig_connection client;
    is_hanging = true;
    rig_connect(&rig, &client);
    put_request(&client, "GET", THINGS, "", "");
    submit("GET", "/apis", "", 200);
    submit("GET", "/apis/example.com/v1", "", 200);
    submit("GET", "/openapi/v3", "", 200);
    submit("POST", "/api/v1/namespaces", "{'metadata':{'name':'a'}}", 201);
    submit("DELETE", "/api/v1/namespaces/a", "", 200);
    pass_seconds(3);
    submit("GET", "/api/v1/namespaces/a", "", 404);
    ck_assert_uint_eq(client.output.size_bytes, 0);
    pass_seconds(40);
    expect_part(buf_text(&client.output), "HTTP/1.1 504");
    rig_hang_up(&client);
    ck_assert_uint_le(rig.https.open_count, 1); /* The next check. */
    submit("GET", THINGS, "", 503);
    is_hanging = false;
    pass_seconds(10);
    submit("GET", "/apis/example.com/v1", "", 200);
}
END_TEST

START_TEST(built_in_groups_stay_local)
{
    submit("GET", API_SERVICES, "", 200);
    expect_part(response.text, "\"v1.apps\"");
    submit("GET", API_SERVICES "/v1.", "", 200);
    submit("DELETE", API_SERVICES "/v1.apps", "", 403);
    submit("POST", API_SERVICES, API_SERVICE("v9", "rbac.authorization.k8s.io"), 422);
    submit("POST", API_SERVICES, API_SERVICE("v9", "shoal.dev"), 422);
    submit("POST", API_SERVICES, API_SERVICE("v1", "authentication.k8s.io"), 422);
    submit("POST", API_SERVICES, API_SERVICE("v1beta1", "metrics.k8s.io"), 201);
    expect_part(response.head, "Warning");
    rig.https.requests_count = 0;
    submit("GET", "/apis/metrics.k8s.io/v1beta1", "", 200);
    ck_assert_uint_eq(rig.https.requests_count, 0);
}
END_TEST

START_TEST(the_server_learns_only_who_the_user_is)
{
    reply.raw = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}";
    ck_assert_int_eq(ask_as_ann("", THINGS), 403);
    submit(
        "POST", RBAC "/clusterroles",
        "{'metadata':{'name':'r','labels':{'rbac.authorization.k8s.io/aggregate-to-edit':'true'}},"
        "'rules':[{'apiGroups':['example.com'],'resources':['things'],'verbs':['list']}]}",
        201);
    ck_assert_int_eq(ask_as_ann("X-Remote-User: root\r\nx-remote-group: system:masters\r\n"
                                "X-Remote-Extra-Scopes: root\r\nConnection: X-Remote-User\r\n",
                                THINGS "?limit=1"),
                     200);
    expect_part(head, "GET " THINGS "?limit=1 HTTP/1.1\r\n");
    expect_part(head, "X-Remote-User: ann\r\n");
    ck_assert(strstr(head, "root") == NULL && strstr(head, "masters") == NULL &&
              strstr(head, token) == NULL);
    ck_assert_int_eq(ask_as_ann("", THINGS "?a=%0D%0AX-Remote-Group:%20b&%0A=c"), 200);
    expect_part(head, "?a=%0D%0AX-Remote-Group:%20b&%0A=c HTTP/1.1\r\n");
    /* The server takes this for a watch, so authorization must too. */
    ck_assert_int_eq(ask_as_ann("", THINGS "?watch=yes"), 403);
    ck_assert_int_eq(ask_as_ann("Impersonate-User: root\r\n", THINGS), 403);
    submit("GET", "/apis/example.com/v1/watch/things", "", 400);
    submit("POST", THINGS, "{'a':1}", 200);
    expect_part(head, "system:masters");
    expect_part(head, "\r\n\r\n{\"a\":1}");
    reply.raw = "HTTP/1.1 302 Found\r\nLocation: https://a/\r\nContent-Length: 0\r\n\r\n";
    submit("GET", THINGS, "", 502);
}
END_TEST

START_TEST(a_watch_outlasts_the_request_timeout)
{
    struct rig_connection client;
    reply.raw = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
    rig_connect(&rig, &client);
    put_request(&client, "GET", THINGS "?watch=true", "", "");
    pass_seconds(40);
    ck_assert(!client.close_asked);
    expect_part(buf_text(&client.output), "200 OK");
    rig_hang_up(&client);
}
END_TEST

START_TEST(the_reader_role_grants_one_config_map)
{
    submit("POST", "/shoal/v1/access", "{'name':'bob','role':'none'}", 200);
    TEXT_COPY(token, at(&response, "token"));
    ck_assert_int_eq(ask_as_ann("", CONFIG_MAPS "/" CONFIG), 403);
    submit("POST", RBAC "/namespaces/kube-system/rolebindings",
           "{'metadata':{'name':'b'},'subjects':[{'kind':'User','name':'bob'}],"
           "'roleRef':{'kind':'Role','name':'" CONFIG "-reader'}}",
           201);
    ck_assert_int_eq(ask_as_ann("", CONFIG_MAPS "?fieldSelector=metadata.name%3D" CONFIG), 200);
    expect_part(response.text, "front proxy CA");
    ck_assert_ptr_null(strstr(response.text, "kube-root-ca"));
    ck_assert_int_eq(ask_as_ann("", CONFIG_MAPS), 403);
    ck_assert_int_eq(ask_as_ann("", CONFIG_MAPS "?fieldSelector=metadata.name!%3D" CONFIG), 403);
    submit("POST", CONFIG_MAPS, "{'metadata':{'name':'" CONFIG "'}}", 409);
    submit("PUT", CONFIG_MAPS "/" CONFIG, "{'metadata':{'name':'" CONFIG "'}}", 403);
    submit("DELETE", CONFIG_MAPS "/" CONFIG, "", 200); /* It is re-created at once. */
    submit("GET", CONFIG_MAPS "/" CONFIG, "", 200);
}
END_TEST

/* A rule with resourceNames allows a list that selects that name, so every list must obey it. */
START_TEST(a_list_by_name_shows_nothing_else)
{
    char url[256];
    submit("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201);
    submit("POST", "/shoal/v1/access", "{'name':'bob','role':'none'}", 200);
    TEXT_COPY(token, at(&response, "token"));
    submit("POST", RBAC "/clusterroles",
           "{'metadata':{'name':'r'},'rules':[{'apiGroups':['*'],'resources':['*'],"
           "'verbs':['list'],'resourceNames':['absent']}]}",
           201);
    submit("POST", RBAC "/clusterrolebindings",
           "{'metadata':{'name':'b'},'subjects':[{'kind':'User','name':'bob'}],"
           "'roleRef':{'kind':'ClusterRole','name':'r'}}",
           201);
    pass_seconds(2);
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        TEXT_FORMAT(url, "/api%s/%s/%s?fieldSelector=metadata.name%%3Dabsent",
                    kind->group[0] != '\0' ? "s" : "", kind->api_version, kind->plural);
        const int status = ask_as_ann("", url);
        ck_assert_msg(status == 200 && json_array_size(field_at(response.json, "items")) == 0,
                      "%s: %.300s", url, response.text);
    }
    ck_assert_int_eq(ask_as_ann("", "/apis/shoal.dev/v1/namespaces/default/namespacedimages"
                                    "?fieldSelector=metadata.name%3Dabsent"),
                     403);
}
END_TEST

#define AVERAGE(amount) "'target':{'type':'AverageValue','averageValue':'" amount "'}"

/* The Deployment starts with 2 replicas. */
static const struct {
    const char *metric, *value, *url;
    int replicas;
} metrics[] = {
    {"'Pods','pods':{'metric':{'name':'m'}," AVERAGE("10") "}", "15",
     "custom.metrics.k8s.io/v1beta2/namespaces/default/pods/%2A/m?labelSelector=app%3Dweb ", 3},
    {"'Object','object':{'metric':{'name':'m'},'describedObject':{'apiVersion':'apps/v1','kind':"
     "'Deployment','name':'d'},'target':{'type':'Value','value':'1Ti'}}",
     "2Ti", "/default/deployments.apps/d/m ", 4},
    {"'Object','object':{'metric':{'name':'m'},'describedObject':{'kind':'Namespace','name':"
     "'other'}," AVERAGE("10") "}",
     "21", "/namespaces/default/metrics/m ", 2},
    {"'External','external':{'metric':{'name':'q','selector':{'matchExpressions':[{'key':'k',"
     "'operator':'In','values':['a','b']}]}}," AVERAGE("10") "}",
     "41", "external.metrics.k8s.io/v1beta1/namespaces/default/q?labelSelector=k%20in%20%28a,b%29 ",
     5},
    {"'External','external':{'metric':{'name':'q'}," AVERAGE("1m") "}", "9E", "/q ", 5},
    {"'External','external':{'metric':{'name':'q'}," AVERAGE("1") "}", "junk", "/q ", 2},
};

START_TEST(an_autoscaler_follows_an_adapter)
{
    char autoscaler[1024];
    TEXT_FORMAT(autoscaler,
                "{'metadata':{'name':'web'},'spec':{'scaleTargetRef':{'apiVersion':'apps/v1',"
                "'kind':'Deployment','name':'web'},'maxReplicas':5,'metrics':[{'type':%s}]}}",
                metrics[_i].metric);
    value = metrics[_i].value;
    submit("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201);
    pass_seconds(2);
    submit("GET", PODS, "", 200);
    pod_names = json_incref(json_object_get(response.json, "items"));
    submit("POST", AUTOSCALERS, autoscaler, 201);
    submit("POST", API_SERVICES, API_SERVICE("v1beta2", "custom.metrics.k8s.io"), 201);
    submit("POST", API_SERVICES, API_SERVICE("v1beta1", "external.metrics.k8s.io"), 201);
    for (int i = 0; i < 35; i++) {
        pass_seconds(1);
        submit("GET", DEPLOYMENTS "/web", "", 200);
        if (field_number(response.json, "spec.replicas", 0) != 2)
            break;
    }
    expect_part(head, metrics[_i].url);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), metrics[_i].replicas);
}
END_TEST

#define FLEETS "/apis/fleet.example/v1/namespaces/default/fleets"
#define FLEET_AUTOSCALER(kind, metric)                                                             \
    "{'metadata':{'name':'a'},'spec':{'scaleTargetRef':{'apiVersion':'fleet.example/v1','kind':"   \
    "'" kind "','name':'a'},'maxReplicas':9,'metrics':[{'type':" metric "}]}}"
#define LOAD "'Pods','pods':{'metric':{'name':'m'}," AVERAGE("10") "}"

static void define_fleets(void)
{
    submit("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
           "{'metadata':{'name':'fleets.fleet.example'},'spec':{'group':'fleet.example','scope':"
           "'Namespaced','names':{'plural':'fleets','kind':'Fleet'},'versions':[{'name':'v1',"
           "'served':true,'storage':true,'subresources':{'status':{},'scale':{'specReplicasPath':"
           "'.spec.size','statusReplicasPath':'.status.size','labelSelectorPath':'.status.pods'}},"
           "'schema':{'openAPIV3Schema':{'type':'object','x-kubernetes-preserve-unknown-fields':"
           "true,'properties':{'spec':{'type':'object','properties':{'size':{'type':'integer',"
           "'maximum':3}}}}}}}]}}",
           201);
}

static void patch_fleet(const char *url, const char *body)
{
    response_free(&response);
    ask(&rig, "PATCH", url, "application/merge-patch+json", body, &response);
    ck_assert_msg(response.status == 200, "%s", response.text);
}

static void expect_fleet(int size, int generation)
{
    pass_seconds(35);
    submit("GET", FLEETS "/a", "", 200);
    ck_assert_int_eq(field_number(response.json, "spec.size", -1), size);
    ck_assert_int_eq(field_number(response.json, "metadata.generation", 0), generation);
}

START_TEST(an_autoscaler_writes_to_a_custom_object)
{
    value = "15";
    define_fleets();
    submit("POST", FLEETS,
           "{'apiVersion':'fleet.example/v1','kind':'Fleet','metadata':{'name':'a'},"
           "'spec':{'size':2}}",
           201);
    patch_fleet(FLEETS "/a/status", "{\"status\":{\"size\":2,\"pods\":\"app=web\"}}");
    submit("POST", DEPLOYMENTS, DEPLOYMENT("web", 2), 201);
    pass_seconds(2);
    submit("GET", PODS, "", 200);
    pod_names = json_incref(json_object_get(response.json, "items"));
    submit("POST", AUTOSCALERS, FLEET_AUTOSCALER("Fleet", LOAD), 201);
    submit("POST", API_SERVICES, API_SERVICE("v1beta2", "custom.metrics.k8s.io"), 201);
    expect_fleet(3, 2);
    expect_part(head, "/m?labelSelector=app%3Dweb ");
    submit("GET", AUTOSCALERS "/a", "", 200);
    expect_part(response.text, "ValidMetricFound");

    value = "20"; /* The schema does not allow 4 replicas. */
    expect_fleet(3, 2);
    submit("GET", "/api/v1/namespaces/default/events", "", 200);
    expect_part(response.text, "New size: 3");
    expect_part(response.text, "less than or equal to 3");
    value = "15";
    patch_fleet(FLEETS "/a", "{\"spec\":{\"size\":0}}");
    expect_fleet(0, 3);
}
END_TEST

/* Both targets share one report of this node, in which only the pod of "a" is busy. */
START_TEST(custom_targets_get_the_usage_of_their_own_pods)
{
    struct wire_pod_usage usages[] = {{.cpu_milli = 150}, {.cpu_milli = 50}};
    char url[128], body[512];
    define_fleets();
    submit("POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 201);
    submit("POST", DEPLOYMENTS, DEPLOYMENT("b", 1), 201);
    pass_seconds(2);
    for (int i = 0; i < 2; i++) {
        const char name = (char)('a' + i);
        TEXT_FORMAT(body, "{'metadata':{'name':'%c'},'spec':{'size':1}}", name);
        submit("POST", FLEETS, body, 201);
        TEXT_FORMAT(url, FLEETS "/%c/status", name);
        TEXT_FORMAT(body, "{\"status\":{\"pods\":\"app=%c\"}}", name);
        patch_fleet(url, body);
        TEXT_FORMAT(body,
                    "{'metadata':{'name':'%c'},'spec':{'scaleTargetRef':{'apiVersion':"
                    "'fleet.example/v1','kind':'Fleet','name':'%c'},'maxReplicas':3}}",
                    name, name);
        submit("POST", AUTOSCALERS, body, 201);
        TEXT_FORMAT(url, PODS "?labelSelector=app%%3D%c", name);
        submit("GET", url, "", 200);
        const json_t *pod = json_array_get(json_object_get(response.json, "items"), 0);
        ck_assert(model_uid_parse(field_text(pod, "metadata.uid"), usages[i].pod_uid));
    }
    const struct wire_usage usage = {.usages = usages, .usages_count = 2};
    for (int i = 0; i < 4; i++) {
        rig_event(&rig, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
        pass_seconds(15);
    }
    expect_fleet(2, 2);
    submit("GET", FLEETS "/b", "", 200);
    ck_assert_int_eq(field_number(response.json, "spec.size", 0), 1);
}
END_TEST

/* A tenant may have written the autoscaler, so its writes get no exemption for administrators. */
START_TEST(an_autoscaler_is_no_administrator_to_a_policy)
{
    static const char *const exemptions[] = {
        "request.userInfo.username == \\'root\\'",
        "authorizer.group(\\'\\').resource(\\'nodes\\').check(\\'update\\').allowed()"};
    char policy[1024];
    TEXT_FORMAT(policy,
                "{'metadata':{'name':'p'},'spec':{'matchConstraints':{'resourceRules':[{"
                "'operations':['UPDATE'],'apiGroups':['*'],'apiVersions':['*'],'resources':"
                "['fleets/scale']}]},'validations':[{'expression':'%s','messageExpression':"
                "'request.userInfo.username'}]}}",
                exemptions[_i]);
    value = "30";
    define_fleets();
    submit("POST", ADMISSION "/validatingadmissionpolicies", policy, 201);
    submit("POST", ADMISSION "/validatingadmissionpolicybindings",
           "{'metadata':{'name':'b'},'spec':{'policyName':'p','validationActions':['Deny']}}", 201);
    submit("POST", FLEETS, "{'metadata':{'name':'a'},'spec':{'size':2}}", 201);
    submit("POST", AUTOSCALERS,
           FLEET_AUTOSCALER("Fleet",
                            "'External','external':{'metric':{'name':'q'}," AVERAGE("10") "}"),
           201);
    submit("POST", API_SERVICES, API_SERVICE("v1beta1", "external.metrics.k8s.io"), 201);
    expect_fleet(2, 1);
    submit("GET", "/api/v1/namespaces/default/events", "", 200);
    expect_part(response.text, "system:serviceaccount:kube-system:horizontal-pod-autoscaler");
}
END_TEST

static int create_as_ann(const char *body)
{
    char text[1024];
    TEXT_COPY(text, body);
    for (char *at = text; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    response_free(&response);
    return ask_as(&rig, token, "", "POST", AUTOSCALERS, text, &response);
}

START_TEST(autoscaling_a_custom_object_needs_the_right_to_scale_it)
{
    define_fleets();
    ck_assert_int_eq(create_as_ann(FLEET_AUTOSCALER("Fleet", LOAD)), 403);
    expect_part(response.text, "fleets/scale");
    submit("POST", RBAC "/clusterroles",
           "{'metadata':{'name':'r','labels':{'rbac.authorization.k8s.io/aggregate-to-edit':"
           "'true'}},'rules':[{'apiGroups':['fleet.example'],'resources':['fleets/scale'],"
           "'verbs':['update']}]}",
           201);
    ck_assert_int_eq(create_as_ann(FLEET_AUTOSCALER("Later", LOAD)), 403);
    ck_assert_int_eq(create_as_ann(FLEET_AUTOSCALER("Fleet", LOAD)), 201);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("aggregation");
    TCase *tcase = tcase_create("aggregation");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, availability_and_discovery_follow_the_server);
    tcase_add_test(tcase, a_hanging_server_delays_only_its_own_requests);
    tcase_add_test(tcase, built_in_groups_stay_local);
    tcase_add_test(tcase, the_server_learns_only_who_the_user_is);
    tcase_add_test(tcase, a_watch_outlasts_the_request_timeout);
    tcase_add_test(tcase, the_reader_role_grants_one_config_map);
    tcase_add_test(tcase, a_list_by_name_shows_nothing_else);
    tcase_add_loop_test(tcase, an_autoscaler_follows_an_adapter, 0, ARRAY_LENGTH(metrics));
    tcase_add_test(tcase, an_autoscaler_writes_to_a_custom_object);
    tcase_add_test(tcase, custom_targets_get_the_usage_of_their_own_pods);
    tcase_add_loop_test(tcase, an_autoscaler_is_no_administrator_to_a_policy, 0, 2);
    tcase_add_test(tcase, autoscaling_a_custom_object_needs_the_right_to_scale_it);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
