/* API handlers for Endpoints and EndpointSlices. Lists contain the generated objects, followed by
 * the user-written ones. A Service with a selector gets generated Endpoints. For other Services,
 * the user writes Endpoints or EndpointSlices. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/api_service.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/changes/notes.h"
#include "src/api/kinds/generated_endpoints.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/status/status.h"

/* A generated object changes with the pods while its Service keeps its version, so its own version
 * includes a hash of its content. Part of the hash goes into the milliseconds, which makes a
 * collision 256 times less likely. Returns `object`. */
static json_t *with_revision(json_t *object)
{
    buf_auto_t text = BUF_INIT;
    model_json_write(object, &text);
    const uint64_t hash = hash64(text.data, text.size_bytes, 0);
    const uint64_t revision = status_revision_of(object) + (hash >> 56 << 16);
    json_object_set_new(json_object_get(object, "metadata"), "resourceVersion",
                        revision_of_variant(revision, hash));
    return object;
}

static const struct services *table_of(struct api *api)
{
    return core_services(api->host.core);
}

/* Finds a Service. That of the API is not in the table, and is built in `arena`. */
static const struct service *find_service(struct api *api, const char *namespace_name,
                                          const char *name, struct arena *arena)
{
    return model_service_is_api(namespace_name, name)
               ? api_service_build(api->host.core, arena)
               : services_find(table_of(api), namespace_name, name);
}

static bool is_generated(struct api *api, const char *namespace_name, const char *name)
{
    return model_service_is_api(namespace_name, name) ||
           endpoints_are_generated(services_find(table_of(api), namespace_name, name));
}

static size_t generated_endpoints_count(struct api *api, const struct service *service)
{
    return endpoints_are_generated(service) ? 1 : 0;
}

/* Returns the user-written object with this name, or NULL. */
static json_t *find_written(struct api *api, const struct model_kind_info *kind,
                            const char *namespace_name, const char *name)
{
    const struct store_object *object = lookup_get(api->host.core, kind, namespace_name, name);
    return object != NULL ? present_object(api, object, kind) : NULL;
}

/* ---- Lists */

struct listing {
    struct api *api;
    struct list_cursor *cursor;
    list_item add;
    void *context;
    json_t *(*present)(struct api *api, const struct service *service, size_t index);
    size_t (*count)(struct api *api, const struct service *service);
    const struct service *api_service; /* NULL once it is listed, or if it is not in the list. */
    bool stopped;
};

/* Returns true if the item comes after the cursor, which holds "namespace/name index". */
static bool is_after_cursor(const struct list_cursor *cursor, const struct service *service,
                            size_t index)
{
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1] = "", name[MODEL_NAME_CHARS_MAX + 1] = "";
    unsigned long last = 0;
    if (sscanf(cursor->after, "%63[^/]/%253s %lu", namespace_name, name, &last) != 3)
        return true;
    int order = strcmp(service->namespace_name, namespace_name);
    if (order == 0)
        order = strcmp(service->name, name);
    return order > 0 || (order == 0 && index > last);
}

static bool add_items(struct listing *listing, const struct service *service)
{
    size_t count = listing->count(listing->api, service);
    for (size_t i = 0; i < count && !listing->stopped; i++) {
        if (!is_after_cursor(listing->cursor, service, i))
            continue;
        listing->stopped = !listing->add(
            listing->context, listing->cursor->is_counting
                                  ? json_null()
                                  : with_revision(listing->present(listing->api, service, i)));
        if (!listing->stopped)
            TEXT_FORMAT(listing->cursor->after, "%s/%s %zu", service->namespace_name, service->name,
                        i);
    }
    return !listing->stopped;
}

/* Adds the items of a Service, after those of the API's Service if that sorts before it. */
static bool add_service(void *context, const struct service *service)
{
    struct listing *listing = context;
    const struct service *builtin = listing->api_service;
    int order = builtin != NULL ? strcmp(builtin->namespace_name, service->namespace_name) : 1;
    if (order < 0 || (order == 0 && strcmp(builtin->name, service->name) < 0)) {
        listing->api_service = NULL;
        (void)add_items(listing, builtin);
    }
    return add_items(listing, service);
}

static void add_generated(struct listing *listing, const char *namespace_name)
{
    bool all = namespace_name[0] == '\0';
    struct arena arena;
    arena_init(&arena, 0);
    if (all || model_service_is_api(namespace_name, MODEL_API_SERVICE_NAME))
        listing->api_service = api_service_build(listing->api->host.core, &arena);
    services_each(table_of(listing->api), all ? NULL : namespace_name, add_service, listing);
    if (listing->api_service != NULL)
        (void)add_items(listing, listing->api_service);
    arena_fini(&arena);
}

/* Adds a user-written object to the list, unless it is an Endpoints object whose Service now has a
 * selector. */
static bool add_written(void *context, json_t *item)
{
    const struct listing *listing = context;
    bool hidden = item != NULL && listing->count == generated_endpoints_count &&
                  is_generated(listing->api, field_text(item, "metadata.namespace"),
                               field_text(item, "metadata.name"));
    if (!hidden)
        return listing->add(listing->context, item);
    json_decref(item);
    return listing->add(listing->context, NULL);
}

/* Lists the generated objects (part 0) and then the user-written objects (part 1). */
static bool each(struct listing *listing, const struct model_kind_info *kind,
                 const char *namespace_name)
{
    if (listing->cursor->part == 0)
        add_generated(listing, namespace_name);
    if (listing->stopped)
        return false;
    if (listing->cursor->part == 0)
        list_next_part(listing->cursor);
    return objects_each(listing->api, kind, namespace_name, listing->cursor, add_written, listing);
}

bool endpoints_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                    list_item add, void *context)
{
    struct listing listing = {.api = api,
                              .cursor = cursor,
                              .add = add,
                              .context = context,
                              .present = endpoints_present,
                              .count = generated_endpoints_count};
    return each(&listing, &model_kind_endpoints, namespace_name);
}

bool endpointslices_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                         list_item add, void *context)
{
    struct listing listing = {.api = api,
                              .cursor = cursor,
                              .add = add,
                              .context = context,
                              .present = endpoints_present_slice,
                              .count = endpoints_slices_count};
    return each(&listing, &model_kind_endpointslice, namespace_name);
}

/* ---- Lookup by name */

json_t *endpoints_find(struct api *api, const char *namespace_name, const char *name)
{
    struct arena arena;
    arena_init(&arena, 0);
    const struct service *service = find_service(api, namespace_name, name, &arena);
    json_t *found = endpoints_are_generated(service)
                        ? with_revision(endpoints_present(api, service, 0))
                        : find_written(api, &model_kind_endpoints, namespace_name, name);
    arena_fini(&arena);
    return found;
}

/* Finds a generated slice by a name such as "web-0" or "kubernetes". */
static json_t *find_generated_slice(struct api *api, const char *namespace_name, const char *name)
{
    char service_name[MODEL_NAME_CHARS_MAX + 1];
    const char *dash = strrchr(name, '-');
    size_t index = dash != NULL ? strtoul(dash + 1, NULL, 10) : 0;
    buf_auto_t own_name = BUF_INIT;
    struct arena arena;
    arena_init(&arena, 0);
    TEXT_FORMAT(service_name, "%.*s", dash != NULL ? (int)(dash - name) : MODEL_NAME_CHARS_MAX,
                name);
    const struct service *service = find_service(api, namespace_name, service_name, &arena);
    bool exists = index < endpoints_slices_count(api, service);
    if (exists)
        endpoints_slice_name(service, index, &own_name);
    json_t *found = exists && string_equal(buf_text(&own_name), name)
                        ? with_revision(endpoints_present_slice(api, service, index))
                        : NULL;
    arena_fini(&arena);
    return found;
}

json_t *endpointslices_find(struct api *api, const char *namespace_name, const char *name)
{
    json_t *written = find_written(api, &model_kind_endpointslice, namespace_name, name);
    return written != NULL ? written : find_generated_slice(api, namespace_name, name);
}

/* ---- Writes */

/* Warns about the first address in the Service range, which the Service table skips. `groups` is
 * the `subsets` of an Endpoints object or the `endpoints` of a slice. */
static void check_endpoint_ips(struct api_request *request, const json_t *groups)
{
    char warning[128];
    const struct number_range range = core_service_range(request->api->host.core);
    for (size_t i = 0; i < json_array_size(groups); i++) {
        const json_t *addresses = json_object_get(json_array_get(groups, i), "addresses");
        JSON_ARRAY_FOREACH (address, addresses) {
            const char *text =
                json_is_string(address) ? json_text(address) : field_text(address, "ip");
            if (!model_service_range_contains(range, model_ipv4_parse(text)))
                continue;
            TEXT_FORMAT(warning,
                        "'%s' is in the Service range and gets no traffic; use the address of "
                        "one of the Service's endpoints",
                        text);
            respond_warning(request, warning);
            return;
        }
    }
}

bool endpoints_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    const char *name = field_text(json, "metadata.name");
    check_endpoint_ips(request, json_object_get(json, "subsets"));
    if (!is_generated(request->api, path->namespace_name, name))
        return true;
    if (model_service_is_api(path->namespace_name, name))
        respond_failure(request, 403, "Forbidden", NULL,
                        "endpoints \"%s\" is built in and cannot be changed", name);
    else
        respond_failure(request, 422, "Invalid", NULL,
                        "metadata.name: Service %s has a selector, so its endpoints are generated; "
                        "remove its spec.selector to manage them manually",
                        name);
    return false;
}

bool endpointslices_choose(struct api_request *request, const struct resource_path *path,
                           json_t *json)
{
    const char *name = field_text(json, "metadata.name");
    check_endpoint_ips(request, json_object_get(json, "endpoints"));
    json_auto_t *written =
        find_written(request->api, &model_kind_endpointslice, path->namespace_name, name);
    json_t *generated =
        written == NULL ? find_generated_slice(request->api, path->namespace_name, name) : NULL;
    if (generated != NULL)
        respond_failure(request, 409, "AlreadyExists", NULL,
                        "endpointslices.discovery.k8s.io \"%s\" already exists: it is generated by "
                        "the cluster; use another name",
                        name);
    json_decref(generated);
    return generated == NULL;
}

/* ---- Watch notifications */

/* Records a change to a generated object. `exists` is true if the object exists now. */
static void note(struct api *api, enum model_kind kind, const char *namespace_name,
                 const char *name, bool exists)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (!model_key_set(&key, kind, namespace_name, name))
        return;
    model_key_format(&key, text);
    uint64_t hash = note_key_hash(api, text);
    bool was = keyset_has(&api->endpoints, hash);
    if (exists != was)
        keyset_set(&api->endpoints, hash, exists);
    if (api->services_known && (exists || was))
        change_note(api, text,
                    !exists ? EFFECT_VANISHED
                    : was   ? EFFECT_CHANGED
                            : EFFECT_APPEARED,
                    (struct bytes){.data = NULL});
}

static bool note_service(void *context, const struct service *service)
{
    struct api *api = context;
    size_t count = endpoints_slices_count(api, service);
    note(api, MODEL_KIND_ENDPOINTS, service->namespace_name, service->name,
         endpoints_are_generated(service));
    for (size_t i = 0; i < ENDPOINTS_SLICES_MAX; i++) {
        buf_auto_t name = BUF_INIT;
        endpoints_slice_name(service, i, &name);
        note(api, MODEL_KIND_ENDPOINTSLICE, service->namespace_name, buf_text(&name), i < count);
    }
    /* The Service's addresses and conditions may have changed as well. */
    struct model_key key;
    if (api->services_known &&
        model_key_set(&key, MODEL_KIND_SERVICE, service->namespace_name, service->name) &&
        core_get(api->host.core, MODEL_KEY_TEXT(&key)) != NULL)
        change_recheck(api, MODEL_KEY_TEXT(&key));
    return true;
}

void endpoints_note_written(struct api *api, const char *text)
{
    struct model_key key;
    const struct service *service = model_key_parse(text, &key)
                                        ? services_find(table_of(api), key.namespace_name, key.name)
                                        : NULL;
    if (service != NULL)
        (void)note_service(api, service);
}

void endpoints_note_api_service(struct api *api)
{
    struct arena arena;
    arena_init(&arena, 0);
    const struct service *service = api_service_build(api->host.core, &arena);
    if (service->revision != api->api_service_hash || !api->services_known) {
        api->api_service_hash = service->revision;
        (void)note_service(api, service);
    }
    arena_fini(&arena);
}

void endpoints_note_services(struct api *api)
{
    const struct services *services = core_services(api->host.core);
    if (!services_each_changed(services, api->services_revision, note_service, api))
        services_each(services, NULL, note_service, api);
    endpoints_note_api_service(api);
    api->services_revision = services_revision(services);
    extensions_note_services(api);
    api->services_known = true;
    api->host.wake(api->host.context);
}
