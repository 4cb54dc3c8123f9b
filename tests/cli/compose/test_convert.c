/* Tests the conversion of Compose files. `shop.yaml` covers the most common features; set
 * SHOAL_UPDATE_GOLDEN=1 to regenerate its expected output. Every generated manifest must be
 * valid for `shoal apply`. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "compose/composefile.h"
#include "model/encoding/json_field.h"
#include "model/encoding/yaml_writer.h"
#include "model/load.h"

#define SERVICE(fields) "services:\n  web:\n    image: i\n" fields

/* ---- fake files and environment variables */

static struct buf said;

static const char *variable(void *context, const char *name)
{
    (void)context;
    return strcmp(name, "SET") == 0 ? "value" : strcmp(name, "EMPTY") == 0 ? "" : NULL;
}

static void resolve(void *context, const char *path, struct buf *ret_path)
{
    (void)context;
    buf_printf(ret_path, "/project/%s", path);
}

static int read_files(void *context, const char *path, bool *ret_directory, json_t **ret_files,
                      struct error *error)
{
    static const struct {
        const char *path, *name, *content;
    } files[] = {
        {"./nginx.conf", "nginx.conf", "events {}\n"},
        {"./start.sh", "start.sh", "#!/bin/sh\n"},
        {"./conf.d", "a.conf", "server {}\n"},
        {"./variables", "variables", "# of the shop\nPORT=8000\nexport NAME='two words'\n"},
        {"./password", "password", "secret"},
        {"./acme.json", "acme.json", ""},
        {"./app.db", "app.db", "rows"}};
    (void)context;
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct buf encoded = BUF_INIT;
        if (strcmp(files[i].path, path) != 0)
            continue;
        base64_encode((struct bytes){(const uint8_t *)files[i].content, strlen(files[i].content)},
                      &encoded);
        *ret_files = json_pack("{s:s}", files[i].name, buf_text(&encoded));
        *ret_directory = strcmp(path, "./conf.d") == 0;
        buf_fini(&encoded);
        return 0;
    }
    return error_set(error, ERROR_NOT_FOUND, "there is no %s", path);
}

static void say(void *context, bool note, struct model_position position, const char *path,
                const char *message)
{
    (void)context;
    buf_printf(&said, "%u:%u %s%s: %s\n", position.line, position.column, note ? "note: " : "",
               path, message);
}

/* Returns NULL if the file is rejected. */
static json_t *convert(const char *text)
{
    static const char *const profiles[] = {"debug"};
    const struct composefile_options options = {
        .project = "shop", .profiles = profiles, .profiles_count = 1};
    const struct composefile_io world = {
        .variable = variable, .resolve = resolve, .read = read_files, .report = say};
    json_t *objects = NULL;
    buf_clear(&said);
    int result = composefile_convert(text, strlen(text), &options, &world, &objects);
    ck_assert(result == 0 ? objects != NULL : objects == NULL);
    return objects;
}

static void assert_applies(json_t *objects)
{
    for (size_t i = 0; i < json_array_size(objects); i++) {
        struct model_object object = {.canonical = NULL};
        struct model_issues issues;
        json_t *json = json_deep_copy(json_array_get(objects, i));
        int result = model_load_json(json, NULL, &object, &issues);
        ck_assert_msg(result == 0, "%s %s: %s: %s", field_text(json, "kind"),
                      field_text(json, "metadata.name"),
                      issues.count > 0 ? issues.items[0].path : "",
                      issues.count > 0 ? issues.items[0].message : "");
        model_object_fini(&object);
        model_issues_fini(&issues);
        json_decref(json);
    }
}

/* ---- the golden file */

static void read_golden(const char *name, struct buf *text)
{
    char piece[4096];
    size_t size_bytes = 0;
    char path[512];
    (void)snprintf(path, sizeof(path), "%s/%s", SOURCE_DIR, name);
    FILE *file = fopen(path, "re");
    ck_assert_msg(file != NULL, "%s", path);
    while ((size_bytes = fread(piece, 1, sizeof(piece), file)) > 0)
        buf_append(text, piece, size_bytes);
    (void)fclose(file);
}

START_TEST(shop)
{
    struct buf source = BUF_INIT, wanted = BUF_INIT, made = BUF_INIT;
    struct error error = ERROR_INIT;
    read_golden("shop.yaml", &source);
    json_t *objects = convert(buf_text(&source));
    ck_assert_msg(objects != NULL, "%s", buf_text(&said));
    assert_applies(objects);
    for (size_t i = 0; i < json_array_size(objects); i++)
        ck_assert_int_eq(model_yaml_write(json_array_get(objects, i), &made, &error), 0);
    buf_printf(&made, "---\n# %s", "What it says:\n");
    buf_append_text(&made, buf_text(&said));
    if (getenv("SHOAL_UPDATE_GOLDEN") != NULL) {
        FILE *file = fopen(SOURCE_DIR "/shop.expected", "we");
        ck_assert_ptr_nonnull(file);
        (void)fwrite(made.data, 1, made.size_bytes, file);
        (void)fclose(file);
    }
    read_golden("shop.expected", &wanted);
    ck_assert_str_eq(buf_text(&made), buf_text(&wanted));
    json_decref(objects);
    buf_fini(&source);
    buf_fini(&wanted);
    buf_fini(&made);
}
END_TEST

/* ---- single fields */

static const struct {
    const char *text;
    const char *said; /* Expected substring of the diagnostics; "" for none. */
    bool rejected;
} cases[] = {
    {"services: [a]", "a `services:` map", true},
    {"image: nginx", "unknown field", true},
    {"a: [", "invalid YAML", true},
    {"services: {web: {}}", "must have `image` or `build`", true},
    {SERVICE("    imagee: x\n"), "4:5 services.web.imagee: unknown field; did you mean image?",
     true},
    {SERVICE("    x-mine: 1\n    container_name: c\n"), "", false},
    {SERVICE("    ports: '80:80'\n"), "web.ports: must be a list", true},
    {SERVICE("    volumes: ['./conf.d:/c:z,ro']\n"), "", false},
    {SERVICE("    ports: ['a:b']\n"), "the form PUBLISHED:CONTAINER", true},
    {SERVICE("    ports: ['3000-3010:3000-3005']\n"), "the form PUBLISHED:CONTAINER", true},
    {SERVICE("    ports: [{target: 80, published: 80, hostip: 10.0.0.1}]\n"), "use host_ip", true},
    {SERVICE("    volumes: ['data:/data']\n"), "'data' is not declared in the top-level", true},
    {SERVICE("    volumes: [/var/run/docker.sock:/s]\n"), "nodes do not run Docker", false},
    {SERVICE("    volumes: ['./large:/large']\n"), "./large must exist on every node", false},
    {SERVICE("    volumes: ['./password:/etc/password']\n"), "is read-only. Add :ro", false},
    {SERVICE("    volumes: ['./password:/etc/password:ro']\n"), "", false},
    {SERVICE("    volumes: [a_b:/a, a-b:/b]\nvolumes: {a_b: , a-b: }\n"),
     "would both become the claim a-b", true},
    {SERVICE("    volumes: [d:/d]\nvolumes: {d: {driver_opts: {type: cifs, device: //s/d}}}\n"),
     "are not supported", true},
    {SERVICE("    volumes: [/cache]\n    scale: 2\n"), "each replica has its own /cache", false},
    {SERVICE("    volumes_from: ['container:old']\n"), "list them in both services", true},
    {SERVICE("    extends: {file: base.yaml, service: db}\n"), "inherited volumes would be lost",
     true},
    {SERVICE("    extends: db\n  db: {image: i, volumes: [/data]}\n"),
     "inherited volumes would be lost", true},
    {SERVICE("    extends: db\n  db: {image: i}\n"), "ignored: run `docker compose config`", false},
    {SERVICE("    mem_limit: many\n"), "invalid size 'many'", true},
    {SERVICE("    stop_grace_period: 1x\n"), "invalid duration '1x'", true},
    {SERVICE("    user: postgres\n"), "pods need numeric IDs", false},
    {SERVICE("    environment: [A=$SET, 'B=${EMPTY:-b}', 'C=${NONE-c}', 'D=$$E']\n"), "", false},
    {SERVICE("    environment: [A=$NONE]\n"), "NONE is not set", false},
    {SERVICE("    environment: ['A=${NONE:?say it}']\n"), "NONE must be set: say it", true},
    {SERVICE("    environment: ['A=${']\n"), "use ${NAME}", true},
    {SERVICE("    command: \"a 'b\"\n"), "unterminated quote", true},
    {SERVICE("    profiles: [debug]\n"), "", false},
    {SERVICE("    profiles: [other]\n"), "use --profile", false},
    {SERVICE("    deploy: {placement: {constraints: [disk]}}\n"), "node.labels.NAME == VALUE",
     true},
    {SERVICE("    deploy: {mode: everywhere}\n"), "must be replicated, global", true},
    {SERVICE("    network_mode: 'service:db'\n"), "must be in one pod", true},
    {SERVICE("    env_file: none\n"), "there is no none", true},
    {SERVICE("    env_file: [{path: none, required: false}]\n"), "", false},
};

START_TEST(fields)
{
    json_t *objects = convert(cases[_i].text);
    ck_assert_msg((objects == NULL) == cases[_i].rejected, "%s%s", cases[_i].text, buf_text(&said));
    if (cases[_i].said[0] == '\0')
        ck_assert_str_eq(buf_text(&said), "");
    ck_assert_msg(strstr(buf_text(&said), cases[_i].said) != NULL, "%s%s", cases[_i].text,
                  buf_text(&said));
    assert_applies(objects);
    json_decref(objects);
}
END_TEST

static const struct {
    const char *text;
    bool published;
} bound_ports[] = {
    {SERVICE("    ports: ['0.0.0.0:81:80']\n"), true},
    {SERVICE("    ports: [{target: 80, published: 81, host_ip: '::'}]\n"), true},
    {SERVICE("    ports: ['100.64.0.7:81:80/udp']\n"), false},
    {SERVICE("    ports: ['127.0.0.2:81-82:81-82']\n"), false},
    {SERVICE("    ports: ['::1:81:80', '[fd00::1]:82:80', 'localhost:83:80']\n"), false},
    {SERVICE("    ports: [{target: 80, published: 81, host_ip: '::1'}]\n"), false},
    {SERVICE("    ports: [{target: 80, published: 81, host_ip: 10.0.0.1, mode: host}]\n"), false},
};

START_TEST(a_port_bound_to_one_address_is_not_published)
{
    json_t *objects = convert(bound_ports[_i].text);
    char *text = json_dumps(objects, 0);
    bool published = strstr(text, "LoadBalancer") != NULL || strstr(text, "hostPort") != NULL;
    ck_assert(published == bound_ports[_i].published);
    ck_assert(published == (strstr(buf_text(&said), "is not published") == NULL));
    free(text);
    json_decref(objects);
}
END_TEST

/* ---- every way to mount /data must persist the data and allow only one writer at a time */

static const struct {
    const char *text;
    const char *field, *value; /* Expected field of the volume that "web" mounts at /data. */
    bool recreates;
} data_mounts[] = {
#define CLAIM "persistentVolumeClaim.claimName"
    {SERVICE("    volumes: [d:/data]\nvolumes: {d: }\n"), CLAIM, "d", true},
    {SERVICE("    volumes: ['d:/data:ro']\nvolumes: {d: }\n"), CLAIM, "d", false},
    {SERVICE("    volumes: [d:/data]\nvolumes: {d: {external: {name: old}}}\n"), CLAIM, "old",
     true},
    {SERVICE("    volumes: [d:/data]\n    deploy: {update_config: {order: start-first}}\nvolumes: "
             "{d: }\n"),
     CLAIM, "d", true},
    {SERVICE("    tmpfs: /d\n    volumes: [d:/data]\nvolumes: {d: }\n"), CLAIM, "d", true},
    {SERVICE("    volumes: [/data]\n"), CLAIM, "web-data", true},
    {SERVICE("    volumes: [{type: volume, target: /data}]\n"), CLAIM, "web-data", true},
    {SERVICE("    volumes_from: [db]\n  db: {image: i, volumes: [/data]}\n"), CLAIM, "db-data",
     true},
    {SERVICE("    volumes_from: ['db:ro']\n  db: {image: i, volumes: [/data]}\n"), CLAIM, "db-data",
     false},
    {SERVICE("    volumes: [data:/other, ./d:/data]\nvolumes: {data: }\n"), "hostPath.path",
     "/project/./d", true},
    {SERVICE("    build: .\n    volumes: [./d:/data]\n"), "hostPath.path", "/project/./d", true},
    {SERVICE("    build: .\n    volumes: ['./d:/data:ro']\n"), "hostPath.path", "/project/./d",
     false},
    {SERVICE("    volumes: [{type: bind, source: ./conf.d, target: /data}]\n"), "hostPath.path",
     "/project/./conf.d", true},
    {SERVICE("    volumes: ['./conf.d:/data:ro']\n  db: {image: i, volumes: [./conf.d:/out]}\n"),
     "hostPath.path", "/project/./conf.d", false},
    {SERVICE("    volumes: [./acme.json:/data]\n"), "hostPath.path", "/project/./acme.json", true},
    {SERVICE("    volumes: [./app.db:/data]\n"), "hostPath.path", "/project/./app.db", true},
    {SERVICE("    volumes: [d:/data]\nvolumes: {d: {driver_opts: {type: none, o: bind, device: "
             "srv}}}\n"),
     "hostPath.path", "/project/srv", true},
    {SERVICE("    volumes: [d:/data]\nvolumes: {d: {driver_opts: {type: nfs, o: addr=s, device: "
             "':/e'}}}\n"),
     "nfs.path", "/e", true},
};

START_TEST(data_is_kept_and_has_one_writer)
{
    json_t *objects = convert(data_mounts[_i].text), *web = NULL;
    ck_assert_msg(objects != NULL, "%s", buf_text(&said));
    assert_applies(objects);
    for (size_t i = 0; i < json_array_size(objects); i++) {
        json_t *object = json_array_get(objects, i);
        if (strcmp(field_text(object, "spec.selector.matchLabels.app"), "web") == 0)
            web = object;
    }
    json_t *pod = field_at(web, "spec.template.spec");
    json_t *container = json_array_get(json_object_get(pod, "containers"), 0);
    json_t *mount = field_find(json_object_get(container, "volumeMounts"), "mountPath", "/data");
    json_t *volume = field_find(json_object_get(pod, "volumes"), "name", field_text(mount, "name"));
    ck_assert_str_eq(field_text(volume, data_mounts[_i].field), data_mounts[_i].value);
    ck_assert_str_eq(field_text(web, "spec.strategy.type"),
                     data_mounts[_i].recreates ? "Recreate" : "");
    json_decref(objects);
}
END_TEST

/* Kubernetes would expand $(NAME), but Compose passes it through unchanged. */
START_TEST(variable_references_are_escaped)
{
    json_t *objects = convert(SERVICE("    command: [sh, -c, 'echo $$(A) $$(date)']\n"
                                      "    environment: {A: 1}\n"));
    const json_t *containers =
        field_at(json_array_get(objects, 0), "spec.template.spec.containers");
    const json_t *words = json_object_get(json_array_get(containers, 0), "args");
    ck_assert_str_eq(json_string_value(json_array_get(words, 2)), "echo $$(A) $(date)");
    json_decref(objects);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/compose/convert");
    TCase *tcase = tcase_create("convert");
    tcase_add_test(tcase, shop);
    tcase_add_loop_test(tcase, fields, 0, sizeof(cases) / sizeof(cases[0]));
    tcase_add_loop_test(tcase, a_port_bound_to_one_address_is_not_published, 0,
                        sizeof(bound_ports) / sizeof(bound_ports[0]));
    tcase_add_loop_test(tcase, data_is_kept_and_has_one_writer, 0,
                        sizeof(data_mounts) / sizeof(data_mounts[0]));
    tcase_add_test(tcase, variable_references_are_escaped);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
