/* Tests that every manifest that passes validation also passes the runtime's check after the agent
 * has translated it, including after a restarted agent reads it back from disk. */
#include <check.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_writer.h"
#include "model/schema/schema.h"
#include "src/agent/podspec/podspec.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/pod/pod_store.h"
#include "tests/unit/agent/generate.h"

#define DOCUMENTS_COUNT 1400
#define REPAIRS_MAX     30

/* Returns an image as the image store would. It is freed with the podspec. */
static struct image *make_image(void)
{
    struct image *image = MEM_NEW(struct image);
    static const char *const env[] = {"PATH=/bin", "V1=of the image", "=odd", "odd"};
    for (size_t i = 0; i < 4; i++)
        image_strings_add(&image->config.env, env[i]);
    image_strings_add(&image->config.entrypoint, "/entry");
    image_strings_add(&image->config.command, "serve");
    image_strings_add(&image->lowerdirs, "/var/lib/shoal/layers/1/fs");
    image->config.working_dir = mem_strdup("");
    image->config.user = mem_strdup("");
    image->config.stop_signal = mem_strdup("");
    return image;
}

static void check_codec(const struct runtime_pod *pod, const char *canonical)
{
    struct error error = ERROR_INIT;
    struct buf encoded;
    struct arena arena;
    struct runtime_pod decoded;
    buf_init(&encoded, RUNTIME_POD_BYTES_MAX);
    arena_init(&arena, 0);
    runtime_pod_encode(pod, &encoded);
    ck_assert_msg(!encoded.overflowed, "larger than a pod may be: %.3000s", canonical);
    int result = pod_spec_decode(&encoded, &arena, &decoded, &error);
    ck_assert_msg(result == 0, "not read back: %s\n%.3000s", error.message, canonical);
    arena_fini(&arena);
    buf_fini(&encoded);
}

/* With `may_fail`, the agent or the runtime may reject the pod, but must do so with an error. */
static void check_runs(const struct model_object *object, bool may_fail)
{
    static const uint8_t uid[16] = {0x5a};
    static const uint8_t tag[] = {1, 2, 3};
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, "%s/%s", object->key.namespace_name, object->key.name);
    const struct podspec_place place = {.uid = uid,
                                        .key = key,
                                        .tag = {.data = tag, .size_bytes = sizeof(tag)},
                                        .node_name = "node-1",
                                        .host_ip = "2001:db8:1111:2222:3333:4444:5555:6666",
                                        .dns_ip = "10.200.255.254",
                                        .data_dir = "/var/lib/shoal",
                                        .run_dir = "/run/shoal",
                                        .pods_memory_bytes = (uint64_t)1 << 30};
    struct error error = ERROR_INIT;
    struct podspec *podspec = podspec_new((struct bytes){.data = (const uint8_t *)object->canonical,
                                                         .size_bytes = object->size_bytes},
                                          &error);
    ck_assert_msg(podspec != NULL, "%s\n%.3000s", error.message, object->canonical);
    size_t count = podspec->spec.all_containers.count;
    while (podspec->images_count < count)
        podspec->images[podspec->images_count++] = make_image();
    podspec->claims = json_object();
    podspec->servers = json_object();
    for (size_t i = 0; i < podspec->spec.volumes_count; i++)
        if (podspec->spec.volumes[i].kind == MODEL_VOLUME_CLAIM)
            json_object_set_new(podspec->claims, podspec->spec.volumes[i].claim,
                                json_string("/var/lib/shoal/volumes/v/data"));
        else if (podspec->spec.volumes[i].kind == MODEL_VOLUME_REMOTE)
            json_object_set_new(podspec->servers, podspec->spec.volumes[i].server,
                                json_string("192.0.2.1"));
        else if (podspec->spec.volumes[i].kind == MODEL_VOLUME_IMAGE ||
                 podspec->spec.volumes[i].kind == MODEL_VOLUME_SOURCE)
            podspec->volume_images[i] = make_image();
    int result = podspec_translate(podspec, &place, &error);
    if (result == 0)
        result = runtime_pod_validate(&podspec->pod, &error);
    ck_assert_msg(result == 0 || may_fail, "rejected: %s\n%.3000s", error.message,
                  object->canonical);
    if (result == 0)
        check_codec(&podspec->pod, object->canonical);
    podspec_free(podspec);
}

/* ---- field coverage of accepted documents */

static void note_fields(const struct model_schema_object *schema, const json_t *json, json_t *seen)
{
    for (size_t i = 0; i < schema->fields_count; i++) {
        const struct model_schema_field *field = &schema->fields[i];
        const json_t *value = json_object_get(json, field->name);
        char name[256];
        if (value == NULL)
            continue;
        TEXT_FORMAT(name, "%s.%s", schema->name, field->name);
        json_object_set_new(seen, name, json_true());
        if (field->object == NULL)
            continue;
        if (field->shape == MODEL_SHAPE_SINGLE)
            note_fields(field->object, value, seen);
        for (size_t j = 0; j < json_array_size(value); j++)
            note_fields(field->object, json_array_get(value, j), seen);
    }
}

/* Returns true if no field of the object is supported. Such an object is empty and gets omitted. */
static bool stays_empty(const struct model_schema_object *schema)
{
    for (size_t i = 0; schema != NULL && i < schema->fields_count; i++)
        if (schema->fields[i].support == MODEL_SUPPORTED)
            return false;
    return schema != NULL;
}

static void check_all_seen(const struct model_schema_object *schema, const json_t *seen)
{
    for (size_t i = 0; i < schema->fields_count; i++) {
        const struct model_schema_field *field = &schema->fields[i];
        char name[256];
        TEXT_FORMAT(name, "%s.%s", schema->name, field->name);
        if (field->support != MODEL_SUPPORTED || stays_empty(field->object))
            continue;
        if (string_has_prefix(field->name, "dataSource"))
            continue; /* Applies only to standalone claims, not to ephemeral volumes. */
        ck_assert_msg(json_object_get(seen, name) != NULL, "no accepted document had %s", name);
        if (field->object != NULL)
            check_all_seen(field->object, seen);
    }
}

/* The API only warns about values that cannot work. In a manifest, they are errors. Returns
 * true if there are none. */
static bool load_as_manifest(const json_t *document, struct model_issues *ret_issues)
{
    struct buf text = BUF_INIT;
    struct model_objects objects;
    model_json_write(document, &text);
    int result = model_load(text.data, text.size_bytes, NULL, NULL, &objects, ret_issues);
    model_objects_fini(&objects);
    buf_fini(&text);
    return result == 0;
}

/* Returns true if the document is accepted, after checking that the runtime accepts it too. */
static bool try_document(json_t *document, json_t *seen)
{
    for (int repairs = 0; repairs < REPAIRS_MAX; repairs++) {
        struct model_object object;
        struct model_issues issues;
        bool accepted = model_load_json(document, NULL, &object, &issues) == 0;
        if (accepted && issues.dubious_count > 0) {
            check_runs(&object, true);
            model_issues_fini(&issues);
            accepted = load_as_manifest(document, &issues);
            if (!accepted)
                model_object_fini(&object);
        }
        if (accepted) {
            check_runs(&object, false);
            json_t *canonical = json_loadb(object.canonical, object.size_bytes, 0, NULL);
            note_fields(model_kind_info(object.key.kind)->schema, canonical, seen);
            json_decref(canonical);
            model_object_fini(&object);
        } else {
            generate_repair(document, &issues);
        }
        model_issues_fini(&issues);
        if (accepted)
            return true;
    }
    return false;
}

START_TEST(valid_manifests_pass_the_runtime_check)
{
    static const enum model_kind kinds[] = {MODEL_KIND_POD, MODEL_KIND_DEPLOYMENT};
    json_t *seen = json_object();
    int accepted_count = 0;
    for (uint64_t seed = 0; seed < DOCUMENTS_COUNT; seed++) {
        struct prng prng;
        prng_seed(&prng, seed);
        json_t *document = generate_document(&prng, kinds[seed % 2]);
        accepted_count += try_document(document, seen);
        json_decref(document);
    }
    /* The test would prove nothing if most documents were rejected. */
    ck_assert_int_gt(accepted_count, DOCUMENTS_COUNT * 3 / 4);
    check_all_seen(model_kind_pod.schema, seen);
    check_all_seen(model_kind_deployment.schema, seen);
    json_decref(seen);
}
END_TEST

static json_t *many(size_t count, const char *text)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(list, json_string(text));
    return list;
}

/* Uses the longest lists that the schema allows. The object size limit permits only one of env,
 * command and args at a time. */
START_TEST(maximum_length_lists_pass_the_runtime_check)
{
    json_t *env = json_array(), *mounts = json_array(), *volumes = json_array();
    for (int i = 0; i < (_i == 0 ? 3000 : 1); i++)
        json_array_append_new(env, json_pack("{s:o}", "name", json_sprintf("V%d", i)));
    for (int i = 0; i < (_i == 0 ? POD_VOLUMES_MAX : 1); i++) {
        json_array_append_new(volumes, json_pack("{s:o}", "name", json_sprintf("v%d", i)));
        json_array_append_new(mounts, json_pack("{s:o,s:o}", "name", json_sprintf("v%d", i),
                                                "mountPath", json_sprintf("/m/%d", i)));
    }
    json_t *document =
        json_pack("{s:s,s:s,s:{s:s},s:{s:o,s:[{s:s,s:s,s:o,s:o,s:o,s:o}]}}", "apiVersion", "v1",
                  "kind", "Pod", "metadata", "name", "large", "spec", "volumes", volumes,
                  "containers", "name", "c", "image", "a", "env", env, "volumeMounts", mounts,
                  "command", many(_i == 1 ? POD_ARGUMENTS_MAX : 1, "a"), "args",
                  many(_i == 2 ? POD_ARGUMENTS_MAX : 1, ""));
    struct model_object object;
    struct model_issues issues;
    int loaded = model_load_json(document, NULL, &object, &issues);
    ck_assert_msg(loaded == 0, "%s: %s", issues.items[0].path, issues.items[0].message);
    check_runs(&object, false);
    model_object_fini(&object);
    model_issues_fini(&issues);
    json_decref(document);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/accepted");
    TCase *tcase = tcase_create("accepted");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, valid_manifests_pass_the_runtime_check);
    tcase_add_loop_test(tcase, maximum_length_lists_pass_the_runtime_check, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
