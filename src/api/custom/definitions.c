#include "src/api/custom/definitions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "shoal/coordinator.h"
#include "shoal/quarantine.h"
#include "src/api/changes/changes.h"
#include "src/api/custom/local_groups.h"
#include "src/api/request/pending.h"

/* A parsed value takes about 200 bytes. The largest schemas in use have about 26,000. */
#define CACHE_VALUES_MAX 50000
#define CACHE_IDLE_MS    30000

struct definitions {
    TAILQ_HEAD(, definition) all; /* Including retired ones; least recently used first. */
    struct definition **current;  /* In key order. */
    size_t current_count, current_capacity;
    const struct model_kind_info **served;
    size_t served_count, served_capacity;
    bool is_stale;
    boot_ms_t due_boot_ms; /* When something may have to be freed. */
};

struct definitions *definitions_new(void)
{
    struct definitions *definitions = MEM_NEW(struct definitions);
    TAILQ_INIT(&definitions->all);
    definitions->is_stale = true;
    definitions->due_boot_ms = BOOT_MS_NEVER;
    return definitions;
}

static void definition_free(struct definitions *definitions, struct definition *definition)
{
    TAILQ_REMOVE(&definitions->all, definition, link);
    model_definition_fini(&definition->model);
    mem_free(definition);
}

void definitions_free(struct definitions *definitions)
{
    while (!TAILQ_EMPTY(&definitions->all))
        definition_free(definitions, TAILQ_FIRST(&definitions->all));
    mem_free(definitions->current);
    mem_free(definitions->served);
    mem_free(definitions);
}

static void tick_by(struct api *api, boot_ms_t boot_ms)
{
    if (boot_ms >= api->definitions->due_boot_ms)
        return;
    api->definitions->due_boot_ms = boot_ms;
    api->host.wake(api->host.context);
}

/* ---- Names. Every node gives a name to the oldest definition in its group that asks for it. */

static const struct {
    const char *field, *reason;
    bool is_kind;      /* Kinds and resources have separate sets of names. */
    bool is_essential; /* Objects cannot be served without this name. */
} name_fields[] = {
    {"plural", "PluralConflict", false, true},
    {"kind", "KindConflict", true, true},
    {"singular", "SingularConflict", false, false},
    {"listKind", "ListKindConflict", true, false},
    {"shortNames", "ShortNamesConflict", false, false},
};
#define NAME_FIELDS_COUNT ARRAY_LENGTH(name_fields)

/* `taken` maps each name to its definition. */
static void claim_name(struct definition *definition, size_t field, const char *name, json_t *taken)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%d/%s/%s", name_fields[field].is_kind, definition->model.storage->info.group,
               name);
    const json_t *holder = json_object_get(taken, buf_text(&text));
    if (holder == NULL) {
        json_object_set_new(taken, buf_text(&text), json_string(definition->name));
    } else if (!string_equal(json_text(holder), definition->name) && definition->conflict == NULL) {
        definition->conflict = name;
        definition->conflict_reason = name_fields[field].reason;
        definition->is_established = !name_fields[field].is_essential;
    }
}

/* The essential names are claimed first, and cannot change. An update of one definition therefore
 * never takes the objects of another out of service. */
static void claim_names(struct definition *definition, bool essential, json_t *taken)
{
    for (size_t i = 0; i < NAME_FIELDS_COUNT; i++) {
        const json_t *value =
            json_object_get(json_object_get(definition->model.spec, "names"), name_fields[i].field);
        if (name_fields[i].is_essential != essential || !definition->is_established)
            continue;
        if (json_is_string(value))
            claim_name(definition, i, json_text(value), taken);
        JSON_ARRAY_FOREACH (item, value)
            claim_name(definition, i, json_text(item), taken);
    }
}

static int compare_age(const void *left, const void *right)
{
    const struct definition *a = *(struct definition *const *)left,
                            *b = *(struct definition *const *)right;
    if (a->created_wall_ms != b->created_wall_ms)
        return a->created_wall_ms < b->created_wall_ms ? -1 : 1;
    return strcmp(a->key, b->key);
}

static void assign_names(struct api *api)
{
    const size_t count = api->definitions->current_count;
    MEM_AUTO struct definition **order = MEM_NEW_ARRAY(struct definition *, count + 1);
    MEM_AUTO const char **reasons = MEM_NEW_ARRAY(const char *, count + 1);
    json_auto_t *taken = json_object();
    for (size_t i = 0; i < count; i++)
        order[i] = api->definitions->current[i];
    qsort(order, count, sizeof(struct definition *), compare_age);
    for (size_t i = 0; i < count; i++) {
        reasons[i] = order[i]->conflict_reason;
        order[i]->conflict = order[i]->conflict_reason = NULL;
        order[i]->is_established = true;
        claim_names(order[i], true, taken);
    }
    for (size_t i = 0; i < count; i++) {
        claim_names(order[i], false, taken);
        if (reasons[i] != order[i]->conflict_reason)
            change_note(api, order[i]->key, EFFECT_CHANGED, (struct bytes){.data = NULL});
    }
}

/* ---- Following the store */

static struct definition *find_among(struct definition *const *items, size_t count,
                                     const char *name)
{
    size_t at;
    BISECT(at, count, strcmp(items[at]->name, name) < 0);
    return at < count && string_equal(items[at]->name, name) ? items[at] : NULL;
}

/* Returns `known` if it still describes the object, or else a new definition or NULL. */
static struct definition *read_definition(struct definitions *definitions, struct definition *known,
                                          const struct store_object *object)
{
    const struct bytes spec = slice_member(object->body, "spec");
    const uint64_t spec_hash =
        hash64(spec.data, spec.size_bytes, hash64(object->uid, sizeof(object->uid), 0));
    struct definition *definition = known;
    if (known == NULL || known->spec_hash != spec_hash) {
        definition = MEM_NEW(struct definition);
        if (!model_definition_init(object->body, &definition->model)) {
            mem_free(definition);
            return NULL;
        }
        TAILQ_INSERT_HEAD(&definitions->all, definition, link);
    }
    TEXT_COPY(definition->key, object->key);
    definition->name = model_key_name(definition->key);
    ARRAY_COPY(definition->uid, object->uid);
    definition->hlc = object->version.hlc;
    definition->spec_hash = spec_hash;
    definition->created_wall_ms = object->created_wall_ms;
    definition->is_terminating =
        slice_member(slice_from_member(object->body, "metadata"), "deletionTimestamp").size_bytes >
        0;
    return definition;
}

/* `definition` is the one that had its name before, or NULL. */
static void add_stored(struct definitions *definitions, struct definition *definition,
                       const struct store_object *object)
{
    if (definition == NULL || definition->hlc != object->version.hlc ||
        !ARRAY_EQUAL(object->uid, definition->uid))
        definition = read_definition(definitions, definition, object);
    if (definition != NULL) {
        definition->is_retired = false;
        MEM_GROW(definitions->current, definitions->current_count, definitions->current_capacity);
        definitions->current[definitions->current_count++] = definition;
    }
}

static int compare_served(const void *left, const void *right)
{
    const struct model_kind_info *a = *(const struct model_kind_info *const *)left;
    const struct model_kind_info *b = *(const struct model_kind_info *const *)right;
    int order = strcmp(a->group, b->group);
    if (order == 0)
        order = model_version_compare(a->version, b->version);
    return order != 0 ? order : strcmp(a->plural, b->plural);
}

static void list_served(struct definitions *definitions)
{
    definitions->served_count = 0;
    for (size_t i = 0; i < definitions->current_count; i++) {
        const struct definition *definition = definitions->current[i];
        for (size_t at = 0; definition->is_established && at < definition->model.versions_count;
             at++) {
            MEM_GROW(definitions->served, definitions->served_count, definitions->served_capacity);
            if (definition->model.versions[at].is_served)
                definitions->served[definitions->served_count++] =
                    &definition->model.versions[at].info;
        }
    }
    if (definitions->served_count > 0)
        qsort(definitions->served, definitions->served_count, sizeof(struct model_kind_info *),
              compare_served);
}

static struct definitions *refreshed(struct api *api)
{
    struct definitions *definitions = api->definitions;
    struct definition **before = definitions->current;
    const size_t before_count = definitions->current_count;
    if (!definitions->is_stale)
        return definitions;
    definitions->is_stale = false;
    definitions->current = NULL;
    definitions->current_count = definitions->current_capacity = 0;
    for (size_t i = 0; i < before_count; i++)
        before[i]->is_retired = true;
    CORE_OBJECTS_FOREACH (object, api->host.core,
                          MODEL_KEY_PREFIX(&model_kind_customresourcedefinition, ""))
        add_stored(definitions, find_among(before, before_count, model_key_name(object->key)),
                   object);
    mem_free(before);
    assign_names(api);
    list_served(definitions);
    apiservices_note_definitions(api);
    return definitions;
}

void definitions_note_change(struct api *api, const char *key)
{
    api->definitions->is_stale = true;
    tick_by(api, 0);
}

/* ---- Lookups */

struct definition *definitions_find(struct api *api, const char *name)
{
    const struct definitions *definitions = refreshed(api);
    return find_among(definitions->current, definitions->current_count, name);
}

const struct model_kind_info *definitions_resolve(struct api_request *request)
{
    const struct resource_url *url = &request->url;
    char name[MODEL_NAME_CHARS_MAX + 2];
    if (url->resource == NULL)
        return NULL;
    TEXT_FORMAT(name, "%s.%s", url->resource, url->group);
    struct definition *definition = definitions_find(request->api, name);
    const struct model_custom_version *version =
        definition != NULL && definition->is_established
            ? model_definition_version(&definition->model, url->version)
            : NULL;
    /* Authorization has used the URL's group and namespace, so both must be the real ones. */
    if (version == NULL || !string_equal(version->info.group, url->group) ||
        (!version->info.namespaced && url->namespace_name[0] != '\0'))
        return NULL;
    definitions_release(request);
    request->definition = definition;
    definition->requests_count++;
    return &version->info;
}

bool definitions_fetch(struct api_request *request)
{
    const struct core *core = request->api->host.core;
    char name[MODEL_NAME_CHARS_MAX + 2];
    struct model_key key;
    if (request->fetched_definition || request->url.resource == NULL ||
        !model_group_is_custom(request->url.group) || !core_has_coordinators(core))
        return false;
    TEXT_FORMAT(name, "%s.%s", request->url.resource, request->url.group);
    request->fetched_definition =
        model_key_set(&key, MODEL_KIND_CUSTOMRESOURCEDEFINITION, "", name);
    if (!request->fetched_definition)
        return false;
    pending_fetch_key(request, &key);
    return true;
}

void definitions_release(struct api_request *request)
{
    if (request->definition != NULL)
        request->definition->requests_count--;
    request->definition = NULL;
}

const struct model_kind_info *definitions_kind_of_type(struct api *api, const char *key_type)
{
    const struct definitions *definitions = refreshed(api);
    for (size_t i = 0; i < definitions->current_count; i++)
        if (definitions->current[i]->is_established &&
            string_equal(definitions->current[i]->model.key_type, key_type))
            return &definitions->current[i]->model.storage->info;
    return NULL;
}

const struct model_kind_info *definitions_served(struct api *api, size_t index)
{
    const struct definitions *definitions = refreshed(api);
    return index < definitions->served_count ? definitions->served[index] : NULL;
}

/* ---- Schemas */

const struct definition *definition_of(const struct model_kind_info *kind)
{
    return (const struct definition *)kind->custom->definition;
}

void definition_hold(const struct model_kind_info *kind)
{
    ((struct definition *)kind->custom->definition)->requests_count++;
}

void definition_drop(const struct model_kind_info *kind)
{
    ((struct definition *)kind->custom->definition)->requests_count--;
}

/* A request that outlives its definition uses the schema of the current one, if there is any. */
static struct bytes body_of(struct api *api, const struct definition *definition)
{
    const struct store_object *object = core_get(api->host.core, definition->key);
    return object != NULL ? object->body : (struct bytes){.data = NULL};
}

struct bytes definitions_schema_text(struct api *api, const struct model_kind_info *kind)
{
    return model_definition_schema(body_of(api, definition_of(kind)), kind->version);
}

const struct model_custom_version *definitions_load(struct api *api,
                                                    const struct model_kind_info *kind)
{
    struct definition *definition = (struct definition *)kind->custom->definition;
    struct model_custom_version *version =
        &definition->model.versions[kind->custom - definition->model.versions];
    definition->used_boot_ms = api_now(api).boot_ms;
    TAILQ_REMOVE(&api->definitions->all, definition, link);
    TAILQ_INSERT_TAIL(&api->definitions->all, definition, link);
    if (version->schema == NULL) {
        model_custom_load_schema(version, body_of(api, definition));
        tick_by(api, 0);
    }
    return version;
}

static size_t values_of(const struct definition *definition)
{
    size_t count = 0;
    for (size_t i = 0; i < definition->model.versions_count; i++)
        count += definition->model.versions[i].values_count;
    return count;
}

void definitions_tick(struct api *api)
{
    const boot_ms_t now_boot_ms = api_now(api).boot_ms;
    struct definition *definition = NULL, *next = NULL;
    size_t values_count = 0;
    if (now_boot_ms < api->definitions->due_boot_ms)
        return;
    struct definitions *definitions = refreshed(api);
    definitions->due_boot_ms = BOOT_MS_NEVER;
    TAILQ_FOREACH (definition, &definitions->all, link)
        values_count += values_of(definition);
    for (definition = TAILQ_FIRST(&definitions->all); definition != NULL; definition = next) {
        next = TAILQ_NEXT(definition, link);
        if (definition->is_retired || definition->used_boot_ms + CACHE_IDLE_MS <= now_boot_ms ||
            (values_count > CACHE_VALUES_MAX && next != NULL)) {
            values_count -= values_of(definition);
            for (size_t i = 0; i < definition->model.versions_count; i++)
                model_custom_unload_schema(&definition->model.versions[i]);
        }
        if (definition->is_retired && definition->requests_count == 0)
            definition_free(definitions, definition);
        else if (definition->is_retired || values_of(definition) > 0)
            definitions->due_boot_ms = now_boot_ms + CACHE_IDLE_MS;
    }
}

boot_ms_t definitions_deadline(const struct api *api)
{
    return api->definitions->due_boot_ms;
}

const struct model_kind_info *kinds_served(struct api *api, size_t index)
{
    return index < MODEL_NAMED_KINDS_COUNT
               ? model_kind_info((enum model_kind)index)
               : definitions_served(api, index - MODEL_NAMED_KINDS_COUNT);
}
