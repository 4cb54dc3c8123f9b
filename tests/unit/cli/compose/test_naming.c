/* Tests which names the objects of several projects get in one namespace. An array of manifests
 * stands for the namespace. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "compose/groups.h"
#include "compose/naming.h"
#include "src/cli/compose/tree.h"

#define CLAIM "PersistentVolumeClaim"
#define WITH(volume)                                                                               \
    "{services: {db: {image: i, volumes: ['data:/d']}}, volumes: {data: " volume "}}"
#define DATABASE WITH("{}")
#define LONG     "a123456789b123456789c123456789d123456789e123456789f123456789"

static json_t *objects;
static int deployments_count;

static void create_namespace(void)
{
    objects = json_array();
}

static void delete_namespace(void)
{
    json_decref(objects);
}

static const char *no_variable(const char *name)
{
    return NULL;
}

static const char *label(const json_t *object, const char *key)
{
    return json_text(json_object_get(field_at(object, "metadata.labels"), key));
}

static json_t *find(const char *kind, const char *name)
{
    JSON_ARRAY_FOREACH (object, objects)
        if (text_is(object, "kind", kind) && text_is(object, "metadata.name", name))
            return object;
    return NULL;
}

static void store(json_t *manifest)
{
    json_t *live = find(field_text(manifest, "kind"), field_text(manifest, "metadata.name"));
    if (live == NULL) {
        put(field_at(manifest, "metadata"), "creationTimestamp",
            json_sprintf("%04d", deployments_count));
        json_array_append(objects, manifest);
        return;
    }
    ck_assert_str_eq(label(live, COMPOSE_LABEL_PROJECT), label(manifest, COMPOSE_LABEL_PROJECT));
    ck_assert_str_eq(compose_base_name(live), compose_base_name(manifest));
    json_object_update_recursive(live, manifest);
}

/* Deploys a project, and returns the workload of its first service. */
static const json_t *up(const char *name, const char *text)
{
    MEM_AUTO char *copy = mem_strdup(text);
    FILE *in = fmemopen(copy, strlen(copy), "r");
    struct compose_project *project = compose_project_load(
        &(struct compose_options){.files = {.items = (const char *[]){"-"}, .count = 1},
                                  .project_name = name,
                                  .project_directory = "/nonexistent",
                                  .environment = no_variable,
                                  .in = in,
                                  .err = stderr});
    json_auto_t *listed = json_deep_copy(objects);
    (void)fclose(in);
    ck_assert_ptr_nonnull(project);
    ck_assert_int_eq(compose_project_convert(project), 0);
    ck_assert_int_eq(compose_project_name_objects(project, listed), 0);
    deployments_count++;
    if (project->services[0].build != NULL) {
        json_auto_t *built =
            json_sprintf("localhost/%s@sha256:1", text_at(project->services[0].build->tags, 0));
        compose_service_set_image(&project->services[0], json_text(built));
    }
    JSON_ARRAY_FOREACH (manifest, project->objects)
        if (!text_is(manifest, "kind", "Secret") && !text_is(manifest, "kind", "ConfigMap"))
            store(manifest);
    const json_t *first = project->services[0].workload;
    const json_t *workload = find(field_text(first, "kind"), field_text(first, "metadata.name"));
    compose_project_free(project);
    return workload;
}

static void down(const char *project, bool deletes_volumes)
{
    for (size_t i = json_array_size(objects); i-- > 0;) {
        const json_t *object = json_array_get(objects, i);
        if (string_equal(label(object, COMPOSE_LABEL_PROJECT), project) &&
            (deletes_volumes || !text_is(object, "kind", CLAIM)))
            json_array_remove(objects, i);
    }
}

static void create_by_hand(const char *kind, const char *name)
{
    push(objects, json_pack("{s:s, s:{s:s}}", "kind", kind, "metadata", "name", name));
}

static const char *claim_of(const json_t *workload)
{
    return field_text(json_array_get(field_at(compose_pod_spec(workload), "volumes"), 0),
                      "persistentVolumeClaim.claimName");
}

#define EXPECT_NAMES(deployed, workload_name, claim_name)                                          \
    do {                                                                                           \
        const json_t *workload = (deployed);                                                       \
        ck_assert_str_eq(field_text(workload, "metadata.name"), workload_name);                    \
        ck_assert_str_eq(claim_of(workload), claim_name);                                          \
    } while (0)

START_TEST(only_an_object_that_collides_gets_the_name_of_its_project)
{
    EXPECT_NAMES(up("one", DATABASE), "db", "data");
    EXPECT_NAMES(up("two", DATABASE), "two-db", "two-data");
    EXPECT_NAMES(up("three", "{services: {db: {image: i, volumes: ['v:/d']}}, volumes: {v: }}"),
                 "three-db", "v");
    ck_assert_str_eq(label(find("Deployment", "db"), COMPOSE_LABEL_BASE_NAME), "");
    const json_t *pod = compose_pod_spec(find("Deployment", "two-db"));
    ck_assert_str_eq(field_text(pod, "hostname"), "db");
    ck_assert_str_eq(field_text(json_array_get(field_at(pod, "containers"), 0), "name"), "db");
}
END_TEST

START_TEST(an_object_keeps_its_name)
{
    up("one", DATABASE);
    up("two", DATABASE);
    EXPECT_NAMES(up("one", DATABASE), "db", "data");
    down("one", true);
    EXPECT_NAMES(up("two", DATABASE), "two-db", "two-data");
    down("two", false);
    ck_assert_str_eq(claim_of(up("two", DATABASE)), "two-data");
}
END_TEST

START_TEST(a_volume_that_down_has_left_stays_with_its_project)
{
    up("one", DATABASE);
    down("one", false);
    EXPECT_NAMES(up("two", DATABASE), "db", "two-data");
    EXPECT_NAMES(up("one", DATABASE), "one-db", "data");
}
END_TEST

START_TEST(objects_of_no_project_are_left_alone)
{
    create_by_hand("Job", "db");
    create_by_hand(CLAIM, "data");
    create_by_hand(CLAIM, "one-data");
    EXPECT_NAMES(up("one", DATABASE), "one-db", "one-data-2");
}
END_TEST

START_TEST(the_older_of_two_volumes_has_the_data)
{
    create_by_hand(CLAIM, "data");
    up("one", DATABASE);
    json_t *added = find(CLAIM, "data");
    put(field_at(added, "metadata"), "labels", json_pack("{s:s}", COMPOSE_LABEL_PROJECT, "one"));
    put(field_at(added, "metadata"), "creationTimestamp", json_string("9999"));
    ck_assert_str_eq(claim_of(up("one", DATABASE)), "one-data");
}
END_TEST

START_TEST(a_workload_reserves_the_name_of_its_deleted_volume)
{
    up("one", DATABASE);
    json_array_remove(objects, 0);
    ck_assert_ptr_null(find(CLAIM, "data"));
    ck_assert_str_eq(claim_of(up("two", DATABASE)), "two-data");
}
END_TEST

START_TEST(a_service_reserves_the_name_of_its_future_workload)
{
    up("one", "{services: {db: {image: i}}}");
    json_array_remove(objects, json_array_size(objects) - 1);
    ck_assert_ptr_null(find("Deployment", "db"));
    EXPECT_NAMES(up("two", DATABASE), "two-db", "data");
}
END_TEST

static const char *const alike_projects[] = {"a",      "a-b",    "a_b",     "a--b",    "b",
                                             LONG "1", LONG "2", LONG "-a", LONG "_a", LONG LONG};
static const char *const alike_volumes[] = {"c",   "b-c",    "a-b-c", "a_b_c",
                                            "c-2", LONG "x", LONG "y"};
/* A named volume, an anonymous one and a bind mount. Each "%s" is one of those names. */
static const char *const storages[] = {
    "{services: {db: {image: i, volumes: ['%s:/d']}}, volumes: {%s: }}",
    "{services: {%s: {image: i, volumes: [/d], labels: {unused: %s}}}}",
    "{services: {db: {image: i, volumes: ['./%s:/d'], labels: {unused: %s}}}}",
};

static json_t *storage_text(size_t storage, const char *name)
{
    json_auto_t *parts = split_text(storages[storage], "%");
    return json_sprintf("%s%s%s%s%s", text_at(parts, 0), name, text_at(parts, 1) + 1, name,
                        text_at(parts, 2) + 1);
}

/* store() checks that no object changes its owner. */
START_TEST(names_that_look_alike_never_share_a_volume)
{
    json_auto_t *claims = json_object();
    for (size_t round = 0; round < 2; round++) {
        for (size_t i = 0; i < ARRAY_LENGTH(alike_projects) * ARRAY_LENGTH(alike_volumes); i++) {
            const char *project = alike_projects[i % ARRAY_LENGTH(alike_projects)];
            json_auto_t *text =
                storage_text((size_t)_i, alike_volumes[i / ARRAY_LENGTH(alike_projects)]);
            json_auto_t *key = json_sprintf("%zu", i);
            const json_t *workload = up(project, json_text(text));
            const char *claim = claim_of(workload);
            ck_assert_str_eq(label(find(CLAIM, claim), COMPOSE_LABEL_PROJECT),
                             label(workload, COMPOSE_LABEL_PROJECT));
            ck_assert_str_eq(json_text(put_default(claims, json_text(key), json_string(claim))),
                             claim);
        }
    }
}
END_TEST

static const struct {
    const char *first, *second, *claim;
} sharings[] = {
    {WITH("{name: shared}"), WITH("{name: shared}"), "shared"},
    {WITH("{name: my_data}"), WITH("{name: my_data}"), "my-data"},
    {WITH("{name: my_data}"), WITH("{name: my-data}"), "two-my-data"},
    {WITH("{name: data}"), DATABASE, "two-data"},
    {DATABASE, WITH("{name: data}"), "two-data"},
    {DATABASE, WITH("{external: true}"), "data"},
};

START_TEST(projects_share_a_volume_only_by_its_explicit_name)
{
    up("one", sharings[_i].first);
    for (int round = 0; round < 2; round++)
        ck_assert_str_eq(claim_of(up("two", sharings[_i].second)), sharings[_i].claim);
}
END_TEST

START_TEST(an_explicit_name_finds_its_volume_under_any_name)
{
    up("one", DATABASE);
    up("two", WITH("{name: data}"));
    ck_assert_str_eq(claim_of(up("three", WITH("{name: data}"))), "two-data");
    ck_assert_str_eq(claim_of(up("four", WITH("{external: true}"))), "two-data");
    create_by_hand(CLAIM, "mine");
    ck_assert_str_eq(claim_of(up("five", WITH("{name: mine}"))), "mine");
}
END_TEST

static const char everything[] =
    "services:\n"
    "  web: {image: i, ports: ['81:80'], networks: [front, back], container_name: site,\n"
    "        deploy: {placement: {max_replicas_per_node: 1}},\n"
    "        x-shoal: {ingress: {host: shop.example}, autoscale: {max: 2}}}\n"
    "  db: {image: i, networks: [back], volumes: ['data:/d', 'logs:/l', /cache],\n"
    "       gpus: [{device_ids: ['0']}]}\n"
    "  nightly: {image: i, gpus: [{device_ids: ['0']}], x-shoal: {schedule: '0 0 * * *'}}\n"
    "networks: {front: , back: }\n"
    "volumes: {data: , logs: }\n";

/* Only these keys may have a name of the first project in the objects of the second. */
static void expect_no_reference(json_t *value, const json_t *names)
{
    ck_assert_msg(!has_key(names, json_text(value)), "a reference to %s", json_text(value));
    JSON_OBJECT_FOREACH (key, item, value) {
        const bool is_in_pod = has_key(value, "image") || has_key(value, "mountPath") ||
                               has_key(value, "persistentVolumeClaim");
        if (!STRING_IS_ONE_OF(key, COMPOSE_LABEL_BASE_NAME, "hostname", "annotations") &&
            !(is_in_pod && string_equal(key, "name")))
            expect_no_reference(item, names);
    }
    JSON_ARRAY_FOREACH (item, value)
        expect_no_reference(item, names);
}

static const char *pod_annotation(const char *kind, const char *name, const char *key)
{
    return json_text(json_object_get(
        field_at(compose_pod_template(find(kind, name)), "metadata.annotations"), key));
}

START_TEST(a_copy_refers_only_to_its_own_objects)
{
    json_auto_t *names = json_object();
    up("one", everything);
    const size_t count = json_array_size(objects);
    JSON_ARRAY_FOREACH (object, objects)
        put(names, field_text(object, "metadata.name"), json_true());
    up(LONG, everything);
    up("two", everything);
    up("one", everything);
    ck_assert_uint_eq(json_array_size(objects), 3 * count);
    for (size_t i = count; i < 3 * count; i++)
        expect_no_reference(json_array_get(objects, i), names);
    ck_assert_str_eq(
        json_text(json_object_get(field_at(find(CLAIM, "two-logs"), "metadata.annotations"),
                                  "shoal.dev/volume-group")),
        "two-data,two-logs,two-db-cache");
    ck_assert_str_eq(pod_annotation("Deployment", "db", "shoal.dev/gpu-group"), "0");
    down("one", true);
    up("two", everything);
    ck_assert_str_eq(pod_annotation("CronJob", "two-nightly", "shoal.dev/gpu-group"), "two/0");
}
END_TEST

static const char *image_of(const json_t *workload)
{
    return field_text(json_array_get(field_at(compose_pod_spec(workload), "containers"), 0),
                      "image");
}

START_TEST(a_build_does_not_replace_the_image_of_another_project)
{
    static const char other[] = "{services: {b-c: {build: .}}}";
    ck_assert_str_eq(image_of(up("a-b", "{services: {c: {build: .}}}")),
                     "localhost/a-b-c:latest@sha256:1");
    json_auto_t *image = json_string(image_of(up("a", other)));
    ck_assert_str_ne(json_text(image), "localhost/a-b-c:latest@sha256:1");
    down("a-b", true);
    ck_assert_str_eq(image_of(up("a", other)), json_text(image));
    up("user", "{services: {web: {image: 'shop-web:latest'}}}");
    ck_assert_str_eq(image_of(up("shop", "{services: {web: {build: .}}}")),
                     "localhost/shop-web:latest@sha256:1");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/compose/naming");
    TCase *tests = tcase_create("naming");
    tcase_set_timeout(tests, 60);
    tcase_add_checked_fixture(tests, create_namespace, delete_namespace);
    tcase_add_test(tests, only_an_object_that_collides_gets_the_name_of_its_project);
    tcase_add_test(tests, an_object_keeps_its_name);
    tcase_add_test(tests, a_volume_that_down_has_left_stays_with_its_project);
    tcase_add_test(tests, objects_of_no_project_are_left_alone);
    tcase_add_test(tests, the_older_of_two_volumes_has_the_data);
    tcase_add_test(tests, a_workload_reserves_the_name_of_its_deleted_volume);
    tcase_add_test(tests, a_service_reserves_the_name_of_its_future_workload);
    tcase_add_loop_test(tests, names_that_look_alike_never_share_a_volume, 0,
                        ARRAY_LENGTH(storages));
    tcase_add_loop_test(tests, projects_share_a_volume_only_by_its_explicit_name, 0,
                        ARRAY_LENGTH(sharings));
    tcase_add_test(tests, an_explicit_name_finds_its_volume_under_any_name);
    tcase_add_test(tests, a_copy_refers_only_to_its_own_objects);
    tcase_add_test(tests, a_build_does_not_replace_the_image_of_another_project);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
