#include "tests/unit/agent/generate.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/pod_rules.h"
#include "base/text.h"
#include "model/pod/volume_type.h"
#include "model/schema/schema.h"

/* Probability that an optional field is present. */
#define PRESENT_PERCENT 45
/* Probability that a string or list has its maximum length, or exceeds it by one. */
#define EXTREME_PERMILLE 8

static bool chance(struct prng *prng, uint32_t percent)
{
    return prng_below(prng, 100) < percent;
}

/* ---- strings */

static json_t *pick(struct prng *prng, const char *const *texts, size_t count)
{
    return json_string(texts[prng_below(prng, count)]);
}
#define PICK(prng, texts) pick((prng), (texts), ARRAY_LENGTH(texts))

static json_t *repeated(const char *before, char c, size_t count)
{
    char *text = mem_alloc(1, strlen(before) + count + 1);
    strcpy(text, before);
    memset(text + strlen(before), c, count);
    json_t *json = json_string(text);
    mem_free(text);
    return json;
}

static json_t *free_text(struct prng *prng)
{
    static const char *const texts[] = {
        "",        " ",          "a",          "0",     "-",        "$(A)",    "$$(A)",      "$(",
        "$",       "$(V1)$(V2)", "two\nlines", "\t",    "\x01\x7f", "ünïcödé", "a=b",        "%20%",
        "healthz", "/a b?c#d",   "?full",      "'\"\\", "true",     "//",      "/bin/server"};
    if (prng_below(prng, 1000) < EXTREME_PERMILLE)
        return repeated("", 'x', POD_ARGUMENT_BYTES_MAX - prng_below(prng, 4));
    return PICK(prng, texts);
}

static json_t *formatted_text(struct prng *prng, enum model_format format)
{
    static const char *const subdomains[] = {"a", "web-1", "a.b-c.d", "0"};
    static const char *const qualified[] = {"app", "example.com/app", "a.b_c-D", "A"};
    static const char *const label_values[] = {"", "a", "v1.2", "A_b"};
    static const char *const port_names[] = {"http", "a", "0-a", "abcdefghijklmno", "80"};
    static const char *const images[] = {"a", "a:1", "reg.example:5000/a/b:latest", "localhost/a"};
    static const char *const paths[] = {"/",    "/a",       "/..a/b",    "//a/./b", "/a b",
                                        "/ü",   "/dev/shm", "/proc",     "/proc/a", "/process",
                                        "/a:b", "/../a",    "/etc/hosts"};
    static const char *const ips[] = {"127.0.0.1", "::1", "192.0.2.1", "0.0.0.0"};
    static const char *const header_names[] = {"Host", "X-Probe", "a", "~"};
    static const char *const capabilities[] = {"ALL", "cap_chown", "NET_ADMIN",
                                               "CHECKPOINT_RESTORE", "bpf"};
    static const char *const config_keys[] = {"a", "app.conf", "LEVEL", "1", ".hidden"};
    static const char *const file_paths[] = {"a", "a/b/c", "a//b", ".a", "../a", "/a"};
    static const char *const percents[] = {"0%", "25%", "100%", "101%"};
    bool extreme = prng_below(prng, 1000) < 3 * EXTREME_PERMILLE;
    switch (format) {
    case MODEL_FORMAT_LABEL_NAME:
        return repeated("", (char)('a' + prng_below(prng, 26)),
                        extreme ? 63 : 1 + prng_below(prng, 3));
    case MODEL_FORMAT_SUBDOMAIN:
    case MODEL_FORMAT_DNS_NAME:
        return extreme ? repeated("", 'a', 253) : PICK(prng, subdomains);
    case MODEL_FORMAT_QUALIFIED:
    case MODEL_FORMAT_ANNOTATION:
        return PICK(prng, qualified);
    case MODEL_FORMAT_LABEL_VALUE:
        return extreme ? repeated("", 'a', 63) : PICK(prng, label_values);
    case MODEL_FORMAT_PORT_NAME:
    case MODEL_FORMAT_PORT:
        return PICK(prng, port_names);
    case MODEL_FORMAT_ENV_NAME:
        return json_sprintf("V%d", (int)prng_below(prng, 9));
    case MODEL_FORMAT_IMAGE:
        return PICK(prng, images);
    case MODEL_FORMAT_PATH:
    case MODEL_FORMAT_MOUNT_PATH:
        return extreme ? repeated("/", 'a', 255 + prng_below(prng, 2)) : PICK(prng, paths);
    case MODEL_FORMAT_IP:
        return PICK(prng, ips);
    case MODEL_FORMAT_HEADER_NAME:
        return PICK(prng, header_names);
    case MODEL_FORMAT_CAPABILITY:
        return PICK(prng, capabilities);
    case MODEL_FORMAT_PERCENT:
        return PICK(prng, percents);
    case MODEL_FORMAT_CONFIG_KEY:
        return extreme ? repeated("", 'k', 253) : PICK(prng, config_keys);
    case MODEL_FORMAT_FILE_PATH:
        return PICK(prng, file_paths);
    case MODEL_FORMAT_BASE64:
    case MODEL_FORMAT_AMOUNT:
    case MODEL_FORMAT_RESOURCE:
    case MODEL_FORMAT_ANY:
    case MODEL_FORMAT_PATH_SEGMENT:
    case MODEL_FORMAT_HEADER_VALUE:
    case MODEL_FORMATS_COUNT:
        break;
    }
    return free_text(prng);
}

/* ---- strings that refer to other parts of the pod, which the schema does not express */

static json_t *special_text(struct prng *prng, const char *type, const char *field)
{
    static const char *const field_paths[] = {
        "metadata.name",          "metadata.namespace",
        "metadata.uid",           "spec.nodeName",
        "status.podIP",           "status.hostIP",
        "status.podIPs",          "spec.serviceAccountName",
        "metadata.labels['app']", "metadata.annotations['example.com/app']"};
    static const char *const amounts[] = {"limits.cpu", "requests.cpu", "limits.memory",
                                          "requests.ephemeral-storage"};
    static const char *const containers[] = {"c0", "c1"};
    static const char *const media[] = {"", "Memory"};
    static const char *const versions[] = {"v1"};
    static const char *const uids[] = {"0f0e0d0c-0b0a-0908-0706-050403020100"};
    if (string_equal(type, "OwnerReference") && string_equal(field, "uid"))
        return PICK(prng, uids);
    static const char *const expressions[] = {"a/b", "$$(V1)/x"};
    if (string_equal(type, "ObjectFieldSelector"))
        return string_equal(field, "fieldPath") ? PICK(prng, field_paths) : PICK(prng, versions);
    if (string_equal(type, "ResourceFieldSelector"))
        return string_equal(field, "resource") ? PICK(prng, amounts) : PICK(prng, containers);
    if (string_equal(type, "VolumeMount") && string_equal(field, "subPathExpr"))
        return PICK(prng, expressions);
    if (string_equal(type, "Sysctl") && string_equal(field, "name"))
        return json_string("net.ipv4.tcp_keepalive_time");
    static const char *const servers[] = {"files.example", "192.0.2.1", "2001:db8::1"};
    if (string_equal(type, "NFSVolumeSource") && string_equal(field, "server"))
        return PICK(prng, servers);
    if (string_equal(type, "CSIVolumeSource") && string_equal(field, "driver"))
        return json_string("source.shoal.dev");
    if (string_equal(field, "kind") && strstr(type, "ObjectReference") != NULL)
        return json_string("PersistentVolumeClaim");
    if (string_equal(type, "OwnerReference") && string_equal(field, "uid"))
        return json_string("01234567-89ab-cdef-0123-456789abcdef");
    if (string_equal(type, "EmptyDirVolumeSource") && string_equal(field, "medium"))
        return PICK(prng, media);
    return NULL;
}

/* ---- values */

static json_t *integer(struct prng *prng, const struct model_schema_field *field)
{
    int64_t min = field->min, max = field->max;
    if (min == 0 && max == 0)
        max = INT32_MAX;
    switch (prng_below(prng, 8)) {
    case 0:
        return json_integer(max);
    case 1:
        return json_integer(min);
    case 2:
        return json_integer(max < INT64_MAX ? max + 1 : max);
    default: /* A small value. */
        min = min < 1 ? 1 : min;
        max = max < min + 100 ? max : min + 100;
        return json_integer((int64_t)prng_between(prng, (uint64_t)min, (uint64_t)max));
    }
}

static json_t *quantity(struct prng *prng)
{
    static const char *const texts[] = {
        "0", "1", "1Ki", "64Mi", "1.5Gi", "500m", "1e3", "9223372036854775807", "100"};
    return PICK(prng, texts);
}

static json_t *object(struct prng *prng, const struct model_schema_object *schema);

static json_t *single(struct prng *prng, const struct model_schema_object *owner,
                      const struct model_schema_field *field)
{
    json_t *special =
        field->type == MODEL_TYPE_STRING ? special_text(prng, owner->name, field->name) : NULL;
    if (special != NULL)
        return special;
    size_t values_count = 0;
    while (field->values != NULL && field->values[values_count] != NULL)
        values_count++;
    if (values_count > 0)
        return pick(prng, field->values, values_count);
    switch (field->type) {
    case MODEL_TYPE_STRING:
        return formatted_text(prng, field->format);
    case MODEL_TYPE_BOOL:
        return json_boolean(chance(prng, 50));
    case MODEL_TYPE_INT:
        return integer(prng, field);
    case MODEL_TYPE_QUANTITY:
        return quantity(prng);
    case MODEL_TYPE_INT_OR_STRING:
        return chance(prng, 70) ? json_integer((int64_t)prng_between(prng, 1, 65535))
                                : formatted_text(prng, field->format);
    case MODEL_TYPE_OBJECT:
        return object(prng, field->object);
    case MODEL_TYPE_ANY:
        break;
    }
    return json_null();
}

static json_t *list(struct prng *prng, const struct model_schema_object *owner,
                    const struct model_schema_field *field)
{
    size_t count = string_equal(field->name, "sources") ? 4 : prng_below(prng, 4);
    /* Lists with thousands of items are tested separately. */
    if (prng_below(prng, 1000) < EXTREME_PERMILLE && field->items_max > 0 &&
        field->items_max <= 100 && !string_equal(owner->name, "PodSpec"))
        count = field->items_max + prng_below(prng, 2);
    if (count == 0 && field->required)
        count = 1;
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(array, single(prng, owner, field));
    return array;
}

static json_t *map(struct prng *prng, const struct model_schema_object *owner,
                   const struct model_schema_field *field)
{
    static const char *const resources[] = {"cpu", "memory", "ephemeral-storage", "nvidia.com/gpu"};
    json_t *values = json_object();
    for (size_t i = prng_below(prng, 4); i > 0; i--) {
        json_t *key = field->key_format == MODEL_FORMAT_RESOURCE
                          ? PICK(prng, resources)
                          : formatted_text(prng, field->key_format);
        json_object_set_new(values, json_string_value(key), single(prng, owner, field));
        json_decref(key);
    }
    return values;
}

/* Keeps only one of the mutually exclusive fields in `names`. */
static void keep_one(struct prng *prng, json_t *object, const char *const *names)
{
    size_t count = 0;
    for (const char *const *name = names; *name != NULL; name++)
        count += json_object_get(object, *name) != NULL;
    size_t kept = count > 0 ? prng_below(prng, count) : 0;
    for (const char *const *name = names; *name != NULL; name++)
        if (json_object_get(object, *name) != NULL && count-- != kept + 1)
            json_object_del(object, *name);
}

/* Types with mutually exclusive fields. */
static const struct {
    const char *type;
    const char *fields[6];
} choices[] = {
    {"EnvVarSource", {"fieldRef", "resourceFieldRef", "configMapKeyRef", "secretKeyRef"}},
    {"EnvFromSource", {"configMapRef", "secretRef"}},
    {"DownwardAPIVolumeFile", {"fieldRef", "resourceFieldRef"}},
    {"Probe", {"exec", "httpGet", "tcpSocket", "grpc"}},
    {"LifecycleHandler", {"exec", "httpGet", "sleep"}},
    {"VolumeMount", {"subPath", "subPathExpr"}},
    {"VolumeProjection", {"secret", "configMap", "downwardAPI", "serviceAccountToken"}},
};

/* Removes most of what depends on other fields, so that enough documents are valid. */
static void thin_out(struct prng *prng, json_t *made)
{
    static const char *const rare[] = {"resizePolicy", "recursiveReadOnly", "appArmorProfile"};
    for (size_t i = 0; i < ARRAY_LENGTH(rare); i++)
        if (json_object_get(made, rare[i]) != NULL && chance(prng, 70))
            json_object_del(made, rare[i]);
    if (json_object_get(made, "containers") != NULL && chance(prng, 80))
        json_object_del(made, "resources");
}

static json_t *object(struct prng *prng, const struct model_schema_object *schema)
{
    json_t *made = json_object();
    bool deep = string_has_prefix(schema->name, "DownwardAPI") ||
                strstr(schema->name, "Projection") != NULL;
    for (size_t i = 0; i < schema->fields_count; i++) {
        const struct model_schema_field *field = &schema->fields[i];
        if (field->support != MODEL_SUPPORTED ||
            !(field->required || deep || chance(prng, PRESENT_PERCENT)))
            continue;
        json_object_set_new(made, field->name,
                            field->shape == MODEL_SHAPE_LIST  ? list(prng, schema, field)
                            : field->shape == MODEL_SHAPE_MAP ? map(prng, schema, field)
                                                              : single(prng, schema, field));
    }
    for (size_t i = 0; i < ARRAY_LENGTH(choices); i++)
        if (string_equal(choices[i].type, schema->name))
            keep_one(prng, made, choices[i].fields);
    if (deep && json_object_get(made, "path") != NULL && chance(prng, 80)) /* They must differ. */
        json_object_set_new(made, "path", json_sprintf("f%d", (int)prng_below(prng, 1000)));
    thin_out(prng, made);
    if (string_equal(schema->name, "CSIVolumeSource"))
        json_object_set_new(made, "volumeAttributes", json_pack("{s:s}", "url", "hf://org/model"));
    return made;
}

/* ---- documents */

/* Gives the container a unique name and points its mounts at existing volumes. */
static void settle_container(struct prng *prng, json_t *container, const json_t *volumes, int index)
{
    if (prng_below(prng, 10) > 0)
        json_object_set_new(container, "name", json_sprintf("c%d", index));
    json_t *mounts = json_object_get(container, "volumeMounts");
    for (size_t i = 0; i < json_array_size(mounts) && json_array_size(volumes) > 0; i++) {
        const json_t *volume = json_array_get(volumes, prng_below(prng, json_array_size(volumes)));
        json_object_set(json_array_get(mounts, i), "name", json_object_get(volume, "name"));
        if (json_array_size(mounts) > 8)
            json_object_set_new(json_array_get(mounts, i), "mountPath", json_sprintf("/m/%zu", i));
    }
}

/* Adds the fields that every volume claim requires. */
static void settle_ephemeral(json_t *volume)
{
    json_t *template = json_object_get(json_object_get(volume, "ephemeral"), "volumeClaimTemplate");
    json_t *spec = json_object_get(template, "spec");
    if (!json_is_object(template))
        return;
    if (!json_is_object(spec)) {
        spec = json_object();
        json_object_set_new(template, "spec", spec);
    }
    json_object_del(spec, "dataSource");
    json_object_del(spec, "dataSourceRef");
    json_object_set_new(spec, "accessModes", json_pack("[s]", "ReadWriteOnce"));
    json_object_set_new(spec, "resources", json_pack("{s:{s:s}}", "requests", "storage", "1Gi"));
}

static void settle_pod(struct prng *prng, json_t *spec)
{
    static const char *const lists[] = {"initContainers", "containers"};
    const char *volume_sources[64] = {NULL};
    for (size_t i = 0, count = 0; model_volume_types[i].name != NULL; i++)
        if (model_volume_type_find(model_volume_types[i].name) == &model_volume_types[i])
            volume_sources[count++] = model_volume_types[i].name;
    json_t *volumes = json_object_get(spec, "volumes");
    if (json_is_array(volumes) && prng_below(prng, 50) == 0)
        while (json_array_size(volumes) < POD_VOLUMES_MAX)
            json_array_append_new(volumes, json_object());
    for (size_t i = 0; i < json_array_size(volumes); i++) {
        json_t *volume = json_array_get(volumes, i);
        json_object_set_new(volume, "name", json_sprintf("v%zu", i));
        keep_one(prng, volume, volume_sources);
        settle_ephemeral(volume);
    }
    int index = 0;
    for (size_t l = 0; l < 2; l++) {
        json_t *containers = json_object_get(spec, lists[l]);
        for (size_t i = 0; i < json_array_size(containers); i++)
            settle_container(prng, json_array_get(containers, i), volumes, index++);
    }
}

static json_t *pod_of(json_t *document)
{
    const char *kind = json_string_value(json_object_get(document, "kind"));
    for (const char *const *key = model_kind_find(kind)->pod_keys; *key != NULL; key++)
        document = json_object_get(document, *key);
    return document;
}

static void put_missing(json_t *object, const char *key, json_t *value)
{
    if (json_object_get(object, key) == NULL)
        json_object_set(object, key, value);
    json_decref(value);
}

/* Adds any required fields that are missing. */
static void complete(json_t *document)
{
    json_t *pod = pod_of(document);
    put_missing(document, "metadata", json_object());
    put_missing(json_object_get(document, "metadata"), "name", json_string("a"));
    json_t *spec = json_object_get(pod, "spec");
    if (json_array_size(json_object_get(spec, "containers")) == 0)
        json_object_set_new(spec, "containers",
                            json_pack("[{s:s,s:s}]", "name", "least", "image", "a"));
    if (pod == document)
        return;
    put_missing(pod, "metadata", json_object());
    json_t *meta = json_object_get(pod, "metadata");
    put_missing(meta, "labels", json_object());
    json_object_set_new(json_object_get(meta, "labels"), "app", json_string("a"));
    json_object_set_new(json_object_get(document, "spec"), "selector",
                        json_pack("{s:{s:s},s:[{s:s,s:s,s:[s]}]}", "matchLabels", "app", "a",
                                  "matchExpressions", "key", "app", "operator", "In", "values",
                                  "a"));
}

json_t *generate_document(struct prng *prng, enum model_kind kind)
{
    const struct model_kind_info *info = model_kind_info(kind);
    json_t *document = object(prng, info->schema);
    json_object_set_new(document, "apiVersion", json_string(info->api_version));
    json_object_set_new(document, "kind", json_string(info->name));
    settle_pod(prng, json_object_get(pod_of(document), "spec"));
    complete(document);
    return document;
}

/* ---- repair */

/* Parses one segment of a path such as "spec.containers[0].ports" or "metadata.labels[app]".
 * Returns the rest of the path. */
static const char *next_part(const char *path, char *part, size_t part_bytes, bool *ret_index)
{
    bool bracket = *path == '[';
    path += bracket || *path == '.';
    size_t chars = strcspn(path, bracket ? "]" : ".[");
    snprintf(part, part_bytes, "%.*s", (int)chars, path);
    *ret_index = bracket && strspn(part, "0123456789") == strlen(part);
    path += chars;
    return bracket && *path == ']' ? path + 1 : path;
}

static json_t *child_of(json_t *json, const char *part, bool is_index)
{
    return is_index && json_is_array(json) ? json_array_get(json, strtoul(part, NULL, 10))
                                           : json_object_get(json, part);
}

static void remove_numbers(json_t *object)
{
    const char *key;
    json_t *value;
    void *next;
    json_object_foreach_safe(object, next, key, value) if (json_is_number(value))
        json_object_del(object, key);
}

static void remove_at(json_t *document, const char *path)
{
    /* If the field is missing, remove the closest enclosing list item instead. */
    json_t *parent = NULL, *at = document;
    json_t *list = NULL;
    size_t index = 0;
    char part[512] = "";
    bool is_index = false;
    while (*path != '\0') {
        path = next_part(path, part, sizeof(part), &is_index);
        parent = at;
        at = child_of(parent, part, is_index);
        if (at == NULL)
            break;
        if (is_index && json_is_array(parent)) {
            list = parent;
            index = strtoul(part, NULL, 10);
        }
    }
    if (at != NULL && parent != NULL && json_is_object(parent))
        json_object_del(parent, part);
    else if (list != NULL)
        json_array_remove(list, index);
    else
        remove_numbers(parent); /* One of the numbers conflicts with a default. */
}

void generate_repair(json_t *document, const struct model_issues *issues)
{
    /* Iterate backward so that the remaining indexes stay valid. */
    for (size_t i = issues->count; i > 0; i--)
        if (!issues->items[i - 1].warning)
            remove_at(document, issues->items[i - 1].path);
    complete(document);
}
