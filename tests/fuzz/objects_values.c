/* Values for the object fuzzer: generated from the schema, with a bias toward boundaries. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/model/validation/formats.h"
#include "tests/fuzz/objects.h"

/* Absent when the corpus is replayed without libFuzzer. */
size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t size_max) __attribute__((weak));

#define PICK(mutation, array) ((array)[below((mutation), ARRAY_LENGTH(array))])
#define DIGITS                "0123456789"
#define DIGEST "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

/* clang-format off */
/* Strings are not sorted by format. A field takes one that its format accepts. */
static const char *const dictionary[] = {
    "", " ", "a", "b", "main", "web", "default", "kube-system", "kubernetes", "n1", "http", "0", "1", "80", "-1", "true",
    "false", "*", "None", "All", "app", "a.example", "*.example", "a.b.example.", "example.com/a", "kubernetes.io/hostname",
    "topology.kubernetes.io/zone", "/", "/a", "/a/", "//a/./b", "/a/../b", "/dev/shm", "/proc", "/a(/|$)(.*)", "/$2",
    "/%2e%00", "a/b", "../a", "..data", "10.200.0.2", "10.96.0.1", "10.96.0.77", "127.0.0.1", "0.0.0.0", "255.255.255.255",
    "::1", "0.0.0.0/0", "10.0.0.0/8", "10.0.1.0/24", "10.0.1.1/32", "::/0", "0%", "50%", "100%", "cpu", "memory", "storage",
    "ephemeral-storage", "pods", "requests.cpu", "limits.memory", "count/pods", "nvidia.com/gpu", "hugepages-2Mi",
    "metadata.name", "metadata.labels", "metadata.labels['app']", "status.podIPs", "$(A)", "$(A)$(A)$(A)$(A)", "$$(A)", "$(",
    "$(params.a)", "$(steps.a.outputs.a)", "$(steps.a.outputs.a) > 1", "a=1\nb=2", "* * * * *", "*/7 1-5 31 2 0", "@hourly",
    "@every 1s", "Europe/Berlin", "a:1", "registry.example:5000/a/b:latest", ("a@" DIGEST), DIGEST, "NET_ADMIN", "YQ==",
    "net.ipv4.ip_forward", "%s%n", "a\r\nb: c", "\x01\x7f", "\xc3\xbc\xf0\x9f\x90\x9f", "\"\\", "{}", "[]",
    "01234567-89ab-cdef-0123-456789abcdef", "2025-06-01T00:00:00Z", "system-node-critical", "system:masters",
    "kubernetes.io/tls", "kubernetes.io/dockerconfigjson", "kubernetes.io/service-account-token", "http://a.example:1/",
};
static const char *const quantities[] = {
    "0", "1", "1m", "100m", "1.5", "1Ki", "64Mi", "1Gi", "7Ei", "1e3", "1e18", "4294967296", "9223372036854775807",
    "9223372036854775807m", "18446744073709551615", "-1",
};
static const int64_t numbers[] = {
    0, 1, 2, 3, 5, 22, 53, 80, 100, 101, 255, 256, 443, 1000, 6443, 30000, 32767, 65535, 65536, 100000, 86400, INT32_MAX,
    (int64_t)INT32_MAX + 1, UINT32_MAX, INT64_MAX / 1000 + 1, INT64_MAX, -1, INT32_MIN, INT64_MIN,
};
static const size_t lengths[] = {15, 16, 47, 52, 53, 62, 63, 64, 127, 128, 252, 253, 254, 255, 256, 511, 1024, 4096, 20000};
/* clang-format on */

const char *random_key(struct mutation *mutation, json_t *object)
{
    void *at = json_object_iter(object);
    for (size_t i = below(mutation, json_object_size(object)); i > 0; i--)
        at = json_object_iter_next(object, at);
    return json_object_iter_key(at);
}

/* ---- Strings */

/* Takes ownership of `text`. Returns an empty string if it is not UTF-8. */
static json_t *string_of(struct buf *text)
{
    json_t *json = json_string(buf_text(text));
    buf_fini(text);
    return json != NULL ? json : json_string("");
}

/* Replaces the run of digits with the index `run`, or appends the number if there are fewer. */
static json_t *with_number(const char *text, size_t run, int64_t number)
{
    struct buf changed = BUF_INIT;
    const char *at = text + strcspn(text, DIGITS);
    for (; run > 0; run--) {
        at += strspn(at, DIGITS);
        at += strcspn(at, DIGITS);
    }
    buf_printf(&changed, "%.*s%lld%s", (int)(at - text), text, (long long)number,
               at + strspn(at, DIGITS));
    return string_of(&changed);
}

/* Repeats a part of the string until the whole has a length at which limits are common. */
static json_t *stretched(struct mutation *mutation, const char *text)
{
    struct buf changed = BUF_INIT;
    size_t size = strlen(text), length = PICK(mutation, lengths);
    size_t first = chance(mutation, 50) ? 0 : below(mutation, size);
    size_t count = chance(mutation, 30) ? size - first : 1 + below(mutation, size - first);
    buf_append(&changed, text, first);
    for (size_t i = 0; i + size < length; i++)
        buf_append_byte(&changed, size > 0 ? (uint8_t)text[first + i % count] : 'a');
    buf_append_text(&changed, text + first);
    return string_of(&changed);
}

json_t *mutate_string(struct mutation *mutation, const char *text)
{
    struct buf changed = BUF_INIT;
    size_t size = strlen(text), cut = below(mutation, size + 1);
    if (chance(mutation, 25))
        return stretched(mutation, text);
    if (strpbrk(text, DIGITS) != NULL && chance(mutation, 40))
        return with_number(text, below(mutation, 5), PICK(mutation, numbers));
    if (LLVMFuzzerMutate == NULL || chance(mutation, 30)) {
        buf_printf(&changed, "%.*s%s%s", (int)cut, text, PICK(mutation, dictionary), text + cut);
        return string_of(&changed);
    }
    /* libFuzzer knows which strings the program has compared its input with. */
    uint8_t *bytes = mem_alloc(1, size + 64);
    memcpy(bytes, text, size + 1);
    buf_append(&changed, bytes, LLVMFuzzerMutate(bytes, size, size + 64));
    mem_free(bytes);
    return string_of(&changed);
}

/* Reusing the input's own strings makes objects refer to each other. */
static const char *candidate(struct mutation *mutation, const char *key)
{
    const char *source = chance(mutation, 50)   ? key
                         : chance(mutation, 50) ? "name"
                                                : random_key(mutation, mutation->strings);
    const json_t *seen = json_object_get(mutation->strings, source);
    if (seen == NULL || chance(mutation, 40))
        return PICK(mutation, dictionary);
    return json_string_value(json_array_get(seen, below(mutation, json_array_size(seen))));
}

json_t *generate_string(struct mutation *mutation, const char *key, enum model_format format)
{
    const char *text = candidate(mutation, key);
    for (int tries = 0; tries < 100 && !model_format_fits(format, text); tries++)
        text = candidate(mutation, key);
    return chance(mutation, 8) ? mutate_string(mutation, text) : json_string(text);
}

/* ---- Values of the schema */

static json_t *generate_integer(struct mutation *mutation, const struct model_schema_field *field)
{
    int64_t number = PICK(mutation, numbers);
    if (field->min == field->max)
        return json_integer(chance(mutation, 50) ? number : (int64_t)below(mutation, 4));
    if (chance(mutation, 30))
        return json_integer(chance(mutation, 50) ? field->min : field->max);
    for (int tries = 0; tries < 4 && (number < field->min || number > field->max); tries++)
        number = PICK(mutation, numbers);
    return json_integer(number);
}

json_t *generate_any(struct mutation *mutation)
{
    switch (below(mutation, 9)) {
    case 0:
        return json_null();
    case 1:
        return json_boolean(chance(mutation, 50));
    case 2:
        return json_integer(PICK(mutation, numbers));
    case 3:
        return json_real(1.5e300);
    case 4:
        return json_object();
    case 5:
        return json_array();
    case 6:
        return json_pack("[o]", generate_any(mutation));
    case 7:
        return json_pack("{s:o}", candidate(mutation, "name"), generate_any(mutation));
    default:
        return generate_string(mutation, "name", MODEL_FORMAT_ANY);
    }
}

json_t *generate_item(struct mutation *mutation, const struct model_schema_field *field)
{
    size_t values_count = 0;
    while (field->values != NULL && field->values[values_count] != NULL)
        values_count++;
    if (values_count > 0)
        return json_string(field->values[below(mutation, values_count)]);
    if (field->type == MODEL_TYPE_OBJECT)
        return generate_object(mutation, field->object);
    if (field->type == MODEL_TYPE_BOOL)
        return json_boolean(chance(mutation, 60));
    if (field->type == MODEL_TYPE_QUANTITY)
        return json_string(PICK(mutation, quantities));
    if (field->type == MODEL_TYPE_INT ||
        (field->type == MODEL_TYPE_INT_OR_STRING && chance(mutation, 50)))
        return generate_integer(mutation, field);
    if (field->type == MODEL_TYPE_ANY)
        return generate_any(mutation);
    return generate_string(mutation, field->name, field->format);
}

json_t *generate_field(struct mutation *mutation, const struct model_schema_field *field)
{
    if (field->shape == MODEL_SHAPE_SINGLE)
        return generate_item(mutation, field);
    json_t *items = field->shape == MODEL_SHAPE_LIST ? json_array() : json_object();
    for (size_t count = 1 + chance(mutation, 25); count > 0; count--) {
        json_t *item = generate_item(mutation, field);
        json_t *key = generate_string(mutation, "key", field->key_format);
        if (field->shape == MODEL_SHAPE_LIST)
            json_array_append_new(items, item);
        else
            json_object_set_new(items, json_string_value(key), item);
        json_decref(key);
    }
    return items;
}

/* Generates the required fields and about two others, because each field may get the object
 * rejected. */
json_t *generate_object(struct mutation *mutation, const struct model_schema_object *schema)
{
    json_t *object = json_object();
    mutation->budget -= mutation->budget > 0;
    for (size_t i = 0; i < schema->fields_count; i++) {
        const struct model_schema_field *field = &schema->fields[i];
        bool wanted = field->support == MODEL_SUPPORTED && mutation->budget > 0 &&
                      below(mutation, schema->fields_count + 2) < 2;
        if (field->required || wanted)
            json_object_set_new(object, field->name, generate_field(mutation, field));
    }
    return object;
}

/* ---- Long lists */

/* Most lists reject duplicates. `choice` selects what differs, the same way for every item. */
static json_t *variant(json_t *item, uint64_t choice, size_t index)
{
    if (json_is_integer(item))
        return json_integer(json_integer_value(item) % 60000 + (json_int_t)index);
    if (json_is_string(item))
        return with_number(json_string_value(item), choice % 5, (int64_t)index);
    json_t *copy = json_deep_copy(item);
    unsigned bit = 3;
    for (void *at = json_object_iter(copy); at != NULL; at = json_object_iter_next(copy, at)) {
        bool is_name = string_equal(json_object_iter_key(at), "name");
        if ((choice >> bit++ % 64 & 1) != 0 || is_name)
            (void)json_object_iter_set_new(copy, at,
                                           variant(json_object_iter_value(at), choice, index));
    }
    return copy;
}

json_t *repeat_item(struct mutation *mutation, json_t *item, size_t count)
{
    json_t *list = json_array();
    uint64_t choice = prng_next(&mutation->prng);
    bool identical = chance(mutation, 20);
    for (size_t i = 0; i < count; i++)
        json_array_append_new(list, identical || i == 0 ? json_deep_copy(item)
                                                        : variant(item, choice, i));
    return list;
}
