/* Tests pods that are small as objects but huge once the node expands them. They skip validation,
 * as objects from an older build do. Each must cause an error, never an assertion failure. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/agent/images/pulls.h"
#include "src/agent/podspec/config_files.h"
#include "src/agent/podspec/podspec.h"
#include "src/features/pipelines/agent/step_files.h"

static struct error error;

/* Returns a list that repeats `item` `count` times. */
static json_t *repeat(json_t *item, size_t count)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append(list, item);
    json_decref(item);
    return list;
}

/* Returns a pod with `count` copies of `container`. Takes ownership of the JSON arguments. */
static struct podspec *make_pod(json_t *container, size_t count, json_t *volumes, const char *files)
{
    json_object_update_new(
        container, json_pack("{s:s, s:s, s:[s]}", "name", "c", "image", "i", "command", "run"));
    json_t *pod = json_pack("{s:s, s:s, s:{s:s, s:s, s:{s:s*}}, s:{s:o, s:o*}}", "apiVersion", "v1",
                            "kind", "Pod", "metadata", "name", "p", "namespace", "n", "annotations",
                            "shoal.dev/files", files, "spec", "containers",
                            repeat(container, count), "volumes", volumes);
    char *text = json_dumps(pod, JSON_COMPACT | JSON_SORT_KEYS);
    struct podspec *podspec =
        podspec_new((struct bytes){(const uint8_t *)text, strlen(text)}, &error);
    free(text);
    json_decref(pod);
    return podspec;
}

/* Gives the pod the ConfigMap "m" with `count` keys. */
static void add_config(struct podspec *podspec, int count, const char *value)
{
    json_t *data = json_object(), *map = json_pack("{s:o}", "data", data);
    for (int i = 0; i < count; i++) {
        char key[16];
        TEXT_FORMAT(key, "K%d", i);
        json_object_set_new(data, key, json_string(value));
    }
    podspec->configs = json_object();
    model_config_put(podspec->configs, "configmaps/m", map);
    podspec->facts.configs = podspec->configs;
    json_decref(map);
}

/* Returns a string of `size_bytes` letters, valid until the next call. */
static const char *letters(size_t size_bytes)
{
    static char text[1 << 20];
    memset(text, 'x', size_bytes);
    text[size_bytes] = '\0';
    return text;
}

/* Translates the pod with images that have `env_count` variables, expects a limit, and frees it. */
static void check_too_large(struct podspec *podspec, int env_count, const char *words)
{
    static const uint8_t uid[16];
    const struct podspec_place place = {.uid = uid,
                                        .key = "n/p",
                                        .node_name = "node",
                                        .host_ip = "192.0.2.1",
                                        .pods_memory_bytes = 1 << 30};
    while (podspec->images_count < podspec->spec.fields.containers.count) {
        struct image *image = podspec->images[podspec->images_count++] = MEM_NEW(struct image);
        image->config = (struct image_config){
            .working_dir = mem_strdup(""), .user = mem_strdup(""), .stop_signal = mem_strdup("")};
        for (int i = 0; i < env_count; i++) {
            char variable[4096];
            TEXT_FORMAT(variable, "V%d%.4000s=", i, letters(4000));
            image_strings_add(&image->config.env, variable);
        }
    }
    ck_assert_int_eq(podspec_translate(podspec, &place, &error), -1);
    ck_assert_msg(error.code == ERROR_LIMIT && strstr(error.message, words) != NULL, "%s",
                  error.message);
    podspec_free(podspec);
}

START_TEST(env_from_one_config_map_many_times)
{
    json_t *from = json_pack("{s:{s:s}}", "configMapRef", "name", "m");
    struct podspec *podspec =
        make_pod(json_pack("{s:o}", "envFrom", repeat(from, 1000)), 1, NULL, NULL);
    add_config(podspec, 5000, "");
    check_too_large(podspec, 0, "envFrom");
}
END_TEST

START_TEST(an_image_with_megabytes_of_variables)
{
    check_too_large(make_pod(json_object(), POD_CONTAINERS_MAX, NULL, NULL), 1000, "too large");
}
END_TEST

START_TEST(a_long_sub_path_in_every_mount)
{
    json_t *mount =
        json_pack("{s:s, s:s, s:s}", "name", "v", "mountPath", "/m", "subPathExpr", "$(A)");
    json_t *container = json_pack("{s:[{s:s, s:s}], s:o}", "env", "name", "A", "value",
                                  letters(4090), "volumeMounts", repeat(mount, POD_MOUNTS_MAX));
    json_t *volumes = json_pack("[{s:s, s:{}}]", "name", "v", "emptyDir");
    check_too_large(make_pod(container, POD_CONTAINERS_MAX, volumes, NULL), 0, "too large");
}
END_TEST

START_TEST(too_many_volumes)
{
    json_t *volume = json_pack("{s:s, s:{}}", "name", "v", "emptyDir");
    ck_assert_ptr_null(make_pod(json_object(), 1, repeat(volume, POD_VOLUMES_MAX + 1), NULL));
    ck_assert_int_eq(error.code, ERROR_LIMIT);
}
END_TEST

START_TEST(one_config_map_mounted_many_times)
{
    static const struct {
        int keys_count;
        size_t value_bytes, volumes_count;
        int result;
    } rows[] = {{64, 0, 64, 0}, {65, 0, 64, -1}, {1, 1 << 19, 32, 0}, {1, 1 << 19, 33, -1}};
    json_t *volume = json_pack("{s:s, s:{s:s}}", "name", "v", "configMap", "name", "m");
    struct podspec *podspec =
        make_pod(json_object(), 1, repeat(volume, rows[_i].volumes_count), NULL);
    add_config(podspec, rows[_i].keys_count, letters(rows[_i].value_bytes));
    bool is_large = false;
    ck_assert_int_eq(config_files_check(&podspec->spec, &podspec->facts, &is_large, &error),
                     rows[_i].result);
    ck_assert(rows[_i].result < 0 || is_large);
    podspec_free(podspec);
}
END_TEST

START_TEST(a_token_is_not_an_object)
{
    struct model_key key;
    const struct model_pod pod = {.namespace_name = "n"};
    ck_assert(!model_config_object(&pod, "tokens/3600/vault", &key));
    ck_assert(model_config_object(&pod, "secrets/db", &key));
}
END_TEST

#define DIGEST "\"sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\""
static const char *const malformed[] = {
    "",
    "1",
    "[]",
    "{\"from\": []}",
    "{\"from\": {\"a\": 1}}",
    "{\"from\": {\"a\": \"x\"}}",
    "{\"from\": {\"../etc\": " DIGEST "}}",
    "{\"to\": 1}",
    "{\"to\": \"../etc\"}",
};

START_TEST(a_malformed_files_annotation)
{
    struct pulls_wait wait = {.reason = ""};
    struct podspec *podspec = make_pod(json_object(), 1, NULL, malformed[_i]);
    ck_assert(!step_files_are_available(NULL, NULL, &podspec->spec, &wait));
    ck_assert_str_eq(wait.reason, "CreateContainerConfigError");
    ck_assert_int_eq(step_files_add(NULL, NULL, podspec, &error), -1);
    podspec_free(podspec);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/limits");
    TCase *tcase = tcase_create("limits");
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, env_from_one_config_map_many_times);
    tcase_add_test(tcase, an_image_with_megabytes_of_variables);
    tcase_add_test(tcase, a_long_sub_path_in_every_mount);
    tcase_add_test(tcase, too_many_volumes);
    tcase_add_loop_test(tcase, one_config_map_mounted_many_times, 0, 4);
    tcase_add_test(tcase, a_token_is_not_an_object);
    tcase_add_loop_test(tcase, a_malformed_files_annotation, 0, ARRAY_LENGTH(malformed));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
