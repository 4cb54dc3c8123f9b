/* Tests CustomResourceDefinitions and their objects. tests/release/differential compares their
 * validation with kube-apiserver's. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"
#include "tests/unit/api/watcher.h"

#define MERGE       "application/merge-patch+json"
#define APPLY       "application/apply-patch+yaml"
#define DEFINITIONS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
#define DEFINITION  DEFINITIONS "/widgets.example.com"
#define WIDGETS     "/apis/example.com/v1/namespaces/default/widgets"
#define OLD_WIDGETS "/apis/example.com/v1beta1/namespaces/default/widgets"
#define CONFIGMAPS  "/api/v1/namespaces/default/configmaps"
#define RBAC        "/apis/rbac.authorization.k8s.io/v1"
#define WIDGET_RULES(verb)                                                                         \
    "rules: [{apiGroups: [example.com], resources: [widgets], verbs: [" verb "]}]"
#define FIELDS                                                                                     \
    "size: {type: integer, default: 1, maximum: 9}, color: {type: string}, "                       \
    "ports: {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [name, port], " \
    "items: {type: object, required: [name], properties: {name: {type: string}, "                  \
    "port: {type: integer, default: 80}, note: {type: string}}}}"

static struct rig rig;
static struct response response;

static void setup(void)
{
    rig_init(&rig);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

/* In the body, ` stands for ". */
__attribute__((format(printf, 5, 6))) static void
call(const char *method, const char *url, const char *type, int status, const char *format, ...)
{
    struct buf body = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&body, format, arguments);
    va_end(arguments);
    for (size_t i = 0; i < body.size_bytes; i++)
        body.data[i] = body.data[i] == '`' ? '"' : body.data[i];
    response_free(&response);
    ask(&rig, method, url, type, body.size_bytes > 0 ? buf_text(&body) : NULL, &response);
    ck_assert_msg(response.status == status, "%s %s: %d\n%.900s", method, url, response.status,
                  response.text);
    buf_fini(&body);
}
#define GET(url, status)        call("GET", url, NULL, status, "%s", "")
#define DELETE(url)             call("DELETE", url, NULL, 200, "%s", "")
#define POST(url, status, ...)  call("POST", url, NULL, status, __VA_ARGS__)
#define PATCH(url, status, ...) call("PATCH", url, MERGE, status, __VA_ARGS__)

/* Applies a definition with the versions v1 and v1beta1. */
static void define(const char *plural, const char *kind, const char *scope, const char *fields,
                   int status)
{
    char url[200];
    TEXT_FORMAT(url, DEFINITIONS "/%s.example.com?fieldManager=test", plural);
    call("PATCH", url, APPLY, status,
         "spec: {group: example.com, scope: %s, names: {plural: %s, kind: %s}, versions: ["
         "{name: v1beta1, served: true, schema: &schema {openAPIV3Schema: {type: object, "
         "properties: {"
         "spec: {type: object, properties: {%s}}, status: {type: object, properties: {size: {type: "
         "integer}}}}}}}, "
         "{name: v1, served: true, storage: true, schema: *schema, subresources: {status: {}, "
         "scale: "
         "{specReplicasPath: .spec.size, statusReplicasPath: .status.size}}}]}",
         scope, plural, kind, fields);
}

static void define_widgets(void)
{
    define("widgets", "Widget", "Namespaced", FIELDS, 201);
}

static void settle(void)
{
    for (int i = 0; i < 30; i++)
        rig_turn(&rig, 200);
}

static bool is_stored(const char *key)
{
    return core_get(rig.core, key) != NULL;
}

static int64_t number(const char *path)
{
    return field_number(response.json, path, -1);
}

#define RULES "x-kubernetes-validations: "

static void expect_text(const char *text)
{
    ck_assert_msg(strstr(response.text, text) != NULL, "%s\nis not in\n%.900s", text,
                  response.text);
}

START_TEST(rules_are_checked_with_their_definition)
{
    static const char *const cases[][2] = {
        {"a: {type: integer, " RULES "[{rule: self.b > 0}]}", "does not support field selection"},
        {"a: {type: integer, " RULES "[{rule: b}]}", "(in container '')\\n | b\\n | ^"},
        {"a: {type: integer, " RULES "[{rule: self}]}", "must evaluate to a bool"},
        {"a: {type: integer, " RULES "[{rule: 'true', messageExpression: self}]}", "to a string"},
        {"a: {type: object, " RULES "[{rule: 'true', fieldPath: .b}]}", "must be a valid path"},
        {"a: {type: integer, " RULES "[{rule: 'true', optionalOldSelf: true}]}", "may not be set"},
        {"a: {type: integer, default: 0, " RULES "[{rule: self > 0}]}", "failed rule: self > 0"},
        {"a: {type: array, items: {type: integer, " RULES "[{rule: self == oldSelf}]}}",
         "uncorrelatable"},
        {"a: {type: array, items: {type: string, " RULES "[{rule: self.contains('a')}]}}",
         "estimated rule cost exceeds"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        define("widgets", "Widget", "Namespaced", cases[i][0], 422);
        expect_text(cases[i][1]);
    }
}
END_TEST

START_TEST(rules_see_old_values_and_are_ratcheted)
{
    define_widgets();
    POST(WIDGETS, 201, "{metadata: {name: a}, spec: {size: 7, ports: [{name: a, note: x}]}}");
    define("widgets", "Widget", "Namespaced",
           "size: {type: integer, " RULES "[{rule: self < 5, "
           "messageExpression: `'%d is large'.format([self])`}]}, color: {type: string}, "
           "ports: {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [name], "
           "items: {type: object, required: [name], properties: {name: {type: string}, note: {"
           "type: string, maxLength: 9, " RULES "[{rule: self == oldSelf, message: is fixed}]}}}}",
           200);
    POST(WIDGETS, 422, "{metadata: {name: b}, spec: {size: 7}}");
    expect_text("7 is large");
    PATCH(WIDGETS "/a", 200, "{`spec`: {`color`: `red`}}");
    ck_assert_ptr_nonnull(strstr(response.head, "7 is large"));
    PATCH(WIDGETS "/a", 422, "{`spec`: {`size`: 6}}");
    PATCH(WIDGETS "/a/scale", 422, "{`spec`: {`replicas`: 6}}");
    PATCH(WIDGETS "/a", 200,
          "{`spec`: {`ports`: [{`name`: `b`, `note`: `y`}, {`name`: `a`, `note`: `x`}]}}");
    PATCH(WIDGETS "/a", 422, "{`spec`: {`ports`: [{`name`: `a`, `note`: `y`}]}}");
    expect_text("spec.ports[0].note");
    ck_assert_ptr_nonnull(strstr(response.head, "7 is large"));
    PATCH(WIDGETS "/a/status", 422, "{`status`: {`size`: `a`}}");
    PATCH(WIDGETS "/a/status", 200, "{`status`: {`size`: 1}}");
    ck_assert_ptr_nonnull(strstr(response.head, "7 is large"));
}
END_TEST

START_TEST(errors_have_the_details_that_kubernetes_gives_custom_resources)
{
    static const struct {
        const char *method, *url, *body;
        int status;
        const char *kind, *name;
    } cases[] = {
        {"POST", WIDGETS, "{kind: Other, metadata: {name: b}}", 422, "Other", "b"},
        {"PUT", WIDGETS, "{metadata: {name: a}}", 400, "", ""},
        {"PUT", WIDGETS "/a", "{metadata: {name: a}}", 422, "widgets", "a"},
        {"PUT", WIDGETS "/a/scale", "{spec: {replicas: -1}}", 422, "Widget", "a"},
        {"GET", WIDGETS "/a/absent", "", 404, "widgets", "a"},
        {"DELETE", WIDGETS "/a/status", "", 405, "widgets", ""},
    };
    define_widgets();
    POST(WIDGETS, 201, "{metadata: {name: a}, spec: {}}");
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        call(cases[i].method, cases[i].url, NULL, cases[i].status, "%s", cases[i].body);
        ck_assert_str_eq(field_text(response.json, "details.kind"), cases[i].kind);
        ck_assert_str_eq(field_text(response.json, "details.name"), cases[i].name);
    }
    DELETE(DEFINITION);
    ck_assert_int_eq(number("metadata.generation"), 1);
}
END_TEST

START_TEST(a_value_that_fits_no_choice_gets_the_errors_of_the_closest)
{
    define("widgets", "Widget", "Namespaced",
           "source: {type: object, oneOf: [{required: [a, b]}, {required: [c]}], properties: "
           "{a: {type: string}, b: {type: string}, c: {type: string}}}",
           201);
    POST(WIDGETS, 422, "{metadata: {name: a}, spec: {source: {}}}");
    expect_text("must validate one and only one schema");
    expect_text("spec.source.c: Required value");
    ck_assert_uint_eq(json_array_size(field_at(response.json, "details.causes")), 2);
    POST(WIDGETS, 422, "{metadata: {name: a}, spec: {source: {a: a, b: b, c: c}}}");
    ck_assert_uint_eq(json_array_size(field_at(response.json, "details.causes")), 1);
    POST(WIDGETS, 201, "{metadata: {name: a}, spec: {source: {c: c}}}");
}
END_TEST

/* The estimate allows both rules. The first has almost no cost, however long it runs. */
START_TEST(expensive_rules_end_at_a_limit)
{
    struct buf list = BUF_INIT, text = BUF_INIT;
    define("widgets", "Widget", "Namespaced",
           "list: {type: array, maxItems: 2000, items: {type: integer}, " RULES
           "[{rule: '!self.exists_one(x, self.exists_one(y, false))'}]}, "
           "text: {type: string, maxLength: 50000, " RULES
           "[{rule: `self.matches('(a?){1000}b')`}]}",
           201);
    for (int i = 0; i < 2000; i++) {
        buf_append_text(&list, "1, ");
        buf_append_text(&text, "aaaaaaaaaaaaaaaaaaaa");
    }
    POST(WIDGETS, 422, "{metadata: {name: a}, spec: {list: [%s]}}", buf_text(&list));
    expect_text("no further validation rules will be run");
    POST(WIDGETS, 422, "{metadata: {name: a}, spec: {text: %s}}", buf_text(&text));
    expect_text("no further validation rules will be run");
    buf_fini(&text);
    buf_fini(&list);
}
END_TEST

START_TEST(objects_are_pruned_defaulted_and_validated)
{
    GET(WIDGETS, 404);
    define_widgets();
    ck_assert_str_eq(field_condition(response.json, "Established"), "True");
    POST(WIDGETS, 422, "{metadata: {name: a}, spec: {size: 10}}");
    POST(WIDGETS, 422, "{metadata: {name: a}, spec: {size: a}}");
    POST(WIDGETS "?fieldValidation=Strict", 400, "{metadata: {name: a}, spec: {surplus: 1}}");
    POST(WIDGETS, 201, "{metadata: {name: a}, spec: {surplus: 1, color: null}, status: {size: 1}}");
    ck_assert_uint_eq(json_object_size(field_at(response.json, "spec")), 1);
    ck_assert_int_eq(number("spec.size"), 1);
    ck_assert(field_at(response.json, "status") == NULL &&
              field_at(response.json, "shoal") == NULL);
    GET(OLD_WIDGETS "/a", 200);
    ck_assert_str_eq(at(&response, "apiVersion"), "example.com/v1beta1");
    GET("/apis/example.com", 200);
    ck_assert_str_eq(at(&response, "preferredVersion.version"), "v1");
}
END_TEST

START_TEST(stored_objects_follow_a_changed_schema)
{
    define_widgets();
    POST(WIDGETS, 201, "{metadata: {name: a}, spec: {size: 5, color: red}}");
    define("widgets", "Widget", "Namespaced",
           "size: {type: integer, maximum: 3}, shape: {type: string, default: round}", 200);
    GET(WIDGETS "/a", 200);
    ck_assert_str_eq(at(&response, "spec.shape"), "round");
    ck_assert_str_eq(at(&response, "spec.color"), "");
    call("PATCH", WIDGETS "/a?fieldManager=m", APPLY, 200, "spec: {shape: flat}");
    PATCH(WIDGETS "/a", 422, "{`spec`:{`size`:4}}");
}
END_TEST

START_TEST(status_and_scale_change_only_their_parts)
{
    define_widgets();
    POST(WIDGETS, 201, "{metadata: {name: a}, spec: {}}");
    PATCH(WIDGETS "/a/status", 422, "{`status`:{`size`:`a`}}");
    PATCH(WIDGETS "/a/status", 200, "{`spec`:{`size`:7},`status`:{`size`:0}}");
    PATCH(WIDGETS "/a/scale", 422, "{`spec`:{`replicas`:10}}");
    PATCH(WIDGETS "/a/scale?fieldManager=scaler", 200, "{`spec`:{`replicas`:3}}");
    ck_assert_int_eq(number("spec.replicas"), 3);
    PATCH(WIDGETS "/a", 200, "{`status`:{`size`:2}}");
    ck_assert(number("spec.size") == 3 && number("status.size") == 0);
    ck_assert_int_eq(number("metadata.generation"), 2);
    GET(OLD_WIDGETS "/a/scale", 404);
    GET(WIDGETS "/a", 200);
    expect_text("scaler");
}
END_TEST

START_TEST(managers_share_a_list_by_its_keys)
{
    define_widgets();
    call("PATCH", WIDGETS "/a?fieldManager=one", APPLY, 201, "spec: {ports: [{name: a, note: x}]}");
    call("PATCH", OLD_WIDGETS "/a?fieldManager=two", APPLY, 409,
         "spec: {ports: [{name: a, port: 80, note: z}]}");
    call("PATCH", OLD_WIDGETS "/a?fieldManager=two", APPLY, 200,
         "spec: {ports: [{name: a, port: 81}]}");
    ck_assert_uint_eq(json_array_size(field_at(response.json, "spec.ports")), 2);
    call("PATCH", WIDGETS "/a?fieldManager=one", APPLY, 200, "spec: {color: red}");
    ck_assert_uint_eq(json_array_size(field_at(response.json, "spec.ports")), 1);
}
END_TEST

START_TEST(a_watch_sees_its_resource_in_its_version_until_the_definition_changes)
{
    struct rig_connection watch;
    bool ended = false;
    define_widgets();
    define("gadgets", "Gadget", "Namespaced", FIELDS, 201);
    watcher_open(&rig, &watch, OLD_WIDGETS, "", "");
    POST("/apis/example.com/v1/namespaces/default/gadgets", 201, "{metadata: {name: a}}");
    POST(WIDGETS, 201, "{metadata: {name: a}}");
    DELETE(DEFINITION);
    settle();
    json_t *events = watcher_take(&watch, &ended);
    ck_assert(ended && json_array_size(events) == 2);
    ck_assert_str_eq(field_text(json_array_get(events, 0), "object.apiVersion"),
                     "example.com/v1beta1");
    ck_assert_str_eq(field_text(json_array_get(events, 1), "type"), "DELETED");
    json_decref(events);
    rig_hang_up(&watch);
}
END_TEST

START_TEST(a_definition_waits_for_the_finalizers_of_its_objects)
{
    define_widgets();
    POST(WIDGETS, 201, "{metadata: {name: a, finalizers: [example.com/hold]}}");
    DELETE(DEFINITION);
    settle();
    GET(DEFINITION, 200);
    ck_assert_str_eq(field_condition(response.json, "Terminating"), "True");
    POST(WIDGETS, 403, "{metadata: {name: b}}");
    PATCH(WIDGETS "/a", 200, "{`metadata`:{`finalizers`:null}}");
    settle();
    GET(DEFINITION, 404);
    GET(WIDGETS, 404);
}
END_TEST

START_TEST(a_definition_that_is_forced_out_leaves_no_objects)
{
    define_widgets();
    POST(WIDGETS, 201, "{metadata: {name: a, finalizers: [example.com/a, example.com/b]}}");
    DELETE(DEFINITION);
    PATCH(DEFINITION, 200, "{`metadata`:{`finalizers`:null}}");
    settle();
    ck_assert(!is_stored("custom:Widget.example.com/default/a"));
}
END_TEST

START_TEST(a_definition_with_a_taken_kind_neither_serves_nor_deletes_objects)
{
    define_widgets();
    POST(WIDGETS, 201, "{metadata: {name: a}}");
    rig_turn(&rig, 10);
    define("copies", "Widget", "Namespaced", FIELDS, 201);
    ck_assert_str_eq(field_condition(response.json, "Established"), "False");
    GET("/apis/example.com/v1/namespaces/default/copies/a", 404);
    DELETE(DEFINITIONS "/copies.example.com");
    settle();
    GET(DEFINITIONS "/copies.example.com", 404);
    GET(WIDGETS "/a", 200);
}
END_TEST

/* The owner is namespaced in the first iteration, and cluster-scoped in the second. */
START_TEST(the_dependents_of_a_custom_owner_are_collected)
{
    char url[200];
    const char *owners = _i == 0 ? WIDGETS : "/apis/example.com/v1/widgets";
    define("widgets", "Widget", _i == 0 ? "Namespaced" : "Cluster", FIELDS, 201);
    POST(owners, 201, "{metadata: {name: a}}");
    POST(CONFIGMAPS, 201,
         "{metadata: {name: c, ownerReferences: [{apiVersion: example.com/v1beta1, kind: Widget, "
         "name: a, uid: %s}]}}",
         at(&response, "metadata.uid"));
    settle();
    GET(CONFIGMAPS "/c", 200);
    TEXT_FORMAT(url, "%s/a", owners);
    DELETE(url);
    settle();
    GET(CONFIGMAPS "/c", 404);
}
END_TEST

START_TEST(a_namespace_waits_for_its_custom_objects)
{
    define_widgets();
    define("gadgets", "Gadget", "Namespaced", FIELDS, 201);
    POST("/api/v1/namespaces", 201, "{metadata: {name: lab}}");
    POST("/apis/example.com/v1/namespaces/lab/gadgets", 201,
         "{metadata: {name: a, finalizers: [a.b/c]}}");
    POST("/apis/example.com/v1/namespaces/lab/widgets", 201, "{metadata: {name: a}}");
    POST(WIDGETS, 201, "{metadata: {name: a}}");
    rig_turn(&rig, 10);
    DELETE("/api/v1/namespaces/lab");
    settle();
    GET("/apis/example.com/v1/namespaces/lab/widgets/a", 404);
    GET("/api/v1/namespaces/lab", 200);
    PATCH("/apis/example.com/v1/namespaces/lab/gadgets/a", 200, "{`metadata`:{`finalizers`:null}}");
    settle();
    GET("/api/v1/namespaces/lab", 404);
    GET(WIDGETS "/a", 200);
}
END_TEST

START_TEST(a_quota_counts_custom_objects)
{
    define_widgets();
    POST("/api/v1/namespaces/default/resourcequotas", 201,
         "{metadata: {name: q}, spec: {hard: {count/widgets.example.com: 1}}}");
    POST(WIDGETS, 201, "{metadata: {name: a}}");
    POST(WIDGETS, 403, "{metadata: {name: b}}");
    PATCH(WIDGETS "/a", 200, "{`spec`:{`size`:2}}");
}
END_TEST

static int ask_as_tenant(const char *token, const char *method, const char *url, const char *body)
{
    response_free(&response);
    return ask_as(&rig, token, "", method, url, body, &response);
}

START_TEST(a_role_covers_a_custom_resource_only_by_a_grant)
{
    static const char role[] = "{metadata: {name: r}, " WIDGET_RULES("create") "}";
    char token[512];
    define_widgets();
    POST("/shoal/v1/access", 200, "{`name`:`ann`,`role`:`admin`,`namespace`:`default`}");
    TEXT_COPY(token, at(&response, "token"));
    ck_assert_int_eq(ask_as_tenant(token, "POST", RBAC "/namespaces/default/rolebindings",
                                   "{metadata: {name: all}, roleRef: {kind: ClusterRole, name: "
                                   "cluster-admin}, subjects: [{kind: User, name: ann}]}"),
                     201);
    ck_assert_int_eq(ask_as_tenant(token, "GET", WIDGETS, NULL), 403);
    ck_assert_int_eq(ask_as_tenant(token, "POST", RBAC "/namespaces/default/roles", role), 403);
    POST(RBAC "/clusterroles", 201,
         "{metadata: {name: r, labels: {rbac.authorization.k8s.io/aggregate-to-view: "
         "'true'}}, " WIDGET_RULES("list") "}");
    ck_assert_int_eq(ask_as_tenant(token, "GET", WIDGETS, NULL), 200);
    ck_assert_int_eq(ask_as_tenant(token, "GET", "/apis/example.com/v1/widgets", NULL), 403);
    ck_assert_int_eq(ask_as_tenant(token, "POST", WIDGETS, "{metadata: {name: a}}"), 403);
    POST(RBAC "/namespaces/default/roles", 201, "%s", role);
    POST(RBAC "/namespaces/default/rolebindings", 201,
         "{metadata: {name: r}, roleRef: {kind: Role, name: r}, subjects: [{kind: User, name: "
         "ann}]}");
    ck_assert_int_eq(ask_as_tenant(token, "POST", WIDGETS, "{metadata: {name: a}}"), 201);
}
END_TEST

START_TEST(patterns_match_as_in_go)
{
    static const struct {
        const char *pattern, *text;
        bool matches;
    } cases[] = {
        {"b", "abc", true},
        {"^b", "abc", false},
        {"^(a|bc|)d$", "bcd", true},
        {"^(a|bc|)d$", "d", true},
        {"^(a|bc|)d$", "abcd", false},
        {"^a{2,3}$", "a", false},
        {"^a{2,3}$", "aaa", true},
        {"^a{2,3}$", "aaaa", false},
        {"^(ab){2,}$", "ababab", true},
        {"^(ab)*$", "", true},
        {"^(a*)*$", "aab", false},
        {"^[^\\W\\d]+$", "a_", true},
        {"^[^\\W\\d]+$", "a1", false},
        {"^.$", "é", true},
        {"^\\p{L}+$", "éa", true},
        {"^\\p{L}+$", "a1", false},
        {"^\\p{L}+$", "€", false},
        {"^[^\\p{Greek}\\P{Lu}]$", "É", true},
        {"^[^\\p{Greek}\\P{Lu}]$", "Ω", false},
        {"(?i)^[a-c]$", "B", true},
        {"(?i)^ĂσЖ$", "ăςж", true},
        {"(?i)^Ă$", "ā", false},
        {"(?i)\\W", "k", false},
        {"\\bb", "ab", false},
        {"^a{,1}$", "a{,1}", true},
        {"^\\x41[[:digit:]]$", "A1", true},
        {"^(a+)+$", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab", false},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        char field[200];
        TEXT_FORMAT(field, "color: {type: string, pattern: '%s'}", cases[i].pattern);
        define("widgets", "Widget", "Namespaced", field, i == 0 ? 201 : 200);
        POST(WIDGETS "?dryRun=All", cases[i].matches ? 201 : 422,
             "{metadata: {name: a}, spec: {color: '%s'}}", cases[i].text);
    }
}
END_TEST

START_TEST(expensive_schemas_and_objects_are_rejected)
{
    struct buf text = BUF_INIT;
    define("widgets", "Widget", "Namespaced", "a: {type: string, pattern: '((a{999}){999}){999}'}",
           422);
    define("widgets", "Widget", "Namespaced",
           "a: {type: string, pattern: '(a?){999}b'}, b: {type: array, items: {type: object, "
           "properties: "
           "{c: {type: array, items: {type: integer}, default: [1, 1, 1, 1, 1, 1, 1, 1, 1, 1]}}}}",
           201);
    for (int i = 0; i < 100000; i++)
        buf_append_byte(&text, 'a');
    POST(WIDGETS, 422, "{metadata: {name: a}, spec: {a: %sb}}", buf_text(&text));
    ck_assert_ptr_nonnull(strstr(response.text, "cost limit"));
    buf_clear(&text);
    for (int i = 0; i < 5000; i++)
        buf_append_text(&text, "{}, ");
    POST(WIDGETS, 422, "{metadata: {name: a}, spec: {b: [%s]}}", buf_text(&text));
    buf_fini(&text);
}
END_TEST

START_TEST(a_malformed_definition_from_a_peer_is_harmless)
{
    static const char *const specs[] = {"1", "{\"group\":\"example.com\",\"versions\":[1]}",
                                        "{\"group\":\"example.com\",\"names\":{\"kind\":\"Widget\","
                                        "\"plural\":\"widgets\"},\"scope\":\"Namespaced\","
                                        "\"versions\":[{\"additionalPrinterColumns\":[1],\"name\":"
                                        "\"v1\",\"schema\":{\"openAPIV3Schema\":"
                                        "{\"properties\":{\"a\":{\"items\":1,\"type\":\"array\","
                                        "\"x-kubernetes-list-map-keys\":[1]}},\"required\":1}},"
                                        "\"served\":true,\"storage\":true}]}"};
    char body[1000];
    TEXT_FORMAT(body, "{\"metadata\":{\"name\":\"widgets.example.com\"},\"spec\":%s}", specs[_i]);
    rig_store(&rig, "customresourcedefinitions.apiextensions.k8s.io//widgets.example.com", body);
    GET(DEFINITIONS, 200);
    GET("/openapi/v3/apis/example.com/v1", _i == 2 ? 200 : 404);
    POST(WIDGETS, _i == 2 ? 201 : 404, "{metadata: {name: a}, a: [{}, 1]}");
}
END_TEST

START_TEST(only_an_administrator_may_skip_the_schema)
{
    static const char large[] = "{metadata: {name: a}, spec: {size: 10}}";
    char token[512];
    define_widgets();
    POST(RBAC "/clusterroles", 201,
         "{metadata: {name: r, labels: {rbac.authorization.k8s.io/aggregate-to-edit: "
         "'true'}}, " WIDGET_RULES("create") "}");
    POST("/shoal/v1/access", 200, "{`name`:`ann`,`role`:`admin`,`namespace`:`default`}");
    TEXT_COPY(token, at(&response, "token"));
    ck_assert_int_eq(ask_as_tenant(token, "POST", WIDGETS, large), 422);
    ck_assert_int_eq(ask_as_tenant(token, "POST", WIDGETS "?schemaValidation=Ignore", large), 403);
    POST(WIDGETS "?schemaValidation=Strict", 422, "%s", large);
    POST(WIDGETS "?schemaValidation=Ignore", 422, "{metadata: {name: A}}");
    POST(WIDGETS "?schemaValidation=Ignore", 201, "%s", large);
    ck_assert_int_eq(number("spec.size"), 10);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/custom");
    TCase *tcase = tcase_create("custom");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, objects_are_pruned_defaulted_and_validated);
    tcase_add_test(tcase, rules_are_checked_with_their_definition);
    tcase_add_test(tcase, rules_see_old_values_and_are_ratcheted);
    tcase_add_test(tcase, errors_have_the_details_that_kubernetes_gives_custom_resources);
    tcase_add_test(tcase, a_value_that_fits_no_choice_gets_the_errors_of_the_closest);
    tcase_add_test(tcase, expensive_rules_end_at_a_limit);
    tcase_add_test(tcase, stored_objects_follow_a_changed_schema);
    tcase_add_test(tcase, status_and_scale_change_only_their_parts);
    tcase_add_test(tcase, managers_share_a_list_by_its_keys);
    tcase_add_test(tcase, a_watch_sees_its_resource_in_its_version_until_the_definition_changes);
    tcase_add_test(tcase, a_definition_waits_for_the_finalizers_of_its_objects);
    tcase_add_test(tcase, a_definition_that_is_forced_out_leaves_no_objects);
    tcase_add_test(tcase, a_definition_with_a_taken_kind_neither_serves_nor_deletes_objects);
    tcase_add_loop_test(tcase, the_dependents_of_a_custom_owner_are_collected, 0, 2);
    tcase_add_test(tcase, a_namespace_waits_for_its_custom_objects);
    tcase_add_test(tcase, a_quota_counts_custom_objects);
    tcase_add_test(tcase, a_role_covers_a_custom_resource_only_by_a_grant);
    tcase_add_test(tcase, patterns_match_as_in_go);
    tcase_add_test(tcase, expensive_schemas_and_objects_are_rejected);
    tcase_add_loop_test(tcase, a_malformed_definition_from_a_peer_is_harmless, 0, 3);
    tcase_add_test(tcase, only_an_administrator_may_skip_the_schema);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
