/* Converts legacy discovery documents to apidiscovery.k8s.io/v2 (KEP-3352), which describes all
 * groups in one response. kubectl then needs two requests instead of one for each group version. */
#include "src/api/read/aggregated_discovery.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/encoding/json_field.h"
#include "src/api/request/media_types.h"

bool aggregated_discovery_is_wanted(const struct api_request *request)
{
    static const char *const parameters[] = {"g=apidiscovery.k8s.io", "v=v2",
                                             "as=APIGroupDiscoveryList"};
    char range[MEDIA_RANGE_BYTES_MAX];
    for (const char *accept = buf_text(&request->accept); media_range_next(&accept, range);) {
        if (strstr(range, "application/json") == NULL)
            continue;
        bool matches = true;
        for (size_t i = 0; i < ARRAY_LENGTH(parameters); i++)
            matches = matches && media_range_has(range, parameters[i]);
        if (matches || strstr(range, "as=") == NULL)
            return matches;
    }
    return false;
}

/* Returns the type of an entry's responses. It has a group and a version only if they differ from
 * those of the list. */
static json_t *response_kind(const json_t *entry)
{
    return json_pack("{s:s, s:s, s:s}", "group", field_text(entry, "group"), "version",
                     field_text(entry, "version"), "kind", field_text(entry, "kind"));
}

static json_t *resource_of(const json_t *entry)
{
    return json_pack("{s:s, s:o, s:s, s:s, s:O, s:O*, s:O*}", "resource", field_text(entry, "name"),
                     "responseKind", response_kind(entry), "scope",
                     json_is_true(json_object_get(entry, "namespaced")) ? "Namespaced" : "Cluster",
                     "singularResource", field_text(entry, "singularName"), "verbs",
                     json_object_get(entry, "verbs"), "shortNames",
                     json_object_get(entry, "shortNames"), "categories",
                     json_object_get(entry, "categories"));
}

/* Returns the resource that an entry is or belongs to, and adds it if it is new. The metrics APIs
 * list subresources without their resource, which then has no kind. */
static json_t *find_resource(json_t *resources, json_t *by_name, const json_t *entry)
{
    const char *name = field_text(entry, "name");
    const size_t length = strcspn(name, "/");
    json_t *resource = json_object_getn(by_name, name, length);
    if (resource != NULL)
        return resource;
    resource = json_pack("{s:s%, s:s, s:s, s:[]}", "resource", name, length, "scope",
                         field_true(entry, "namespaced") ? "Namespaced" : "Cluster",
                         "singularResource", "", "verbs");
    json_object_setn(by_name, name, length, resource);
    json_array_append_new(resources, resource);
    return resource;
}

json_t *aggregated_discovery_version(const char *version, json_t *entries)
{
    json_t *resources = json_array(), *by_name = json_object();
    JSON_ARRAY_FOREACH (entry, entries) {
        const char *slash = strchr(field_text(entry, "name"), '/');
        json_t *parent = find_resource(resources, by_name, entry);
        if (slash == NULL) {
            json_object_update_new(parent, resource_of(entry));
            continue;
        }
        json_append_to(parent, "subresources",
                       json_pack("{s:s, s:o, s:O}", "subresource", slash + 1, "responseKind",
                                 response_kind(entry), "verbs", json_object_get(entry, "verbs")));
    }
    json_decref(by_name);
    json_decref(entries);
    return json_pack("{s:s, s:o, s:s}", "version", version, "resources", resources, "freshness",
                     "Current");
}

json_t *aggregated_discovery_group(const char *name, json_t *versions)
{
    return json_pack("{s:{s:s*}, s:o}", "metadata", "name", name[0] != '\0' ? name : NULL,
                     "versions", versions);
}

json_t *aggregated_discovery_list(json_t *groups)
{
    return json_pack("{s:s, s:s, s:{}, s:o}", "kind", "APIGroupDiscoveryList", "apiVersion",
                     "apidiscovery.k8s.io/v2", "metadata", "items", groups);
}
