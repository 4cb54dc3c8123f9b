/* The table of extensions, and the check that yields their availability and their discovery. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/backoff.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/schema/limits.h"
#include "service/service.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/calls/destination.h"
#include "src/api/changes/changes.h"

/* As in kube-apiserver. */
#define CHECK_INTERVAL_MS 30000
#define CHECK_TIMEOUT_MS  5000
/* After a failure. The delay doubles up to CHECK_INTERVAL_MS. */
#define RETRY_MS 250

TAILQ_HEAD(extension_list, extension);

struct extensions {
    struct extension_list all;
    bool is_stale;
};

struct extensions *extensions_new(void)
{
    struct extensions *extensions = MEM_NEW(struct extensions);
    TAILQ_INIT(&extensions->all);
    extensions->is_stale = true;
    return extensions;
}

static void free_all(struct extension_list *list)
{
    for (struct extension *extension; (extension = TAILQ_FIRST(list)) != NULL;) {
        TAILQ_REMOVE(list, extension, link);
        call_cancel(extension->check);
        json_decref(extension->spec);
        json_decref(extension->resources);
        buf_fini(&extension->message);
        mem_free(extension);
    }
}

void extensions_free(struct extensions *extensions)
{
    free_all(&extensions->all);
    mem_free(extensions);
}

/* ---- Following the store */

static bool precedes(const struct extension *a, const struct extension *b)
{
    const bool same_group = string_equal(a->group, b->group);
    const char *field = same_group ? "versionPriority" : "groupPriorityMinimum";
    int64_t order = field_number(b->spec, field, 0) - field_number(a->spec, field, 0);
    if (order == 0)
        order =
            same_group ? model_version_compare(a->version, b->version) : strcmp(a->group, b->group);
    return order < 0;
}

/* Keeps the versions of a group together. */
static void insert(struct extension_list *list, struct extension *extension)
{
    struct extension *next = NULL;
    TAILQ_FOREACH (next, list, link)
        if (string_equal(next->group, extension->group))
            break;
    const bool is_new_group = next == NULL;
    for (next = is_new_group ? TAILQ_FIRST(list) : next; next != NULL;
         next = TAILQ_NEXT(next, link))
        if (precedes(extension, next) ||
            (!is_new_group && !string_equal(next->group, extension->group)))
            break;
    if (next != NULL)
        TAILQ_INSERT_BEFORE(next, extension, link);
    else
        TAILQ_INSERT_TAIL(list, extension, link);
}

static void add_stored(struct api *api, struct extension_list *before,
                       const struct store_object *object)
{
    struct extension *extension = NULL;
    json_t *spec = slice_parse(slice_member(object->body, "spec"));
    if (field_at(spec, "service") == NULL || !model_group_is_custom(field_text(spec, "group"))) {
        json_decref(spec);
        return;
    }
    TAILQ_FOREACH (extension, before, link)
        if (string_equal(extension->key, object->key))
            break;
    if (extension != NULL)
        TAILQ_REMOVE(before, extension, link);
    else
        extension = MEM_NEW(struct extension);
    if (!json_equal(spec, extension->spec)) {
        call_cancel(extension->check);
        extension->check = NULL;
        extension->due_boot_ms = 0;
        extension->failures_count = 0;
    }
    json_decref(extension->spec);
    extension->api = api;
    extension->spec = spec;
    extension->group = field_text(spec, "group");
    extension->version = field_text(spec, "version");
    TEXT_COPY(extension->key, object->key);
    insert(&api->extensions->all, extension);
}

static struct extension_list *refreshed(struct api *api)
{
    struct extensions *extensions = api->extensions;
    struct extension_list before;
    if (!extensions->is_stale)
        return &extensions->all;
    extensions->is_stale = false;
    TAILQ_INIT(&before);
    TAILQ_CONCAT(&before, &extensions->all, link);
    CORE_OBJECTS_FOREACH (object, api->host.core, MODEL_KEY_PREFIX(&model_kind_apiservice, ""))
        add_stored(api, &before, object);
    free_all(&before);
    return &extensions->all;
}

void extensions_note_change(struct api *api, const char *key)
{
    api->extensions->is_stale = true;
    api->host.wake(api->host.context);
}

const struct extension *extensions_next(struct api *api, const struct extension *after)
{
    return after != NULL ? TAILQ_NEXT(after, link) : TAILQ_FIRST(refreshed(api));
}

const struct extension *extensions_find(struct api *api, const char *group, const char *version)
{
    const struct extension *extension = NULL;
    while ((extension = extensions_next(api, extension)) != NULL)
        if (string_equal(extension->group, group) && string_equal(extension->version, version))
            break;
    return extension;
}

/* ---- Discovery. One value of the wrong type would break discovery for all groups in a client. */

static json_t *only_strings(const json_t *list)
{
    json_t *strings = json_array();
    JSON_ARRAY_FOREACH (item, list)
        if (json_is_string(item))
            json_array_append(strings, item);
    return strings;
}

static json_t *read_resource(const json_t *given)
{
    static const char *const texts[] = {"name", "singularName", "kind", "group", "version"};
    static const char *const lists[] = {"shortNames", "categories"};
    json_t *entry = json_pack("{s:b, s:o}", "namespaced", (int)field_true(given, "namespaced"),
                              "verbs", only_strings(json_object_get(given, "verbs")));
    for (size_t i = 0; i < ARRAY_LENGTH(texts); i++)
        if (field_text(given, texts[i])[0] != '\0')
            json_object_set(entry, texts[i], json_object_get(given, texts[i]));
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
        if (json_array_size(json_object_get(given, lists[i])) > 0)
            json_object_set_new(entry, lists[i], only_strings(json_object_get(given, lists[i])));
    return entry;
}

/* Returns NULL if the body is not an APIResourceList. */
static json_t *read_resources(struct bytes body)
{
    struct error ignored = ERROR_INIT;
    json_auto_t *list = model_parse_bounded(body, MODEL_REQUEST_VALUES_MAX, &ignored);
    const json_t *given = json_object_get(list, "resources");
    json_t *resources = json_is_object(list) ? json_array() : NULL;
    JSON_ARRAY_FOREACH (item, given)
        if (field_text(item, "name")[0] != '\0')
            json_array_append_new(resources, read_resource(item));
    return resources;
}

/* ---- Checks */

/* A NULL `reason` means that the check has passed. */
static void conclude(struct extension *extension, const char *reason, const char *message)
{
    struct api *api = extension->api;
    const struct instant now = api_now(api);
    const bool passed = reason == NULL;
    uint64_t delay_ms =
        passed ? CHECK_INTERVAL_MS
               : backoff_ms(extension->failures_count + 1, RETRY_MS, CHECK_INTERVAL_MS);
    extension->failures_count =
        passed ? 0 : extension->failures_count + (delay_ms < CHECK_INTERVAL_MS);
    extension->due_boot_ms = now.boot_ms + delay_ms;
    /* One failure may be that of a single pod. */
    if (extension->is_available && extension->failures_count == 1)
        return;
    if (extension->reason == NULL || extension->is_available != passed)
        extension->since_wall_ms = now.wall_ms;
    extension->is_available = passed;
    extension->reason = passed ? "Passed" : reason;
    buf_clear(&extension->message);
    buf_append_text(&extension->message, message);
    change_note(api, extension->key, EFFECT_CHANGED, (struct bytes){.data = NULL});
    if (passed)
        api->has_new_extension = true;
}

static struct call *get(struct extension *extension, const char *path, call_done done)
{
    const struct call_request request = {
        .server = {.config = extension->spec, .as_front_proxy = true},
        .suffix = path,
        .headers = AGGREGATION_OWN_HEADERS("system:kube-aggregator"),
        .timeout_ms = CHECK_TIMEOUT_MS};
    return call_start(extension->api, &request, done, extension);
}

static void on_openapi_index(void *user, const struct call_result *result)
{
    struct extension *extension = user;
    struct error ignored = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    json_auto_t *index = result->status == 200
                             ? model_parse_bounded(result->body, MODEL_REQUEST_VALUES_MAX, &ignored)
                             : NULL;
    extension->check = NULL;
    buf_printf(&path, "apis/%s/%s", extension->group, extension->version);
    extension->has_openapi =
        json_object_get(json_object_get(index, "paths"), buf_text(&path)) != NULL;
}

static void on_checked(void *user, const struct call_result *result)
{
    struct extension *extension = user;
    buf_auto_t message = BUF_INIT;
    extension->check = NULL;
    if (result->error == NULL && result->status / 100 == 2) {
        json_decref(extension->resources);
        extension->resources = read_resources(result->body);
        extension->resources_hash = hash64(result->body.data, result->body.size_bytes, 0);
        conclude(extension, NULL, "all checks passed");
        extension->check = get(extension, "/openapi/v3", on_openapi_index);
        return;
    }
    buf_append_text(&message, "failing or missing response: ");
    if (result->error != NULL)
        buf_append_text(&message, result->error->message);
    else
        buf_printf(&message, "bad status from /apis/%s/%s: %u", extension->group,
                   extension->version, result->status);
    conclude(extension, "FailedDiscoveryCheck", buf_text(&message));
}

/* Returns 0 if the Service does not exist. */
static uint64_t service_revision(const struct extension *extension)
{
    const struct service *service = services_find(core_services(extension->api->host.core),
                                                  field_text(extension->spec, "service.namespace"),
                                                  field_text(extension->spec, "service.name"));
    return service != NULL ? service->revision : 0;
}

static void start_check(struct extension *extension)
{
    const struct call_server server = {.config = extension->spec};
    struct call_destination destination;
    struct error error = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    extension->service_revision = service_revision(extension);
    buf_printf(&path, "/apis/%s/%s", extension->group, extension->version);
    if (call_destination_init(&destination, extension->api, &server, &error) == 0)
        extension->check = get(extension, buf_text(&path), on_checked);
    else
        conclude(extension,
                 extension->service_revision == 0  ? "ServiceNotFound"
                 : error.code == ERROR_NOT_FOUND   ? "ServicePortError"
                 : error.code == ERROR_UNAVAILABLE ? "MissingEndpoints"
                                                   : "FailedDiscoveryCheck",
                 error.message);
    call_destination_fini(&destination);
}

void extensions_note_services(struct api *api)
{
    struct extension *extension = NULL;
    TAILQ_FOREACH (extension, refreshed(api), link) {
        if (extension->service_revision == service_revision(extension))
            continue;
        call_cancel(extension->check);
        extension->check = NULL;
        extension->due_boot_ms = 0;
        extension->failures_count = 0;
    }
}

boot_ms_t extensions_deadline(const struct api *api)
{
    boot_ms_t deadline_boot_ms = api->extensions->is_stale ? 0 : BOOT_MS_NEVER;
    const struct extension *extension = NULL;
    TAILQ_FOREACH (extension, &api->extensions->all, link)
        if (extension->check == NULL && extension->due_boot_ms < deadline_boot_ms)
            deadline_boot_ms = extension->due_boot_ms;
    return deadline_boot_ms;
}

void extensions_tick(struct api *api)
{
    const boot_ms_t now_boot_ms = api_now(api).boot_ms;
    struct extension *extension = NULL;
    TAILQ_FOREACH (extension, refreshed(api), link)
        if (extension->check == NULL && extension->due_boot_ms <= now_boot_ms)
            start_check(extension);
}
