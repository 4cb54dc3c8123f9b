/* Tests how pods use ConfigMaps and Secrets: references, missing keys, files and variables. */
#include "model/pod/config_refs.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/load.h"
#include "model/pod/command_and_env.h"

static const char pod_yaml[] =
    "apiVersion: v1\n"
    "kind: Pod\n"
    "metadata: {name: p, labels: {a: b, c: d}}\n"
    "spec:\n"
    "  volumes:\n"
    "  - {name: all, configMap: {name: a, defaultMode: 0400}}\n"
    "  - {name: one, configMap: {name: a, items: [{key: bin, path: x/y, mode: 0640}]}}\n"
    "  - {name: key, secret: {secretName: s, defaultMode: 0400}}\n"
    "  - name: many\n"
    "    projected:\n"
    "      defaultMode: 0440\n"
    "      sources:\n"
    "      - {secret: {name: s, items: [{key: password, path: in/p}]}}\n"
    "      - {configMap: {name: none, optional: true}}\n"
    "      - downwardAPI:\n"
    "          items:\n"
    "          - {path: labels, fieldRef: {fieldPath: metadata.labels}}\n"
    "          - {path: cpu, mode: 0600, resourceFieldRef: {containerName: c, resource: "
    "limits.cpu}}\n"
    "  containers:\n"
    "  - name: c\n"
    "    image: r.example/x:1\n"
    "    command: [run, '$(LEVEL)', '$(P_level)']\n"
    "    envFrom: [{prefix: P_, configMapRef: {name: a}}, {configMapRef: {name: b, optional: "
    "true}}]\n"
    "    env:\n"
    "    - {name: LEVEL, valueFrom: {configMapKeyRef: {name: a, key: level}}}\n"
    "    - {name: NONE, valueFrom: {configMapKeyRef: {name: a, key: none, optional: true}}}\n"
    "    - {name: PASSWORD, valueFrom: {secretKeyRef: {name: s, key: password}}}\n"
    "    - {name: MEMORY, valueFrom: {resourceFieldRef: {resource: requests.memory, divisor: "
    "1Mi}}}\n"
    "    resources: {limits: {memory: 65M}}\n";

static struct model_pod pod;

static void setup(void)
{
    struct model_objects objects;
    struct model_issues issues;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(model_load(pod_yaml, strlen(pod_yaml), NULL, NULL, &objects, &issues), 0);
    const struct bytes canonical = {(const uint8_t *)objects.items[0].canonical,
                                    objects.items[0].size_bytes};
    ck_assert_int_eq(model_pod_decode(canonical, &pod, &error), 0);
    model_issues_fini(&issues);
    model_objects_fini(&objects);
}

static void teardown(void)
{
    model_pod_fini(&pod);
}

#define A "{\"data\":{\"level\":\"debug\",\"a=b\":\"x\"},\"binaryData\":{\"bin\":\"AAH/\"}}"
#define S "{\"data\":{\"password\":\"cGFzcw==\"}}"

/* Returns the ConfigMap "a" and the Secret "s". A NULL argument omits that object. */
static json_t *configs_of(const char *a, const char *s)
{
    static const char *const names[] = {"configmaps/a", "secrets/s"};
    const char *const texts[] = {a, s};
    json_t *configs = json_object();
    for (size_t i = 0; i < 2; i++) {
        json_error_t problem;
        if (texts[i] == NULL)
            continue;
        json_t *object = json_loads(texts[i], 0, &problem);
        ck_assert_msg(object != NULL, "%s", problem.text);
        model_config_put(configs, names[i], object);
        json_decref(object);
    }
    return configs;
}

START_TEST(references_and_missing_keys)
{
    static const struct {
        const char *a, *s, *missing; /* `missing` is NULL if nothing is missing. */
    } cases[] = {
        {A, S, NULL},
        {NULL, S, "configmap \"a\" not found"},
        {A, NULL, "secret \"s\" not found"},
        {"{\"data\":{\"level\":\"x\"}}", S, "configmap \"a\" has no key \"bin\""},
        {"{\"binaryData\":{\"bin\":\"\"}}", S, "configmap \"a\" has no key \"level\""},
        {A, "{}", "secret \"s\" has no key \"password\""},
        {A, "{\"data\":{\"password\":\"AAAA\"}}",
         "key \"password\" of secrets/s contains a NUL byte and cannot be an environment variable; "
         "mount it as a file"},
    };
    json_t *names = model_config_names(&pod);
    ck_assert_uint_eq(json_object_size(names), 4);
    json_decref(names);
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct error error = ERROR_INIT;
        json_t *configs = configs_of(cases[i].a, cases[i].s);
        int result = model_config_check(&pod, configs, &error);
        ck_assert_int_eq(result, cases[i].missing == NULL ? 0 : -1);
        if (cases[i].missing != NULL)
            ck_assert_str_eq(error.message, cases[i].missing);
        json_decref(configs);
    }
}
END_TEST

static int note(void *context, const struct model_file *file, struct error *error)
{
    struct buf *text = context;
    buf_printf(text, "%s %o %zu;", file->path, file->mode, file->data.size_bytes);
    return 0;
}

static void check_files(size_t volume, json_t *configs, const char *expected)
{
    struct error error = ERROR_INIT;
    struct buf text = BUF_INIT;
    const struct model_pod_facts facts = {.cpu_milli = 1500, .configs = configs};
    ck_assert_int_eq(
        model_config_each_file(&pod.volumes[volume], &pod, &facts, note, &text, &error), 0);
    ck_assert_str_eq(buf_text(&text), expected);
    buf_fini(&text);
}

START_TEST(files_of_volumes)
{
    json_t *configs = configs_of(A, S);
    check_files(0, configs, "level 400 5;a=b 400 1;bin 400 3;");
    check_files(1, configs, "x/y 640 3;");
    check_files(2, configs, "password 400 4;");
    check_files(3, configs, "in/p 440 4;labels 440 11;cpu 600 1;");
    ck_assert(!pod.volumes[0].secret && pod.volumes[2].secret && pod.volumes[3].secret);
    json_decref(configs);
}
END_TEST

static int note_owner(void *context, const struct model_file *file, struct error *error)
{
    buf_printf(context, "%o %u;", file->mode, file->user);
    return 0;
}

/* The user of an init container, that of a container, fsGroup, and the token beside another file.
 */
static const struct {
    int64_t init_user, user, group;
    const char *files;
} token_modes[] = {
    {MODEL_ID_NONE, MODEL_ID_NONE, MODEL_ID_NONE, "644 0;644 0;"},
    {1000, 1000, MODEL_ID_NONE, "600 1000;644 0;"},
    {0, 1000, MODEL_ID_NONE, "644 0;644 0;"},
    {MODEL_ID_NONE, 1000, MODEL_ID_NONE, "644 0;644 0;"},
    {0, 1000, 2000, "600 0;644 0;"},
    {1000, 1000, 2000, "600 1000;644 0;"},
};

START_TEST(a_token_has_the_mode_that_the_kubelet_gives_it)
{
    static const char name[] = MODEL_CONFIG_TOKENS "600/";
    const struct model_volume_item items[] = {
        {"token", 0644, {.key = "token", .object = name}},
        {"level", 0644, {.key = "level", .object = "configmaps/a"}}};
    const struct model_volume volume = {
        .kind = MODEL_VOLUME_FILES, .items = items, .items_count = 2};
    const int64_t users[] = {token_modes[_i].init_user, token_modes[_i].user};
    struct kube_security_context contexts[2];
    for (size_t i = 0; i < 2; i++)
        contexts[i] =
            (struct kube_security_context){.has_run_as_user = users[i] != MODEL_ID_NONE,
                                           .run_as_user = users[i] > 0 ? (uint64_t)users[i] : 0};
    struct kube_container init = {.security_context = &contexts[0]},
                          container = {.security_context = &contexts[1]};
    const struct kube_pod_security_context shared = {.has_fs_group =
                                                         token_modes[_i].group != MODEL_ID_NONE};
    const struct model_pod owner = {
        .all_containers = {(struct kube_container *[]){&init, &container}, 2},
        .fields.security_context = &shared};
    json_auto_t *configs = configs_of(A, NULL);
    buf_auto_t text = BUF_INIT;
    model_config_put_text(configs, name, "token", "x");
    const struct model_pod_facts facts = {.configs = configs};
    ck_assert_int_eq(
        model_config_each_file(&volume, &owner, &facts, note_owner, &text, &ERROR_INIT), 0);
    ck_assert_str_eq(buf_text(&text), token_modes[_i].files);
}
END_TEST

/* Many items can name the same key, so a small object could otherwise fill the disk. */
START_TEST(files_share_one_size_limit)
{
    enum { ITEMS = 9, KEY_BYTES = 512 << 10 };
    struct model_volume_item items[ITEMS];
    struct model_volume volume = {.kind = MODEL_VOLUME_FILES, .items = items, .items_count = ITEMS};
    struct error error = ERROR_INIT;
    struct buf text = BUF_INIT;
    char *data = malloc(KEY_BYTES + 1);
    memset(data, 'x', KEY_BYTES);
    data[KEY_BYTES] = '\0';
    json_t *object = json_pack("{s:{s:s}}", "data", "k", data), *configs = json_object();
    model_config_put(configs, "configmaps/a", object);
    const struct model_pod_facts facts = {.configs = configs};
    for (size_t i = 0; i < ITEMS; i++)
        items[i] = (struct model_volume_item){
            .path = "p", .mode = 0644, .value = {.key = "k", .object = "configmaps/a"}};
    ck_assert_int_eq(model_config_each_file(&volume, &pod, &facts, note, &text, &error), -1);
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    buf_fini(&text);
    json_decref(object);
    json_decref(configs);
    free(data);
}
END_TEST

static const char *value_of(const struct model_process *process, const char *name)
{
    for (size_t i = 0; i < process->env_count; i++)
        if (string_equal(process->env[i].key, name))
            return process->env[i].value;
    return NULL;
}

START_TEST(variables)
{
    struct arena arena;
    struct model_process process;
    struct model_process_fault fault;
    struct error error = ERROR_INIT;
    json_t *configs = configs_of(A, S);
    const struct model_process_image image = {.env = {.count = 0}};
    const struct model_pod_facts facts = {.pod_name = "p", .configs = configs};
    arena_init(&arena, MODEL_PROCESS_ARENA_BYTES);
    ck_assert_int_eq(model_process_build(&pod, pod.fields.containers.items[0], &image, &facts,
                                         &arena, &process, &fault, &error),
                     0);
    ck_assert_str_eq(value_of(&process, "LEVEL"), "debug");
    ck_assert_str_eq(value_of(&process, "P_level"), "debug");
    ck_assert_ptr_null(value_of(&process, "P_a=b")); /* Not a valid variable name. */
    ck_assert_ptr_null(value_of(&process, "NONE"));
    ck_assert_str_eq(value_of(&process, "PASSWORD"), "pass");
    ck_assert_str_eq(value_of(&process, "MEMORY"), "62"); /* Rounded up. */
    ck_assert_str_eq(process.argv[1], "debug");
    ck_assert_str_eq(process.argv[2], "debug");
    arena_fini(&arena);
    json_decref(configs);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/config");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, references_and_missing_keys);
    tcase_add_test(tcase, files_of_volumes);
    tcase_add_loop_test(tcase, a_token_has_the_mode_that_the_kubelet_gives_it, 0,
                        ARRAY_LENGTH(token_modes));
    tcase_add_test(tcase, files_share_one_size_limit);
    tcase_add_test(tcase, variables);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
