/* Adds what a container runs with to its status: its resources, its mounts and its user. */
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/sizes.h"
#include "src/api/pods/pod_status.h"

/* Returns the container's resources with `size`, which may be NULL, as a new reference. */
static json_t *resources_with(const json_t *container, const struct wire_container_size *size)
{
    json_t *resources = json_object_get(container, "resources");
    if (size == NULL)
        return resources != NULL ? json_incref(resources) : json_object();
    json_auto_t *sized =
        json_pack("{s:o}", "resources", resources != NULL ? json_incref(resources) : json_object());
    model_container_set_size(sized, CONTAINER_SIZE_OF(*size));
    return json_incref(json_object_get(sized, "resources"));
}

static void add_resources(const struct wire_container_status *status,
                          const struct wire_container_size *allocated, const json_t *container,
                          json_t *json)
{
    json_auto_t *granted = resources_with(container, allocated);
    json_object_set(json, "allocatedResources", json_object_get(granted, "requests"));
    json_object_set_new(json, "resources",
                        status->has_size ? resources_with(container, &status->size)
                                         : json_incref(granted));
}

static void add_mounts(const json_t *container, bool has_recursion, json_t *json)
{
    JSON_ARRAY_FOREACH (mount, json_object_get(container, "volumeMounts")) {
        const char *mode = field_text(mount, "recursiveReadOnly");
        const bool is_recursive =
            string_equal(mode, "Enabled") || (has_recursion && string_equal(mode, "IfPossible"));
        json_t *shown = json_pack("{s:O*, s:O*}", "name", json_object_get(mount, "name"),
                                  "mountPath", json_object_get(mount, "mountPath"));
        if (field_true(mount, "readOnly"))
            json_object_update_new(shown,
                                   json_pack("{s:b, s:s}", "readOnly", 1, "recursiveReadOnly",
                                             is_recursive ? "Enabled" : "Disabled"));
        json_append_to(json, "volumeMounts", shown);
    }
}

/* Converts "UID GID GROUP...". */
static json_t *user_status(struct bytes user)
{
    MEM_AUTO char *text = mem_strndup((const char *)user.data, user.size_bytes);
    char *at = text;
    const json_int_t uid = (uint32_t)strtoul(at, &at, 10), gid = (uint32_t)strtoul(at, &at, 10);
    json_t *groups = json_array();
    while (*at == ' ')
        json_array_append_new(groups, json_integer((uint32_t)strtoul(at + 1, &at, 10)));
    return json_pack("{s:{s:I, s:I, s:o}}", "linux", "uid", uid, "gid", gid, "supplementalGroups",
                     groups);
}

void container_details_add(const struct wire_container_status *status,
                           const struct wire_container_size *allocated, const json_t *container,
                           const struct wire_member *node, json_t *json)
{
    add_resources(status, allocated, container, json);
    add_mounts(container, node != NULL && node->has_recursive_read_only, json);
    if (status->user.size_bytes > 0)
        json_object_set_new(json, "user", user_status(status->user));
}
