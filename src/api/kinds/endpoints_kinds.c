/* API handlers for Endpoints and EndpointSlices. Lists contain the generated objects, followed by
 * the user-written ones. A Service with a selector gets generated Endpoints. For other Services,
 * the user writes Endpoints or EndpointSlices. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "endpoints.h"
#include "kinds.h"
#include "model/encoding/json_field.h"

static const struct services *table_of(struct api *api)
{
    return core_services(api->host.core);
}

static bool has_generated_endpoints(const struct service *service)
{
    return service != NULL && service->spec != NULL &&
           service->spec->type != MODEL_SERVICE_EXTERNAL_NAME && service->spec->selector.count > 0;
}

static size_t generated_slices_count(const struct service *service)
{
    return service != NULL && service->spec != NULL && service->generates_slices
               ? endpoints_slices_count(service)
               : 0;
}

static size_t generated_endpoints_count(const struct service *service)
{
    return has_generated_endpoints(service) ? 1 : 0;
}

/* Returns the user-written object with this name, or NULL. */
static json_t *find_written(struct api *api, const struct model_kind_info *kind,
                            const char *namespace_name, const char *name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct core_object object;
    return model_key_set(&key, kind->kind, namespace_name, name) &&
                   core_object(api->host.core, model_key_format(&key, text), &object)
               ? present_object(api, &object, kind)
               : NULL;
}

/* ---- Lists */

struct listing {
    struct api *api;
    struct list_cursor *cursor;
    list_item add;
    void *context;
    json_t *(*present)(struct api *api, const struct service *service, size_t index);
    size_t (*count)(const struct service *service);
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

static bool add_items(void *context, const struct service *service)
{
    struct listing *listing = context;
    size_t count = listing->count(service);
    for (size_t i = 0; i < count && !listing->stopped; i++) {
        if (!is_after_cursor(listing->cursor, service, i))
            continue;
        listing->stopped =
            !listing->add(listing->context, listing->present(listing->api, service, i));
        if (!listing->stopped)
            (void)snprintf(listing->cursor->after, sizeof(listing->cursor->after), "%s/%s %zu",
                           service->namespace_name, service->name, i);
    }
    return !listing->stopped;
}

/* Adds a user-written object to the list, unless it is an Endpoints object whose Service now has a
 * selector. */
static bool add_written(void *context, json_t *item)
{
    const struct listing *listing = context;
    bool hidden = item != NULL && listing->count == generated_endpoints_count &&
                  has_generated_endpoints(services_find(table_of(listing->api),
                                                        field_text(item, "metadata.namespace"),
                                                        field_text(item, "metadata.name")));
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
        services_each(table_of(listing->api), namespace_name[0] != '\0' ? namespace_name : NULL,
                      add_items, listing);
    if (listing->stopped)
        return false;
    if (listing->cursor->part == 0)
        *listing->cursor = (struct list_cursor){.part = 1};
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
                              .count = generated_slices_count};
    return each(&listing, &model_kind_endpointslice, namespace_name);
}

/* ---- Lookup by name */

json_t *endpoints_find(struct api *api, const char *namespace_name, const char *name)
{
    const struct service *service = services_find(table_of(api), namespace_name, name);
    return has_generated_endpoints(service)
               ? endpoints_present(api, service, 0)
               : find_written(api, &model_kind_endpoints, namespace_name, name);
}

/* Finds a generated slice by a name such as "web-0". */
static json_t *find_generated_slice(struct api *api, const char *namespace_name, const char *name)
{
    char service_name[MODEL_NAME_CHARS_MAX + 1];
    const char *dash = strrchr(name, '-');
    if (dash == NULL || dash[1] < '0' || dash[1] > '9' || strlen(dash) > 4)
        return NULL;
    (void)snprintf(service_name, sizeof(service_name), "%.*s", (int)(dash - name), name);
    const struct service *service = services_find(table_of(api), namespace_name, service_name);
    size_t index = strtoul(dash + 1, NULL, 10);
    return index < generated_slices_count(service) ? endpoints_present_slice(api, service, index)
                                                   : NULL;
}

json_t *endpointslices_find(struct api *api, const char *namespace_name, const char *name)
{
    json_t *written = find_written(api, &model_kind_endpointslice, namespace_name, name);
    return written != NULL ? written : find_generated_slice(api, namespace_name, name);
}

/* ---- Writes */

bool endpoints_choose(struct api_connection *connection, const struct resource_path *path,
                      json_t *json)
{
    const char *name = field_text(json, "metadata.name");
    if (!has_generated_endpoints(
            services_find(table_of(connection->api), path->namespace_name, name)))
        return true;
    respond_failure(connection, 422, "Invalid", NULL,
                    "metadata.name: Service %s has a selector, so its endpoints are generated; "
                    "remove its spec.selector to manage them manually",
                    name);
    return false;
}

bool endpointslices_choose(struct api_connection *connection, const struct resource_path *path,
                           json_t *json)
{
    const char *name = field_text(json, "metadata.name");
    json_t *written =
        find_written(connection->api, &model_kind_endpointslice, path->namespace_name, name);
    json_t *generated =
        written == NULL ? find_generated_slice(connection->api, path->namespace_name, name) : NULL;
    if (generated != NULL)
        respond_failure(connection, 409, "AlreadyExists", NULL,
                        "endpointslices.discovery.k8s.io \"%s\" already exists: it is generated by "
                        "the cluster; use another name",
                        name);
    json_decref(written);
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
    (void)model_key_format(&key, text);
    uint64_t hash = hash64(text, strlen(text), 0);
    bool was = keyset_has(&api->endpoints, hash);
    if (exists != was)
        keyset_set(&api->endpoints, hash, exists);
    if (api->services_known && (exists || was))
        (void)change_note(api, text,
                          !exists ? EFFECT_VANISHED
                          : was   ? EFFECT_CHANGED
                                  : EFFECT_APPEARED,
                          (struct bytes){.data = NULL});
}

static bool note_service(void *context, const struct service *service)
{
    struct api *api = context;
    size_t count = generated_slices_count(service);
    note(api, MODEL_KIND_ENDPOINTS, service->namespace_name, service->name,
         has_generated_endpoints(service));
    for (size_t i = 0; i < ENDPOINTS_SLICES_MAX; i++) {
        struct buf name = BUF_INIT;
        buf_printf(&name, "%s-%zu", service->name, i);
        note(api, MODEL_KIND_ENDPOINTSLICE, service->namespace_name, buf_text(&name), i < count);
        buf_fini(&name);
    }
    /* The Service's node list or address may have changed as well. */
    if (api->services_known && service->spec != NULL &&
        (service->spec->type == MODEL_SERVICE_LOAD_BALANCER || service->address_taken ||
         service->port_taken)) {
        char text[MODEL_KEY_TEXT_BYTES_MAX];
        struct model_key key;
        if (model_key_set(&key, MODEL_KIND_SERVICE, service->namespace_name, service->name))
            (void)change_note(api, model_key_format(&key, text), EFFECT_CHANGED,
                              (struct bytes){.data = NULL});
    }
    return true;
}

void api_services_changed(struct api *api)
{
    const struct services *services = core_services(api->host.core);
    if (!services_each_changed(services, api->services_revision, note_service, api))
        services_each(services, NULL, note_service, api);
    api->services_revision = services_revision(services);
    api->services_known = true;
}
