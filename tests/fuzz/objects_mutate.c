/*
 * The mutator of the object fuzzer. It changes one field, annotation or step at a time. It finds
 * the fields in the schema, so it covers a new field without being changed. Usually it retries
 * until validation accepts the result, because a rejected object reaches no controller.
 */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/load.h"
#include "tests/fuzz/objects.h"

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size_bytes, size_t size_bytes_max,
                               unsigned seed);
size_t LLVMFuzzerCustomCrossOver(const uint8_t *first, size_t first_bytes, const uint8_t *second,
                                 size_t second_bytes, uint8_t *out, size_t out_bytes_max,
                                 unsigned seed);

#define TRIES_MAX      12
#define OBJECTS_BUDGET 12 /* Optional objects generated per attempt. */
#define LIST_BYTES_MAX 100000
#define NGINX          "nginx.ingress.kubernetes.io/"
#define DIGEST         "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

/* Annotations and labels that Shoal interprets, with a valid value. The schema does not list them.
 */
static const struct annotation {
    const char *key, *value;
} ingress_annotations[] =
    {
        {NGINX "rewrite-target", "/$2"},
        {NGINX "use-regex", "true"},
        {NGINX "ssl-redirect", "false"},
        {NGINX "force-ssl-redirect", "true"},
        {NGINX "proxy-body-size", "8m"},
        {NGINX "proxy-read-timeout", "60"},
        {NGINX "proxy-send-timeout", "60"},
        {NGINX "backend-protocol", "GRPC"},
        {NGINX "enable-cors", "true"},
        {NGINX "cors-allow-origin", "https://*.a.example:81, null"},
        {NGINX "cors-allow-headers", "Accept, X-Key"},
        {NGINX "canary", "true"},
        {NGINX "canary-weight", "20"},
        {NGINX "canary-weight-total", "1000"},
        {NGINX "canary-by-header", "X-Canary"},
        {NGINX "canary-by-header-value", "yes"},
        {NGINX "canary-by-cookie", "canary"},
        {NGINX "auth-type", "basic"},
        {NGINX "auth-secret", "users"},
        {NGINX "auth-secret-type", "auth-map"},
        {NGINX "allowlist-source-range", "10.0.0.0/8, ::1"},
        {NGINX "limit-rps", "5"},
        {NGINX "auth-url", "http://a.b.svc:1/c?d"},
        {NGINX "auth-signin", "https://$host/start?rd=$request_uri"},
        {NGINX "auth-response-headers", "X-User, X-Email"},
        {NGINX "auth-tls-secret", "a"},
        {"traefik.ingress.kubernetes.io/router.middlewares", "a"},
        {"kubernetes.io/ingress.class", "shoal"},
        {"shoal.dev/canary-steps", "5:1s, 25:1m, 100"},
        {"shoal.dev/canary-max-errors", "5%"},
        {"shoal.dev/canary-mirror", "true"},
        {"shoal.dev/canary-stopped", "too many errors"},
},
  other_annotations[] = {
      {"shoal.dev/files", "{\"to\":\"b\",\"from\":{\"a\":\"" DIGEST "\"}}"},
      {"shoal.dev/files", "{\"from\":{\"a\":\"" DIGEST "\"}}"},
      {"shoal.dev/grid", "[{\"name\":\"a\",\"values\":[\"1\",\"2\"]}]"},
      {"shoal.dev/images", "main=" DIGEST},
      {"shoal.dev/gang", "true"},
      {"shoal.dev/placement", "pack"},
      {"shoal.dev/rebalance", "never"},
      {"shoal.dev/restart-on-change", "true"},
      {"shoal.dev/configs-changed", "0123456789abcdef"},
      {"shoal.dev/rollout", "failed"},
      {"shoal.dev/undo-on-failure", "true"},
      {"shoal.dev/undone", "7d4b9c6f5 it failed"},
      {"shoal.dev/scheduled-timestamp", "2025-06-01T00:00:00Z"},
      {"shoal.dev/adopted", "true"},
      {"shoal.dev/slot", "1"},
      {"shoal.dev/fencing-token", "1"},
      {"shoal.dev/pipeline-run", "a"},
      {"shoal.dev/step", "a"},
      {"shoal.dev/snapshot-of", "a"},
      {"deployment.kubernetes.io/revision", "2"},
      {"pod-template-hash", "7d4b9c6f5"},
      {"pod-security.kubernetes.io/enforce", "restricted"},
      {"pod-security.kubernetes.io/warn", "baseline"},
      {"kubernetes.io/service-name", "web"},
      {"kubernetes.io/service-account.name", "default"},
      {"batch.kubernetes.io/job-completion-index", "1"},
      {"batch.kubernetes.io/cronjob-scheduled-timestamp", "2025-06-01T00:00:00Z"},
      {"storageclass.kubernetes.io/is-default-class", "true"},
      {"ingressclass.kubernetes.io/is-default-class", "true"},
      {"autoscaling.alpha.kubernetes.io/metrics", "[{\"type\":\"Resource\"}]"},
      {"kubectl.kubernetes.io/last-applied-configuration", "{\"spec\":{\"replicas\":1}}"},
};

/* ---- Choosing a value. Deep values are as likely as shallow ones. */

struct site {
    json_t *value, *parent;
    const char *key;                        /* Key in `parent`; NULL if `parent` is a list. */
    size_t index;                           /* Index in `parent` if it is a list. */
    const struct model_schema_field *field; /* NULL where there is no schema. */
    bool is_item;                           /* The value is an item of the field's list or map. */
};

struct choice {
    struct site site;
    size_t weights_sum;
};

static const struct model_schema_object *schema_of(const struct site *site)
{
    return site->field != NULL && json_is_object(site->value) ? site->field->object : NULL;
}

static size_t weight_of(const struct site *site)
{
    const char *text = json_string_value(site->value);
    if (schema_of(site) != NULL) /* Mutating an object adds one of its fields. */
        return 1 + schema_of(site)->fields_count / 5;
    if (text != NULL && (text[0] == '{' || text[0] == '['))
        return 20; /* Embedded JSON has values of its own. */
    return json_is_array(site->value) ? 3 : 1;
}

/* Offers the site and those below it (reservoir sampling). A long list offers three items. */
static void offer(struct mutation *mutation, const struct site *site, struct choice *choice)
{
    size_t weight = weight_of(site), count = json_array_size(site->value);
    choice->weights_sum += weight;
    if (below(mutation, choice->weights_sum) < weight)
        choice->site = *site;
    for (size_t i = 0; i < count && i < 3; i++) {
        size_t index = count > 3 ? below(mutation, count) : i;
        offer(mutation,
              &(struct site){json_array_get(site->value, index), site->value, NULL, index,
                             site->field, true},
              choice);
    }
    const struct model_schema_object *schema = schema_of(site);
    void *at = json_object_iter(site->value);
    for (size_t i = 0; at != NULL && i < 40; i++, at = json_object_iter_next(site->value, at)) {
        const char *key = json_object_iter_key(at);
        if (site->parent == NULL && (string_equal(key, "kind") || string_equal(key, "apiVersion")))
            continue;
        offer(mutation,
              &(struct site){json_object_iter_value(at), site->value, key, 0,
                             schema != NULL ? model_schema_find(schema, key) : site->field,
                             schema == NULL},
              choice);
    }
}

/* ---- Mutating a value */

static void mutate_tree(struct mutation *mutation, const struct model_schema_object *schema,
                        json_t *root);

static size_t long_count(struct mutation *mutation, const struct model_schema_field *field,
                         const json_t *item)
{
    static const size_t counts[] = {2, 5, 9, 17, 33, 33, 65, 129, 250, 1025};
    size_t count = field != NULL && field->items_max > 0 && chance(mutation, 40)
                       ? field->items_max + chance(mutation, 10)
                       : counts[below(mutation, ARRAY_LENGTH(counts))];
    size_t fitting = LIST_BYTES_MAX / (json_dumpb(item, NULL, 0, JSON_ENCODE_ANY) + 4);
    return count < fitting ? count : fitting;
}

static void mutate_list(struct mutation *mutation, const struct model_schema_field *field,
                        json_t *list)
{
    size_t count = json_array_size(list), index = below(mutation, count);
    json_t *item = json_array_get(list, index);
    if (item == NULL || chance(mutation, 45)) {
        json_array_append_new(list, field != NULL ? generate_item(mutation, field)
                                                  : generate_any(mutation));
    } else if (count > 8 || chance(mutation, 10)) { /* Long inputs are slow. */
        while (json_array_size(list) > index)
            json_array_remove(list, json_array_size(list) - 1);
    } else {
        json_t *longer = repeat_item(mutation, item, long_count(mutation, field, item));
        json_array_clear(list);
        json_array_extend(list, longer);
        json_decref(longer);
    }
}

static void add_entries(struct mutation *mutation, const struct model_schema_field *field,
                        json_t *map)
{
    const json_t *old = json_object_get(map, random_key(mutation, map));
    json_t *value = field != NULL                         ? generate_item(mutation, field)
                    : old != NULL && chance(mutation, 50) ? json_deep_copy(old)
                                                          : generate_any(mutation);
    json_t *key =
        generate_string(mutation, "key", field != NULL ? field->key_format : MODEL_FORMAT_ANY);
    size_t count = chance(mutation, 25) ? long_count(mutation, field, value) : 1;
    json_t *keys = repeat_item(mutation, key, count);
    for (size_t i = 0; i < json_array_size(keys); i++)
        json_object_set_new(map, json_string_value(json_array_get(keys, i)), json_deep_copy(value));
    json_decref(keys);
    json_decref(value);
    json_decref(key);
}

static void add_field(struct mutation *mutation, const struct model_schema_object *schema,
                      json_t *object)
{
    if (schema->fields_count == 0)
        return;
    const struct model_schema_field *field = &schema->fields[below(mutation, schema->fields_count)];
    for (int tries = 0; tries < 2 && (field->support != MODEL_SUPPORTED ||
                                      json_object_get(object, field->name) != NULL);
         tries++)
        field = &schema->fields[below(mutation, schema->fields_count)];
    json_object_set_new(object, field->name, generate_field(mutation, field));
}

/* A string may hold JSON, as several annotations do. Returns a new reference. */
static json_t *mutate_text(struct mutation *mutation, const char *text)
{
    json_t *inner = chance(mutation, 85) ? json_loads(text, 0, NULL) : NULL;
    if (inner == NULL)
        return mutate_string(mutation, text);
    mutate_tree(mutation, NULL, inner);
    char *dumped = json_dumps(inner, JSON_COMPACT);
    json_t *changed = json_string(dumped);
    free(dumped);
    json_decref(inner);
    return changed;
}

/* Returns a new reference. */
static json_t *replacement_for(struct mutation *mutation, const struct site *site)
{
    const struct model_schema_field *field = site->field;
    const char *text = json_string_value(site->value);
    if (chance(mutation, field != NULL ? 3 : 50))
        return generate_any(mutation);
    if (text != NULL &&
        (field == NULL || weight_of(site) > 1 || (field->values == NULL && chance(mutation, 50))))
        return mutate_text(mutation, text);
    if (field == NULL)
        return generate_any(mutation);
    return site->is_item ? generate_item(mutation, field) : generate_field(mutation, field);
}

/* Changes one value in `root`, which is an object or a list. `schema` may be NULL. */
static void mutate_tree(struct mutation *mutation, const struct model_schema_object *schema,
                        json_t *root)
{
    const struct model_schema_field whole = {.type = MODEL_TYPE_OBJECT, .object = schema};
    struct choice choice = {.weights_sum = 0};
    offer(mutation, &(struct site){.value = root, .field = schema != NULL ? &whole : NULL},
          &choice);
    const struct site *site = &choice.site;
    bool in_place = site->parent == NULL || chance(mutation, 85);
    if (in_place && json_is_array(site->value))
        mutate_list(mutation, site->field, site->value);
    else if (in_place && schema_of(site) != NULL)
        add_field(mutation, schema_of(site), site->value);
    else if (in_place && json_is_object(site->value))
        add_entries(mutation, site->field, site->value);
    else if (site->key == NULL)
        json_array_set_new(site->parent, site->index, replacement_for(mutation, site));
    else if (!in_place && chance(mutation, 50))
        json_object_del(site->parent, site->key);
    else
        json_object_set_new(site->parent, site->key, replacement_for(mutation, site));
}

/* ---- Annotations */

static json_t *child(json_t *object, const char *key)
{
    if (!json_is_object(json_object_get(object, key)))
        json_object_set_new(object, key, json_object());
    return json_object_get(object, key);
}

static void annotate(struct mutation *mutation, const struct model_kind_info *kind, json_t *object)
{
    const struct annotation *annotation =
        kind == &model_kind_ingress
            ? &ingress_annotations[below(mutation, ARRAY_LENGTH(ingress_annotations))]
            : &other_annotations[below(mutation, ARRAY_LENGTH(other_annotations))];
    if (kind->pod_keys != NULL && chance(mutation, 60))
        for (const char *const *key = kind->pod_keys; *key != NULL; key++)
            object = child(object, *key);
    json_t *map = child(child(object, "metadata"), chance(mutation, 80) ? "annotations" : "labels");
    const char *old = json_string_value(json_object_get(map, annotation->key));
    json_object_set_new(map, annotation->key,
                        old == NULL && chance(mutation, 40)
                            ? json_string(annotation->value)
                            : mutate_text(mutation, old != NULL ? old : annotation->value));
}

/* ---- Steps */

static bool is_accepted(json_t *step)
{
    struct model_object object;
    struct model_issues issues;
    json_t *document = json_copy(step);
    json_object_del(document, "fuzz");
    bool accepted = model_load_json(document, NULL, &object, &issues) == 0;
    if (accepted)
        model_object_fini(&object);
    model_issues_fini(&issues);
    json_decref(document);
    return accepted;
}

static json_t *mutated_once(struct mutation *mutation, const json_t *step)
{
    const struct model_kind_info *kind = step_kind(step);
    json_t *copy = json_deep_copy(step);
    mutation->budget = OBJECTS_BUDGET;
    if (kind != NULL && chance(mutation, kind == &model_kind_ingress ? 30 : 12))
        annotate(mutation, kind, copy);
    else
        mutate_tree(mutation, kind != NULL ? kind->schema : NULL, copy);
    return copy;
}

/* Returns a new reference. */
static json_t *mutated_step(struct mutation *mutation, const json_t *step)
{
    const struct model_kind_info *kind = step_kind(step);
    bool is_whole = kind != NULL && kind->schema != NULL && json_object_get(step, "patch") == NULL;
    int tries = is_whole && chance(mutation, 95) ? TRIES_MAX : 1;
    json_t *changed = mutated_once(mutation, step);
    while (--tries > 0 && (json_equal(changed, step) || !is_accepted(changed))) {
        json_decref(changed);
        changed = mutated_once(mutation, step);
    }
    return changed;
}

static json_t *generate_step(struct mutation *mutation)
{
    static const char *const events[] = {"wait", "succeed", "fail", "evict", "usage"};
    static const int seconds[] = {1, 10, 61, 700, 4000, 90000, 30000000};
    const struct model_kind_info *kind =
        model_kind_info((enum model_kind)below(mutation, MODEL_NAMED_KINDS_COUNT));
    if (kind->schema == NULL || chance(mutation, 50))
        return json_pack("{s:s, s:i, s:s}", "fuzz", events[below(mutation, ARRAY_LENGTH(events))],
                         "seconds", seconds[below(mutation, ARRAY_LENGTH(seconds))], "message",
                         "a=1");
    json_t *step = NULL;
    for (int tries = 0; tries < TRIES_MAX && (step == NULL || !is_accepted(step)); tries++) {
        json_decref(step);
        mutation->budget = OBJECTS_BUDGET;
        step = generate_object(mutation, kind->schema);
        json_object_set_new(step, "apiVersion", json_string(kind->api_version));
        json_object_set_new(step, "kind", json_string(kind->name));
    }
    return step;
}

static void mutate_steps(struct mutation *mutation, json_t *steps)
{
    static const char *const verbs[] = {"",      "",          "",       "apply",      "apply",
                                        "merge", "strategic", "delete", "foreground", "orphan"};
    size_t count = json_array_size(steps), index = below(mutation, count);
    size_t later = index + 1 + below(mutation, count - index);
    const json_t *step = json_array_get(steps, index);
    if (count > 1 && chance(mutation, 2 * (uint32_t)count)) {
        json_array_remove(steps, index);
    } else if (step == NULL || chance(mutation, 8)) {
        json_array_insert_new(steps, below(mutation, count + 1), generate_step(mutation));
    } else if (step_kind(step) != NULL && chance(mutation, 12)) { /* Update the same object. */
        json_t *update = mutated_step(mutation, step);
        json_object_set_new(update, "fuzz",
                            json_string(verbs[below(mutation, ARRAY_LENGTH(verbs))]));
        json_array_insert_new(steps, later, update);
    } else {
        json_array_set_new(steps, index, mutated_step(mutation, step));
    }
}

static void remember(json_t *strings, const char *key, json_t *string)
{
    if (json_object_get(strings, key) == NULL)
        json_object_set_new(strings, key, json_array());
    json_array_append(json_object_get(strings, key), string);
}

static void gather_strings(json_t *strings, const char *key, json_t *value)
{
    if (json_is_string(value))
        remember(strings, key, value);
    for (size_t i = 0; i < json_array_size(value); i++)
        gather_strings(strings, key, json_array_get(value, i));
    for (void *at = json_object_iter(value); at != NULL; at = json_object_iter_next(value, at))
        gather_strings(strings, json_object_iter_key(at), json_object_iter_value(at));
}

/* Writes one step per line, omitting those that do not fit. Takes ownership of `steps`. */
static size_t write_steps(json_t *steps, uint8_t *out, size_t out_bytes_max)
{
    size_t size_bytes = 0;
    for (size_t i = 0; i < json_array_size(steps) && i < STEPS_MAX; i++) {
        size_t free_bytes = out_bytes_max - size_bytes;
        size_t step_bytes = json_dumpb(json_array_get(steps, i), (char *)out + size_bytes,
                                       free_bytes, JSON_COMPACT);
        if (step_bytes < free_bytes) {
            size_bytes += step_bytes;
            out[size_bytes++] = '\n';
        }
    }
    json_decref(steps);
    return size_bytes;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size_bytes, size_t size_bytes_max,
                               unsigned seed)
{
    json_t *steps = steps_parse(data, size_bytes);
    struct mutation mutation = {.strings = json_object()};
    prng_seed(&mutation.prng, seed);
    gather_strings(mutation.strings, "", steps);
    /* A mutation costs much less than a run. */
    for (size_t count = 1 + below(&mutation, 5); count > 0; count--)
        mutate_steps(&mutation, steps);
    json_decref(mutation.strings);
    return write_steps(steps, data, size_bytes_max);
}

/* Inserts one step of the second input into the first. */
size_t LLVMFuzzerCustomCrossOver(const uint8_t *first, size_t first_bytes, const uint8_t *second,
                                 size_t second_bytes, uint8_t *out, size_t out_bytes_max,
                                 unsigned seed)
{
    json_t *steps = steps_parse(first, first_bytes), *others = steps_parse(second, second_bytes);
    struct mutation mutation = {.strings = NULL};
    prng_seed(&mutation.prng, seed);
    if (chance(&mutation, 70)) { /* Otherwise half of all mutations would be crossovers. */
        json_decref(steps);
        json_decref(others);
        return 0;
    }
    json_array_insert(steps, below(&mutation, json_array_size(steps) + 1),
                      json_array_get(others, below(&mutation, json_array_size(others))));
    json_decref(others);
    return write_steps(steps, out, out_bytes_max);
}
