/* Tests what `up`, `rollback` and `down` refuse to change. tests/cluster/61-compose.sh runs them
 * for real. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/project/binds/mounts.h"
#include "src/cli/project/networks/neighbors.h"
#include "src/cli/project/report/up_reach.h"
#include "tests/unit/cli/fake.h"

#define CORE     "/api/v1/namespaces/default/"
#define METADATA "\"metadata\":{\"uid\":\"1\",\"name\":"
#define NOTHING  {.status = 200, .body = "{\"items\":[]}"}
/* The lists of all kinds before ConfigMaps. */
#define NO_WORKLOADS NOTHING, NOTHING, NOTHING, NOTHING, NOTHING, NOTHING, NOTHING, NOTHING
#define NO_ONE_OFFS  NOTHING
/* The lists of the names that are taken in the namespace. */
#define NO_NAMES    NO_WORKLOADS, NOTHING
#define NAMES_COUNT 9
/* The lists of pods and of the workloads that may mount a PVC. */
#define NO_USERS NOTHING, NOTHING, NOTHING, NOTHING, NOTHING

static const char *project_file(void)
{
    return fake_file("compose.yaml", "name: shop\n"
                                     "services: {db: {image: 'db:1', volumes: ['data:/data']}}\n"
                                     "volumes: {data: {}}\n");
}

#define NO_OBJECTS NO_WORKLOADS, NOTHING, NOTHING, NOTHING
#define OWNED(name, project)                                                                       \
    "{" METADATA "\"" name "\",\"labels\":{\"shoal.dev/compose-project\":\"" project "\"}}"

START_TEST(up_chooses_again_if_another_project_has_taken_a_name)
{
    static const struct fake_exchange script[] = {
        NO_NAMES,
        {.request = "GET " CORE "persistentvolumeclaims/data",
         .status = 200,
         .body = OWNED("data", "blog") "}"},
        NO_WORKLOADS,
        {.status = 200, .body = "{\"items\":[" OWNED("data", "blog") "}]}"},
        {.request = "GET " CORE "persistentvolumeclaims/shop-data", .status = 403}};
    struct fake_run run = FAKE_RUN(script, "up", "-f", project_file());
    EXPECT_HAS(run.err, "another deployment has taken a name");
    fake_run_fini(&run);
}
END_TEST

START_TEST(up_never_passes_over_a_volume_of_no_project)
{
    static const struct fake_exchange script[] = {
        NO_WORKLOADS, {.status = 200, .body = "{\"items\":[{" METADATA "\"data\"}}]}"}};
    struct fake_run run = FAKE_RUN(script, "up", "-f", project_file());
    EXPECT_HAS(run.err, "give it the label shoal.dev/compose-project=shop");
    fake_run_fini(&run);
}
END_TEST

START_TEST(up_refuses_the_route_of_another_project)
{
    static const struct fake_exchange script[] = {
        NOTHING,
        NOTHING,
        NOTHING,
        NOTHING,
        {.status = 200,
         .body = "{\"items\":[" OWNED("a-example",
                                      "blog") ",\"spec\":{\"rules\":[{\"host\":\"a.example\","
                                              "\"http\":{\"paths\":[{\"path\":\"/\"}]}}]}}]}"},
        NOTHING,
        NOTHING,
        NOTHING,
        NOTHING};
    struct fake_run run =
        FAKE_RUN(script, "up", "-f",
                 fake_file("compose.yaml", "{name: shop, services: {web: {image: i, x-shoal: "
                                           "{ingress: {host: a.example, port: 80}}}}}"));
    EXPECT_HAS(run.err, "of project blog already has the route a.example/");
    fake_run_fini(&run);
}
END_TEST

START_TEST(down_leaves_a_project_with_the_same_label_alone)
{
    static const struct fake_exchange script[] = {
        {.status = 200,
         .body = "{\"items\":[{" METADATA
                 "\"db\",\"annotations\":{\"compose.shoal.dev/project-name\":\"shop-0\"}}}]}"}};
    struct fake_run run = FAKE_RUN(script, "down", "-f", project_file(), "-p", "shop_");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "has the project shop-0");
    fake_run_fini(&run);
}
END_TEST

#define HOME(name, directory)                                                                      \
    "{" METADATA "\"" name                                                                         \
    "\",\"annotations\":{\"projects.compose.shoal.dev/shop\":\"[\\\"" directory "\\\"]\"}}}"

static const struct {
    const char *namespaces, *expected;
} homes[] = {
    {"", "namespace default has nothing of project shop"},
    {HOME("a", "/elsewhere"), "namespace default has nothing"},
    {HOME("a", "/"), "namespace a has nothing"},
    {HOME("shop", "*"), "namespace shop has nothing"},
    {HOME("a", "/") "," HOME("default", "/"), "namespace default has nothing"},
    {HOME("a", "/") "," HOME("b", "/"), "deployed to the namespaces a, b; choose one"},
};

START_TEST(down_finds_the_namespace_of_its_directory)
{
    char body[512];
    static const struct fake_exchange script[] = {NO_OBJECTS, NO_ONE_OFFS};
    TEXT_FORMAT(body, "{\"items\":[%s]}", homes[_i].namespaces);
    fake_namespaces = body;
    struct fake_run run = fake_run_list(
        script, strstr(homes[_i].expected, "nothing") != NULL ? ARRAY_LENGTH(script) : 0,
        (const char *const[]){"compose", "-f", project_file(), "--project-directory", "/", "down",
                              NULL});
    fake_namespaces = NULL;
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, homes[_i].expected);
    fake_run_fini(&run);
}
END_TEST

/* The new volume is mounted at the old path, or above it. */
START_TEST(up_refuses_to_switch_the_storage_of_a_service)
{
    char body[512];
    TEXT_FORMAT(body,
                "{" METADATA "\"db\",\"labels\":{\"shoal.dev/compose-project\":\"shop\"}},"
                "\"spec\":{\"template\":{\"spec\":{\"containers\":[{\"volumeMounts\":["
                "{\"name\":\"v\",\"mountPath\":\"%s\"}]}],"
                "\"volumes\":[{\"name\":\"v\",\"hostPath\":{\"path\":\"/srv\"}}]}}}}",
                _i == 0 ? "/data" : "/data/db");
    const struct fake_exchange script[] = {
        NO_NAMES,
        {.status = 404},
        {.status = 200, .body = "{}"}, /* The PVC. */
        {.status = 404},
        {.status = 200, .body = "{}"}, /* The Service. */
        {.status = 200, .body = body},
    };
    struct fake_run run = FAKE_RUN(script, "up", "-f", project_file());
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, _i == 0
                            ? "/data is in /srv of its node, but it would get volume data instead"
                            : "but it would get volume data, directory db instead");
    fake_run_fini(&run);
}
END_TEST

/* In a new project, ./state/db would be a part of the PVC of ./state. */
START_TEST(up_keeps_a_directory_in_its_volume)
{
    static const struct fake_exchange script[] = {
        NO_NAMES,
        {.status = 200,
         .body = "{\"items\":[{" METADATA "\"shop-dir-state-db\","
                 "\"annotations\":{\"shoal.dev/compose-bind\":\"true\"}}}]}"},
        NO_WORKLOADS, /* All kinds are listed, for the host paths in use. */
        NOTHING,
        NOTHING,
        NOTHING,
        {.status = 404}, /* The namespace, for the record of host paths. */
        {.request = "GET " CORE "persistentvolumeclaims/shop-dir-state-db", .status = 403},
    };
    struct fake_run run =
        FAKE_RUN(script, "up", "-f",
                 fake_file("compose.yaml", "{name: shop, services: {db: {image: d, "
                                           "volumes: ['./state/db:/data', './state:/all']}}}"));
    EXPECT_HAS(run.err, "/data is kept in the volume shop-dir-state-db;");
    fake_run_fini(&run);
}
END_TEST

static json_t *workload_with_config(const char *secret)
{
    return json_pack("{s:{s:{s:{s:[{s:[{s:s, s:s}, {s:s, s:s}]}], s:[{s:s, s:{s:s}}]}}}}", "spec",
                     "template", "spec", "containers", "volumeMounts", "name", "c", "mountPath",
                     "/a", "name", "c", "mountPath", "/b", "volumes", "name", "c", "secret",
                     "secretName", secret);
}

START_TEST(a_mount_takes_new_files_without_changing_its_neighbor)
{
    json_auto_t *live = workload_with_config("old"), *manifest = workload_with_config("new");
    ck_assert(mounts_take_files(live, manifest, "/a"));
    ck_assert(!mounts_take_files(live, manifest, "/a"));
    ck_assert_str_eq(field_text(mounts_files_at(live, "/a"), "secret.secretName"), "new");
    ck_assert_str_eq(field_text(mounts_files_at(live, "/b"), "secret.secretName"), "old");
    ck_assert(mounts_take_files(live, manifest, "/b"));
    ck_assert_str_eq(field_text(mounts_files_at(live, "/b"), "secret.secretName"), "new");
}
END_TEST

static json_t *named_service(const char *name, const char *app, const char *names)
{
    return json_pack("{s:s, s:s, s:{s:s, s:{s:s}, s:{s:s}}}", "apiVersion", "v1", "kind", "Service",
                     "metadata", "name", name, "labels", "app", app, "annotations",
                     "compose.shoal.dev/names", names);
}

/* `peer` may be NULL. */
static json_t *policy_of(const char *app, const char *peer)
{
    return json_pack("{s:s, s:s, s:{s:s, s:{s:s}}, s:{s:[{s:[{s:{s:[{s:s, s:[s, s*]}]}}]}]}}",
                     "apiVersion", "networking.k8s.io/v1", "kind", "NetworkPolicy", "metadata",
                     "name", app, "labels", "app", app, "spec", "ingress", "from", "podSelector",
                     "matchExpressions", "key", "app", "values", app, peer);
}

/* Frees `actual` and `only`, which is NULL if the array must be empty. */
static void expect_only(json_t *actual, json_t *only)
{
    json_auto_t *expected = json_pack("[o*]", only);
    ck_assert(json_equal(actual, expected));
    json_decref(actual);
}

/* The file moves both services to "b", but only the worker is deployed. */
START_TEST(a_service_that_leaves_a_network_leaves_the_policies_of_its_members)
{
    json_auto_t *selected = json_pack("{s:b}", "worker", true);
    json_auto_t *live = json_pack("[o, o, o]", policy_of("web", "worker"),
                                  named_service("web", "web", "private:a=web"),
                                  named_service("worker", "worker", "private:a=worker"));
    json_auto_t *wanted =
        json_pack("[o, o, o, o]", policy_of("worker", "web"), policy_of("web", "worker"),
                  named_service("web", "web", "private:b=web"),
                  named_service("worker", "worker", "private:b=worker"));
    const struct neighbors neighbors = {wanted, live, selected};
    expect_only(neighbors_policies(&neighbors, false), NULL);
    expect_only(neighbors_policies(&neighbors, true), policy_of("web", NULL));
    neighbors_fit_selected(&neighbors);
    expect_only(json_pack("[O]", json_array_get(wanted, 0)), policy_of("worker", NULL));
}
END_TEST

START_TEST(a_service_that_joins_a_network_is_admitted_before_it_starts)
{
    json_auto_t *selected = json_pack("{s:b}", "worker", true);
    json_auto_t *live =
        json_pack("[o, o]", policy_of("web", NULL), named_service("web", "web", "private:a=web"));
    json_auto_t *wanted = json_pack("[o]", named_service("worker", "worker", "private:a=worker"));
    const struct neighbors neighbors = {wanted, live, selected};
    expect_only(neighbors_policies(&neighbors, false), policy_of("web", "worker"));
    expect_only(neighbors_policies(&neighbors, true), NULL);
}
END_TEST

START_TEST(a_revision_admits_the_members_that_were_deployed_later)
{
    json_auto_t *selected = json_pack("{s:b}", "web", true);
    json_auto_t *objects =
        json_pack("[o, o]", policy_of("web", NULL), named_service("web", "web", "private:a=web"));
    const struct neighbors neighbors = {objects, objects, selected};
    ck_assert(!neighbors_exist(&neighbors));
    json_array_append_new(objects, named_service("worker", "worker", "private:a=worker"));
    json_array_append_new(objects, named_service("apart", "apart", "private:b=apart"));
    ck_assert(neighbors_exist(&neighbors));
    neighbors_admit_all(&neighbors);
    expect_only(json_pack("[O]", json_array_get(objects, 0)), policy_of("web", "worker"));
}
END_TEST

START_TEST(a_first_policy_closes_no_port_that_is_still_published)
{
    json_auto_t *selected = json_pack("{s:b}", "worker", true);
    json_auto_t *live = json_pack("[o]", named_service("web", "web", "private:a=web"));
    json_auto_t *wanted =
        json_pack("[o, o]", policy_of("web", NULL), named_service("web", "web", "private:a=web"));
    const struct neighbors neighbors = {wanted, live, selected};
    expect_only(neighbors_policies(&neighbors, true), policy_of("web", NULL));
    json_array_append_new(live,
                          json_pack("{s:s, s:s, s:{s:s, s:{s:s}}, s:{s:[{s:i}]}}", "apiVersion",
                                    "v1", "kind", "Service", "metadata", "name", "ports", "labels",
                                    "app", "web", "spec", "ports", "targetPort", 80));
    expect_only(neighbors_policies(&neighbors, true), NULL);
}
END_TEST

/* The file moves the alias from web to the worker. */
START_TEST(an_alias_changes_only_for_the_service_that_is_deployed)
{
    json_auto_t *web = json_pack("{s:b}", "web", true),
                *worker = json_pack("{s:b}", "worker", true);
    json_auto_t *live = json_pack("[o, o]", named_service("api", "web", "private:a=api"),
                                  named_service("web", "web", "private:a=web"));
    json_auto_t *wanted = json_pack("[o, o]", named_service("api", "worker", "private:a=api"),
                                    named_service("web", "web", "private:a=web"));
    const struct neighbors for_web = {wanted, live, web}, for_worker = {wanted, live, worker};
    ck_assert(neighbors_is_left_over(&for_web, json_array_get(live, 0)));
    ck_assert(!neighbors_is_left_over(&for_web, json_array_get(live, 1)));
    ck_assert(!neighbors_is_left_over(&for_worker, json_array_get(live, 0)));
    expect_only(neighbors_moved_names(&for_web), NULL);
    expect_only(neighbors_moved_names(&for_worker),
                named_service("web", "web", "private:a=web private:a=api"));
}
END_TEST

START_TEST(down_keeps_the_volumes_of_a_namesake_that_is_down)
{
    static const struct fake_exchange script[] = {
        NO_WORKLOADS,
        NOTHING,
        NOTHING,
        {.status = 200,
         .body = "{\"items\":[{" METADATA "\"data\",\"annotations\":"
                 "{\"compose.shoal.dev/directory\":\"/elsewhere\"}}}]}"}};
    struct fake_run run = FAKE_RUN(
        script, "down", "--volumes", "-f",
        fake_file("compose.yaml",
                  "{services: {db: {image: d, volumes: ['data:/d']}}, volumes: {data: {}}}"));
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "nothing was changed: volume data of project");
    fake_run_fini(&run);
}
END_TEST

/* The project is named after its directory, and has the service "db". */
static const struct {
    const char *workload, *directory, *option;
    bool is_refused;
} origins[] = {
    {"other", "/elsewhere", "--dry-run", true},
    {"other", "", "--dry-run", true},
    {"other", "/elsewhere", "--remove-orphans", false},
    {"other", NULL, "--dry-run", false},
    {"db", "/elsewhere", "--dry-run", false},
    {"db", "/elsewhere", "--volumes", true},
    {"db", "", "--volumes", false},
    {"tool", "/elsewhere", "--dry-run", false},
};

START_TEST(down_leaves_the_project_of_another_directory_alone)
{
    char body[512];
    const char *file = fake_file(
        "compose.yaml", "services: {db: {image: 'db:1'}, tool: {image: t, profiles: [p]}}\n");
    TEXT_FORMAT(body,
                "{\"items\":[{" METADATA
                "\"%s\",\"annotations\":{\"compose.shoal.dev/directory\":\"%s\"}}}]}",
                origins[_i].workload,
                origins[_i].directory != NULL ? origins[_i].directory : fake_directory());
    const struct fake_exchange script[] = {
        {.status = 200, .body = body}, NO_WORKLOADS, NOTHING, NOTHING, NO_ONE_OFFS, NO_USERS};
    const bool lists_users =
        !origins[_i].is_refused && string_equal(origins[_i].option, "--volumes");
    struct fake_run run = fake_run_list(
        script,
        lists_users              ? 17
        : origins[_i].is_refused ? 11
                                 : 12,
        (const char *const[]){"down", "-f", file, "--dry-run", origins[_i].option, NULL});
    ck_assert_int_eq(run.code, origins[_i].is_refused);
    EXPECT_HAS(origins[_i].is_refused ? run.err : run.out,
               origins[_i].is_refused ? "was deployed from" : "deleted");
    fake_run_fini(&run);
}
END_TEST

/* The validation of a new object, the reading of an image, and the validation of a Deployment. */
#define ACCEPTED   {.status = 404}, {.status = 200, .body = "{}"}
#define NOT_PULLED {.request = "GET " CORE "configmaps/shop.pulled", .status = 404}
#define IMAGE(volumes)                                                                             \
    {.status = 200, .body = "{\"config\":{\"digest\":\"sha256:1\"}}"},                             \
        {.status = 200, .body = "{\"config\":{\"Volumes\":{" volumes "}}}"}
#define RUNNING_DB                                                                                 \
    {.status = 200,                                                                                \
     .body = "{" METADATA "\"db\",\"labels\":{\"shoal.dev/compose-project\":\"shop\"}},\"spec\":{" \
             "\"replicas\":1,\"template\":{\"spec\":{\"containers\":[{\"image\":\"db:1\"}]}}}}"},  \
        {.status = 200, .body = "{}"}

START_TEST(up_asks_before_it_replaces_a_container_that_has_data)
{
    static const struct fake_exchange script[] = {
        NO_NAMES, ACCEPTED, RUNNING_DB, NOT_PULLED, IMAGE("\"/data\":{}"),
        ACCEPTED, ACCEPTED, RUNNING_DB};
    struct fake_run run =
        FAKE_RUN(script, "up", "-f",
                 fake_file("compose.yaml", "{name: shop, services: {db: {image: 'db:1'}}}"));
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "service db has no volume at /data yet");
    EXPECT_HAS(run.err, "nothing was changed: not confirmed");
    fake_run_fini(&run);
}
END_TEST

START_TEST(up_needs_its_external_volumes)
{
    static const struct fake_exchange script[] = {
        NO_NAMES,
        ACCEPTED,
        ACCEPTED,
        {.request = "GET " CORE "persistentvolumeclaims/data", .status = 404}};
    struct fake_run run = FAKE_RUN(
        script, "up", "-f",
        fake_file("compose.yaml", "{name: shop, services: {db: {image: d, volumes: ['data:/d']}}, "
                                  "volumes: {data: {external: true}}}"));
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "nothing was changed: create the PVC of each external volume");
    fake_run_fini(&run);
}
END_TEST

#define POD_ON(node) POD_OF("1", node)
#define POD_OF(uid, node)                                                                          \
    "{\"metadata\":{\"labels\":{\"app\":\"db\",\"shoal.dev/compose-project\":\"shop\"},"           \
    "\"ownerReferences\":[{\"uid\":\"" uid "\",\"controller\":true}]},\"spec\":"                   \
    "{\"nodeName\":\"" node "\",\"volumes\":[{\"hostPath\":{\"path\":\"/srv/db\"}}]}}"

/* The last request fails, which ends the run once the node is known. */
static const struct {
    const char *constraint, *record, *pods;
    const char *expected;
    bool is_pinned;
} hosts[] = {
    {"", "{\\\"/srv\\\":\\\"old\\\"}", POD_ON("new"), "db stays on node new", true},
    {"", "{\\\"/srv\\\":\\\"m2\\\"}", "", "db stays on node m2", true},
    {"", "{\\\"/srv/dbx\\\":\\\"m2\\\"}", POD_ON("m3"), "db stays on node m3", true},
    {"node.hostname == m3", "{}", POD_ON("m3"), "db stays on node m3", true},
    {"", "{}", POD_ON("m1") "," POD_ON("m3"), "on node m1 and /srv/db on node m3", false},
    {"node.hostname == m1", "{}", POD_ON("m3"), "will use node m1 instead", false},
    {"", "{}", POD_OF("2", "m3"), "/srv/db on node m3, because a pod there mounts it", false},
};

START_TEST(up_keeps_a_service_with_its_host_directory)
{
    char text[256], record[256], pods[1024];
    TEXT_FORMAT(text,
                "{name: shop, services: {db: {image: 'db:1', volumes: ['/srv/db:/data'], "
                "deploy: {placement: {constraints: [%s]}}}}}",
                hosts[_i].constraint);
    TEXT_FORMAT(record,
                "{\"metadata\":{\"annotations\":{\"host-paths.compose.shoal.dev/shop\":\"%s\"}}}",
                hosts[_i].record);
    TEXT_FORMAT(pods, "{\"items\":[%s]}", hosts[_i].pods);
    const struct fake_exchange script[] = {
        NO_NAMES,
        ACCEPTED,
        RUNNING_DB,
        NOT_PULLED,
        IMAGE(""),
        NOTHING,
        {.status = 200,
         .body =
             "{\"items\":[{" METADATA "\"new\",\"labels\":{\"shoal.dev/first-name\":\"old\"}}}]}"},
        {.request = "GET /api/v1/namespaces/default", .status = 200, .body = record},
        {.status = 200, .body = pods},
        {.status = 200, .body = record},
        {.request = "PATCH /api/v1/namespaces/default", .contains = "/srv/db", .status = 422},
    };
    struct fake_run run =
        fake_run_list(script, NAMES_COUNT + (hosts[_i].is_pinned ? 13 : 11),
                      (const char *const[]){"up", "-f", fake_file("compose.yaml", text), NULL});
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(hosts[_i].is_pinned ? run.out : run.err, hosts[_i].expected);
    fake_run_fini(&run);
}
END_TEST

START_TEST(up_asks_before_a_volume_chooses_the_node_of_a_host_directory)
{
    static const struct fake_exchange script[] = {
        NO_NAMES,
        ACCEPTED,
        ACCEPTED,
        ACCEPTED,
        NOT_PULLED,
        IMAGE(""),
        {.status = 200,
         .body = "{\"items\":[{" METADATA "\"data\"},\"status\":{\"shoal\":{\"node\":\"m3\"}}}]}"},
        NOTHING,
        {.status = 200, .body = "{}"}, /* The Namespace. */
        NOTHING,
        {.status = 200, .body = "{\"node\":\"m1\"}"},
        /* Another project has used the path, but on a node that is gone. */
        {.status = 200,
         .body = "{" METADATA "\"default\",\"annotations\":{\"host-paths.compose.shoal.dev/old\":"
                 "\"{\\\"/srv/db\\\":\\\"m2\\\"}\"}}}"},
        {.contains = "m2", .status = 404},
    };
    struct fake_run run = FAKE_RUN(
        script, "up", "-f",
        fake_file("compose.yaml", "{name: shop, volumes: {data: {}}, services: {db: {image: "
                                  "'db:1', volumes: ['/srv/db:/db', 'data:/data']}}}"));
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "/srv/db on node m3, because its volumes are there");
    EXPECT_HAS(run.err, "no service was changed: not confirmed");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_user_who_cannot_record_a_host_directory_names_its_node)
{
    const struct fake_exchange script[] = {
        NO_NAMES,
        ACCEPTED,
        RUNNING_DB,
        NOT_PULLED,
        IMAGE(""),
        NOTHING,
        {.status = 403},
        {.status = 403},
        {.status = 200, .body = "{\"items\":[" POD_ON("m3") "]}"},
        {.status = 403},
        {.request = "PATCH /api/v1/namespaces/default", .status = 403},
        {.status = 422, .body = "{\"kind\":\"Status\",\"message\":\"the next step\"}"},
    };
    char text[256];
    TEXT_FORMAT(text,
                "{name: shop, services: {db: {image: 'db:1', volumes: ['/srv/db:/data'], "
                "deploy: {placement: {constraints: [%s]}}}}}",
                _i == 0 ? "" : "node.hostname == m3");
    struct fake_run run =
        fake_run_list(script, NAMES_COUNT + 13 + (size_t)_i,
                      (const char *const[]){"up", "-f", fake_file("compose.yaml", text), NULL});
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, _i == 0 ? "constraint `node.hostname == m3`" : "the next step");
    fake_run_fini(&run);
}
END_TEST

#define PULLED {.status = 200, .body = "{\"node\":\"m1\",\"digest\":\"sha256:2\"}\n"}
#define POD_WITH(digest)                                                                           \
    {.status = 200,                                                                                \
     .body = "{\"items\":[{\"metadata\":{\"ownerReferences\":[{\"uid\":\"1\",\"controller\":"      \
             "true}]},\"status\":{\"containerStatuses\":[{\"imageID\":\"db@" digest "\"}]}}]}"}

/* The image whose VOLUMEs are read next shows what the workload has got. */
static const struct {
    const char *pull, *live_image, *chosen;
    size_t exchanges_count;
    struct fake_exchange exchanges[2];
} pulls[] = {
    {"always", "db:1", "db%3A1%40sha256%3A2", 2, {PULLED, POD_WITH("sha256:1")}},
    {"always", "db:1", "db%3A1", 2, {PULLED, POD_WITH("sha256:2")}},
    {"always", "db:1@sha256:1", "db%3A1%40sha256%3A2", 2, {PULLED, NOTHING}},
    {"always", "db:1", "db%3A1", 1, {{.status = 200, .body = "{\"node\":\"old\"}\n"}}},
    {"missing", "db:1@sha256:1", "db%3A1%40sha256%3A1", 0, {{.status = 0}}},
    {"missing", "db:10@sha256:1", "db%3A1", 0, {{.status = 0}}},
};

START_TEST(up_pins_an_image_that_has_changed_and_keeps_the_pin)
{
    char live[512], request[256];
    TEXT_FORMAT(live,
                "{" METADATA "\"db\",\"labels\":{\"shoal.dev/compose-project\":\"shop\"}},"
                "\"spec\":{\"template\":{\"spec\":{\"containers\":[{\"image\":\"%s\"}]}}}}",
                pulls[_i].live_image);
    TEXT_FORMAT(request, "GET /apis/shoal.dev/v1/namespaces/default/imageblobs/manifest?of=%s",
                pulls[_i].chosen);
    struct fake_exchange script[NAMES_COUNT + 10] = {NO_NAMES,
                                                     ACCEPTED,
                                                     {.status = 200, .body = live},
                                                     {.status = 200, .body = "{}"},
                                                     NOT_PULLED};
    const struct fake_exchange rest[] = {IMAGE(""), {.status = 403}};
    const size_t count = NAMES_COUNT + 5 + pulls[_i].exchanges_count;
    memcpy(script + NAMES_COUNT + 5, pulls[_i].exchanges, sizeof(pulls[_i].exchanges));
    memcpy(script + count, rest, sizeof(rest));
    script[count].request = request;
    const char *file = fake_file("compose.yaml", "{name: shop, services: {db: {image: 'db:1'}}}");
    struct fake_run run = fake_run_list(
        script, count + 3, (const char *const[]){"up", "-f", file, "--pull", pulls[_i].pull, NULL});
    ck_assert_int_eq(run.code, 1);
    fake_run_fini(&run);
}
END_TEST

START_TEST(pull_lists_its_services_for_the_next_up)
{
    const struct fake_exchange script[] = {
        NO_NAMES,
        PULLED,
        {.request = "PATCH " CORE "configmaps/shop.pulled", .status = 404},
        {.request = "POST " CORE "configmaps",
         .contains = "\"data\":{\"db\":\"\"}",
         .status = 201}};
    const char *file =
        fake_file("compose.yaml", "{name: shop, services: {db: {image: 'db:1'}, "
                                  "own: {build: .}, local: {image: l, pull_policy: never}}}");
    struct fake_run run = FAKE_RUN(script, "compose", "-f", file, "-n", "default", "pull");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

/* The second service is pulled too, because it has no Dockerfile. */
START_TEST(up_pins_an_image_that_was_pulled)
{
    const struct fake_exchange script[] = {
        NO_NAMES,
        ACCEPTED,
        ACCEPTED,
        {.request = "GET " CORE "configmaps/shop.pulled",
         .status = 200,
         .body = "{\"data\":{\"db\":\"\"}}"},
        PULLED,
        NOTHING,
        {.request =
             "GET /apis/shoal.dev/v1/namespaces/default/imageblobs/manifest?of=db%3A1%40sha256%3A2",
         .status = 403},
        NOTHING,
        {.status = 403}};
    const char *file = fake_file(
        "compose.yaml", _i == 0 ? "{name: shop, services: {db: {image: 'db:1'}}}"
                                : "{name: shop, services: {db: {image: 'db:1', build: absent}}}");
    struct fake_run run = FAKE_RUN(script, "up", "-f", file);
    EXPECT_HAS(run.out, _i == 0 ? "Pulling db" : "Not building db");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_new_volume_suits_the_gpu_of_an_inactive_service)
{
    const struct fake_exchange script[] = {
        NO_NAMES,
        ACCEPTED,
        ACCEPTED,
        ACCEPTED,
        NOT_PULLED,
        IMAGE(""),
        NOTHING,
        {.request = "POST /apis/apps/v1/namespaces/default/deployments/get-placement/plan",
         .contains = "nvidia.com/gpu",
         .status = 200,
         .body = "{\"pods\":[{\"node\":\"m2\"}]}"},
        {.status = 403}};
    const char *file = fake_file(
        "compose.yaml", "name: shop\n"
                        "services:\n"
                        "  get: {image: i, volumes: ['models:/m']}\n"
                        "  cpu: {image: i, profiles: [a], volumes: ['models:/m'], mem_limit: 1g}\n"
                        "  gpu: {image: i, profiles: [b], volumes: ['models:/m'], gpus: all}\n"
                        "volumes: {models: {}}\n");
    struct fake_run run = FAKE_RUN(script, "up", "-f", file);
    ck_assert_int_eq(run.code, 1);
    fake_run_fini(&run);
}
END_TEST

START_TEST(run_creates_only_a_pod_that_gets_no_traffic)
{
    const struct fake_exchange script[] = {
        NO_NAMES,
        ACCEPTED,
        ACCEPTED,
        NOT_PULLED,
        IMAGE(""),
        NO_WORKLOADS,
        NOTHING,
        NOTHING,
        NOTHING,
        {.contains = "compose.shoal.dev/names", .status = 201, .body = "{}"}, /* The Service. */
        {.status = 201, .body = "{}"},                                        /* The user's name. */
        {.request = "POST " CORE "pods?dryRun=All", .status = 201, .body = "{}"},
        {.request = "POST " CORE "pods",
         .contains = "\"compose.shoal.dev/one-off\":\"true\"",
         .status = 201,
         .body = "{" METADATA "\"tool-run-x\"}}"},
    };
    const char *file =
        fake_file("compose.yaml", "{name: shop, services: {tool: {image: t, profiles: [p]}}}");
    struct fake_run run = FAKE_RUN(script, "run", "-d", "-f", file, "--service", "tool", "true");
    EXPECT_HAS(run.out, "tool-run-");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("run", "-f", project_file(), "--service", "other");
    ck_assert_int_eq(run.code, 125);
    EXPECT_HAS(run.err, "has no service other");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("run", "--no-deps", "tool");
    EXPECT_HAS(run.err, "--no-deps is only for a service");
    fake_run_fini(&run);
}
END_TEST

START_TEST(up_rejects_an_unknown_service)
{
    struct fake_run run = FAKE_RUN_ALONE("up", "-f", project_file(), "web");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "project shop has no service web");
    fake_run_fini(&run);
}
END_TEST

START_TEST(down_keeps_volumes_and_owned_objects)
{
    static const struct fake_exchange script[] = {
        NO_WORKLOADS,
        {.status = 200, .body = "{\"items\":[{" METADATA "\"files\"}}]}"},
        {.status = 200, .body = "{\"items\":[{" METADATA "\"tls\",\"ownerReferences\":[{}]}}]}"},
        {.status = 200, .body = "{\"items\":[{" METADATA "\"data\"}}]}"},
        NO_ONE_OFFS,
        {.request = "DELETE " CORE "configmaps/files",
         .contains = "\"preconditions\":{\"uid\":\"1\"}",
         .status = 200},
    };
    struct fake_run run = FAKE_RUN(script, "down", "-f", project_file());
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "volume data kept; `shoal down --volumes`");
    fake_run_fini(&run);
}
END_TEST

START_TEST(down_deletes_one_off_pods)
{
#define ONE_OFF METADATA "\"db-run\",\"labels\":{\"compose.shoal.dev/one-off\":\"true\"}}"
    static const struct fake_exchange script[] = {
        NO_WORKLOADS,
        NOTHING,
        NOTHING,
        NOTHING,
        {.status = 200, .body = "{\"items\":[{" METADATA "\"by-hand\"}},{" ONE_OFF "}]}"},
        {.request = "DELETE " CORE "pods/db-run", .status = 200},
        {.status = 200, .body = "{\"items\":[{" ONE_OFF "}]}"},
        NOTHING,
    };
    struct fake_run run = FAKE_RUN(script, "down", "-f", project_file());
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "pod/db-run deleted");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_repeated_down_keeps_policies_while_pods_terminate)
{
#define TERMINATING(project)                                                                       \
    "{\"items\":[{" METADATA "\"p\",\"deletionTimestamp\":\"T\",\"labels\":{"                      \
    "\"shoal.dev/compose-project\":\"" project "\"}}}]}"
    static const struct fake_exchange script[] = {
        NOTHING,
        NOTHING,
        NOTHING,
        NOTHING,
        NOTHING,
        NOTHING,
        {.status = 200, .body = "{\"items\":[{" METADATA "\"net\"}}]}"},
        NOTHING,
        NOTHING,
        NOTHING,
        NOTHING,
        NO_ONE_OFFS,
        {.request = "GET " CORE "pods", .status = 200, .body = TERMINATING("shop")},
        {.request = "GET " CORE "pods", .status = 200, .body = TERMINATING("blog")},
        {.request = "DELETE /apis/networking.k8s.io/v1/namespaces/default/networkpolicies/net",
         .status = 200},
    };
    struct fake_run run = FAKE_RUN(script, "down", "-f", project_file());
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

#define IMAGE_VOLUME(service)                                                                      \
    "{" METADATA "\"" service                                                                      \
    "-image-v\",\"annotations\":{\"compose.shoal.dev/image-volume\":\"" service ":/v\"}}}"

START_TEST(down_deletes_only_the_volumes_in_the_file)
{
    static const struct fake_exchange script[] = {
        NO_WORKLOADS,
        NOTHING,
        NOTHING,
        {.status = 200,
         .body = "{\"items\":[{" METADATA "\"data\"}},{" METADATA
                 "\"old\"}}," IMAGE_VOLUME("db") "," IMAGE_VOLUME("gone") "]}"},
        NO_ONE_OFFS,
        NO_USERS,
        {.request = "DELETE " CORE "persistentvolumeclaims/data", .status = 200},
        {.request = "DELETE " CORE "persistentvolumeclaims/db-image-v", .status = 200},
    };
    struct fake_run run = FAKE_RUN(script, "down", "-f", project_file(), "--volumes");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "volume old kept");
    fake_run_fini(&run);
}
END_TEST

START_TEST(down_keeps_a_volume_that_a_workload_without_pods_needs)
{
    static const struct fake_exchange script[] = {
        NO_WORKLOADS,
        NOTHING,
        NOTHING,
        {.status = 200, .body = "{\"items\":[{" METADATA "\"data\"}}]}"},
        NO_ONE_OFFS,
        NOTHING,
        NOTHING,
        NOTHING,
        NOTHING,
        {.status = 200,
         .body = "{\"items\":[{\"metadata\":{\"uid\":\"2\",\"name\":\"report\"},\"spec\":{"
                 "\"jobTemplate\":{\"spec\":{\"template\":{\"spec\":{\"volumes\":[{"
                 "\"persistentVolumeClaim\":{\"claimName\":\"data\"}}]}}}}}}]}"},
    };
    struct fake_run run = FAKE_RUN(script, "down", "-f", project_file(), "--volumes");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "volume data kept: cronjob report");
    fake_run_fini(&run);
}
END_TEST

START_TEST(up_refuses_a_volume_that_is_being_deleted)
{
    static const struct fake_exchange script[] = {
        NO_NAMES,
        {.status = 200,
         .body = "{" METADATA "\"data\",\"deletionTimestamp\":\"2026-01-01T00:00:00Z\","
                 "\"labels\":{\"shoal.dev/compose-project\":\"shop\"}}}"},
    };
    struct fake_run run = FAKE_RUN(script, "up", "-f", project_file());
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "volume data: it is being deleted");
    fake_run_fini(&run);
}
END_TEST

START_TEST(up_never_asks_for_less_than_a_volume_has)
{
    static const struct fake_exchange script[] = {
        NO_NAMES,
        {.status = 200,
         .body = "{" METADATA "\"data\",\"labels\":{\"shoal.dev/compose-project\":\"shop\"}},"
                 "\"spec\":{\"resources\":{\"requests\":{\"storage\":\"5Gi\"}}}}"},
        {.contains = "\"storage\":\"5Gi\"", .status = 403},
    };
    struct fake_run run = FAKE_RUN(script, "up", "-f", project_file());
    EXPECT_HAS(run.out, "keeps its size of 5Gi");
    fake_run_fini(&run);
}
END_TEST

/* The snapshots are not valid, so the error names the revision that was chosen. */
#define REVISION(number, result, snapshot)                                                         \
    "{\"metadata\":{\"labels\":{\"shoal.dev/compose-revision\":\"" #number "\"},\"annotations\":{" \
    "\"shoal.dev/compose-result\":\"" #result "\"}},\"data\":{\"snapshot\":\"" #snapshot "\"}}"

static const struct {
    const char *revisions, *error;
} histories[] = {
    {"", "has no revisions of project shop"},
    {REVISION(1, complete, a), "no earlier revision that succeeded"},
    {REVISION(1, failed, a) "," REVISION(2, complete, b), "no earlier revision that succeeded"},
    {REVISION(10, complete, b) "," REVISION(9, unverified, a), "revision 9 is damaged"},
    {REVISION(1, complete, a) "," REVISION(2, failed, b) "," REVISION(3, pending, c),
     "revision 1 is"},
    /* Going back to the same contents would change nothing, unless deploying them has failed. */
    {REVISION(1, complete, a) "," REVISION(2, complete, b) "," REVISION(4, complete, b),
     "revision 1 is"},
    {REVISION(1, complete, a) "," REVISION(2, complete, b) "," REVISION(4, failed, b),
     "revision 2 is"},
};

START_TEST(rollback_chooses_the_last_other_revision_that_succeeded)
{
    char body[1024];
    TEXT_FORMAT(body, "{\"items\":[%s]}", histories[_i].revisions);
    const struct fake_exchange script[] = {{.status = 200, .body = body}};
    struct fake_run run = FAKE_RUN(script, "rollback", "shop");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, histories[_i].error);
    fake_run_fini(&run);
}
END_TEST

/* The revision has one Service and no workloads. */
static const char tenant_revisions[] =
    "{\"items\":[{\"metadata\":{\"name\":\"r\",\"labels\":{\"shoal.dev/compose-revision\":\"1\"},"
    "\"annotations\":{\"shoal.dev/written-by-tenant\":\"true\","
    "\"shoal.dev/compose-result\":\"complete\"}},\"data\":{\"snapshot\":"
    "\"{\\\"Service/a\\\":{\\\"object\\\":{"
    "\\\"apiVersion\\\":\\\"v1\\\",\\\"kind\\\":\\\"Service\\\",\\\"metadata\\\":{"
    "\\\"labels\\\":{\\\"shoal.dev/compose-project\\\":\\\"shop\\\"},"
    "\\\"name\\\":\\\"a\\\"}}}}\"}}]}";
#define VERSION(name, user)                                                                        \
    "{" METADATA "\"" name "\",\"resourceVersion\":\"55\",\"annotations\":{"                       \
    "\"shoal.dev/compose-used-by\":\"" #user "\"}},\"immutable\":true}"
#define APPLY       "PATCH " CORE "services/a" APPLY_QUERY
#define APPLY_QUERY "?fieldManager=shoal&fieldValidation=Strict&force=true&coordinated=true"

/* The revision is a tenant's, so this also shows the rights of each write. */
START_TEST(collection_spares_what_a_concurrent_up_has_reserved)
{
    static const struct fake_exchange script[] = {
        {.status = 200, .body = tenant_revisions},
        NO_OBJECTS,
        {.status = 404},
        {.request = APPLY "&dryRun=All&asEditorOf=default", .status = 200, .body = "{}"},
        {.status = 201, .body = "{}"}, /* The user's name. */
        {.status = 200, .body = tenant_revisions},
        {.request = APPLY "&asEditorOf=default",
         .contains = "\"resourceVersion\":\"1\"",
         .status = 200,
         .body = "{}"},
        NOTHING, /* Pods. */
        NOTHING, /* Problems. */
        NOTHING, /* Events about mounts. */
        NOTHING, /* Events about kept files. */
        NOTHING, /* The collection begins. */
        {.status = 200, .body = "{\"items\":[" VERSION("early", 2) "," VERSION("late", 1) "]}"},
        {.status = 200, .body = tenant_revisions},
        NO_WORKLOADS,
        NOTHING,
        {.request = "DELETE " CORE "secrets/late?asEditorOf=default",
         .contains = "\"resourceVersion\":\"55\"",
         .status = 409,
         .body = "{\"reason\":\"Conflict\"}"},
    };
    struct fake_run run = FAKE_RUN(script, "rollback", "shop", "--to-revision", "1");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(strchr(run.err, '\n'), "\n"); /* It only names the cluster. */
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_url_has_the_port_of_a_local_cluster_unless_it_is_standard)
{
    buf_auto_t url = BUF_INIT;
    json_auto_t *nodes =
        json_pack("[{}, {s:{s:{s:s, s:s}}}, {}]", "metadata", "annotations",
                  "shoal.dev/local-http-port", "8080", "shoal.dev/local-https-port", "443");
    reach_append_ingress_port(NULL, false, &url);
    reach_append_ingress_port(nodes, true, &url);
    ck_assert_str_eq(buf_text(&url), "");
    reach_append_ingress_port(nodes, false, &url);
    ck_assert_str_eq(buf_text(&url), ":8080");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/project");
    TCase *tests = tcase_create("project");
    tcase_add_test(tests, up_chooses_again_if_another_project_has_taken_a_name);
    tcase_add_test(tests, up_never_passes_over_a_volume_of_no_project);
    tcase_add_test(tests, up_refuses_the_route_of_another_project);
    tcase_add_test(tests, down_leaves_a_project_with_the_same_label_alone);
    tcase_add_loop_test(tests, down_finds_the_namespace_of_its_directory, 0, ARRAY_LENGTH(homes));
    tcase_add_loop_test(tests, up_refuses_to_switch_the_storage_of_a_service, 0, 2);
    tcase_add_test(tests, up_keeps_a_directory_in_its_volume);
    tcase_add_test(tests, a_mount_takes_new_files_without_changing_its_neighbor);
    tcase_add_test(tests, down_keeps_the_volumes_of_a_namesake_that_is_down);
    tcase_add_loop_test(tests, down_leaves_the_project_of_another_directory_alone, 0,
                        ARRAY_LENGTH(origins));
    tcase_add_test(tests, up_asks_before_it_replaces_a_container_that_has_data);
    tcase_add_test(tests, up_asks_before_a_volume_chooses_the_node_of_a_host_directory);
    tcase_add_test(tests, down_deletes_one_off_pods);
    tcase_add_test(tests, up_needs_its_external_volumes);
    tcase_add_loop_test(tests, a_user_who_cannot_record_a_host_directory_names_its_node, 0, 2);
    tcase_add_loop_test(tests, up_keeps_a_service_with_its_host_directory, 0, ARRAY_LENGTH(hosts));
    tcase_add_loop_test(tests, up_pins_an_image_that_has_changed_and_keeps_the_pin, 0,
                        ARRAY_LENGTH(pulls));
    tcase_add_test(tests, pull_lists_its_services_for_the_next_up);
    tcase_add_loop_test(tests, up_pins_an_image_that_was_pulled, 0, 2);
    tcase_add_test(tests, a_new_volume_suits_the_gpu_of_an_inactive_service);
    tcase_add_test(tests, run_creates_only_a_pod_that_gets_no_traffic);
    tcase_add_test(tests, up_rejects_an_unknown_service);
    tcase_add_test(tests, a_service_that_leaves_a_network_leaves_the_policies_of_its_members);
    tcase_add_test(tests, a_service_that_joins_a_network_is_admitted_before_it_starts);
    tcase_add_test(tests, a_revision_admits_the_members_that_were_deployed_later);
    tcase_add_test(tests, a_first_policy_closes_no_port_that_is_still_published);
    tcase_add_test(tests, an_alias_changes_only_for_the_service_that_is_deployed);
    tcase_add_test(tests, down_keeps_volumes_and_owned_objects);
    tcase_add_test(tests, a_repeated_down_keeps_policies_while_pods_terminate);
    tcase_add_test(tests, down_deletes_only_the_volumes_in_the_file);
    tcase_add_test(tests, down_keeps_a_volume_that_a_workload_without_pods_needs);
    tcase_add_test(tests, up_refuses_a_volume_that_is_being_deleted);
    tcase_add_test(tests, up_never_asks_for_less_than_a_volume_has);
    tcase_add_loop_test(tests, rollback_chooses_the_last_other_revision_that_succeeded, 0,
                        ARRAY_LENGTH(histories));
    tcase_add_test(tests, collection_spares_what_a_concurrent_up_has_reserved);
    tcase_add_test(tests, a_url_has_the_port_of_a_local_cluster_unless_it_is_standard);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
