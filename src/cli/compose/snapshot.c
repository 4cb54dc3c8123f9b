/* Saves a converted project as JSON, and restores it. The entry of a workload also describes its
 * service. Dependencies are named, because their indexes differ between snapshots. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/kind.h"
#include "src/cli/compose/source.h"

#define SNAPSHOT_SERVICES_MAX 1000 /* Ordering the services takes quadratic time. */
/* A snapshot may be forged, and the names of its services are printed. */
#define SERVICE_NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static const struct model_kind_info *snapshot_kind(const json_t *object)
{
    const struct model_kind_info *kind =
        model_kind_find_api(field_text(object, "apiVersion"), field_text(object, "kind"));
    return kind == NULL || kind->holds_data || kind->owns_volume_data ? NULL : kind;
}

static json_t *save_service(const struct compose_service *service)
{
    json_t *dependencies = json_object(), *endpoints = json_array();
    for (size_t i = 0; i < service->dependencies_count; i++) {
        const struct compose_dependency *item = &service->dependencies[i];
        put(dependencies, service->project->services[item->service].name,
            json_pack("{s:i, s:b, s:b}", "condition", (int)item->condition, "required",
                      item->required, "restart", item->restart));
    }
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct compose_endpoint *item = &service->endpoints[i];
        push(endpoints,
             json_pack("{s:s*, s:s*, s:s*, s:i, s:i, s:b, s:b}", "address", item->address, "host",
                       item->host, "path", item->path, "port", item->port, "containerPort",
                       item->container_port, "udp", item->udp, "https", item->https));
    }
    return json_pack("{s:s, s:o, s:o}", "service", service->name, "dependencies", dependencies,
                     "endpoints", endpoints);
}

json_t *compose_snapshot_key(const json_t *object)
{
    return json_sprintf("%s/%s", field_text(object, "kind"), field_text(object, "metadata.name"));
}

json_t *compose_project_snapshot(const struct compose_project *project)
{
    json_t *snapshot = json_object();
    JSON_ARRAY_FOREACH (object, project->objects) {
        if (snapshot_kind(object) == NULL)
            continue;
        size_t i = 0;
        while (i < project->services_count && project->services[i].workload != object)
            i++;
        json_t *entry =
            i < project->services_count ? save_service(&project->services[i]) : json_object();
        json_auto_t *key = compose_snapshot_key(object);
        put(entry, "object", json_deep_copy(object));
        put(snapshot, json_text(key), entry);
    }
    return snapshot;
}

/* ---- Restoring */

/* `order` maps the names of the services that were restored earlier to their indexes. */
static void restore_service(struct compose_project *project, const json_t *entry, json_t *order)
{
    json_t *dependencies = json_object_get(entry, "dependencies");
    const json_t *endpoints = json_object_get(entry, "endpoints");
    struct compose_service service = {
        .name = field_text(entry, "service"),
        .workload = json_object_get(entry, "object"),
        .dependencies =
            MEM_NEW_ARRAY(struct compose_dependency, json_object_size(dependencies) + 1),
        .endpoints = MEM_NEW_ARRAY(struct compose_endpoint, json_array_size(endpoints) + 1),
        .project = project};
    JSON_OBJECT_FOREACH (name, item, dependencies) {
        int64_t condition = field_number(item, "condition", COMPOSE_STARTED);
        if (has_key(order, name) && condition >= COMPOSE_STARTED && condition <= COMPOSE_COMPLETED)
            service.dependencies[service.dependencies_count++] = (struct compose_dependency){
                .service = (size_t)json_integer_value(json_object_get(order, name)),
                .condition = (enum compose_condition)condition,
                .required = field_true(item, "required"),
                .restart = field_true(item, "restart")};
    }
    JSON_ARRAY_FOREACH (item, endpoints)
        service.endpoints[service.endpoints_count++] = (struct compose_endpoint){
            .host = has_key(item, "host") ? field_text(item, "host") : NULL,
            .path = has_key(item, "host") ? field_text(item, "path") : NULL,
            .address = has_key(item, "address") ? field_text(item, "address") : NULL,
            .port = (uint16_t)field_number(item, "port", 0),
            .container_port = (uint16_t)field_number(item, "containerPort", 0),
            .udp = field_true(item, "udp"),
            .https = field_true(item, "https")};
    put(order, service.name, json_integer((json_int_t)project->services_count));
    project->services[project->services_count++] = service;
}

/* Returns the first of the `remaining` entries that depends on none of them. A mix of snapshots can
 * have a cycle, in which case any entry will do. */
static json_t *next_to_restore(json_t *remaining)
{
    JSON_OBJECT_FOREACH (name, entry, remaining) {
        bool is_blocked = false;
        JSON_OBJECT_FOREACH (other, unused, json_object_get(entry, "dependencies"))
            is_blocked = is_blocked || has_key(remaining, other);
        if (!is_blocked)
            return entry;
    }
    return json_object_iter_value(json_object_iter(remaining));
}

/* Adds the entry's object. Adds the entry to `services` if it is that of a workload. */
static bool restore_object(struct compose_project *project, json_t *entry, json_t *services)
{
    json_t *object = json_object_get(entry, "object");
    const struct model_kind_info *kind = snapshot_kind(object);
    const json_t *label =
        json_object_get(field_at(object, "metadata.labels"), COMPOSE_LABEL_PROJECT);
    if (kind == NULL || !string_equal(json_text(label), project->label) ||
        json_object_size(services) == SNAPSHOT_SERVICES_MAX)
        return false;
    push(project->objects, json_incref(object));
    if (!compose_is_workload(kind))
        return true;
    const char *name = field_text(entry, "service");
    bool is_valid = !has_key(services, name) && name[strspn(name, SERVICE_NAME_CHARS)] == '\0';
    put(services, name, json_incref(entry));
    return is_valid;
}

struct compose_project *compose_project_restore(const char *label, const json_t *snapshot)
{
    struct compose_project *project = MEM_NEW(struct compose_project);
    json_t *services = json_object(), *order = json_object(), *entry = NULL;
    const char *key = NULL;
    project->source = source_new(&(struct compose_options){.err = NULL});
    project->name = project->label = json_text(source_keep(project->source, json_string(label)));
    project->objects = json_array();
    json_t *entries = source_keep(project->source, json_deep_copy(snapshot));
    bool is_valid = json_object_size(entries) > 0;
    json_object_foreach(entries, key, entry)
    {
        is_valid = is_valid && restore_object(project, entry, services);
    }
    project->services = MEM_NEW_ARRAY(struct compose_service, json_object_size(services) + 1);
    while ((entry = next_to_restore(services)) != NULL) {
        restore_service(project, entry, order);
        json_object_del(services, field_text(entry, "service"));
    }
    json_decref(services);
    json_decref(order);
    if (!is_valid)
        compose_project_free(project);
    return is_valid ? project : NULL;
}
