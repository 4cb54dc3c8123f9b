/* Checks whether a volume can move and chooses a target, without changing anything. */
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "model/units/display.h"
#include "src/cli/client/resource.h"
#include "src/cli/volumes/volume.h"
#include "src/cli/volumes/volume_move.h"

void volume_request_path(const struct volume_plan *plan, const char *action, const char *name,
                         struct buf *path)
{
    buf_printf(path, "/shoal/v1/volumes/%s?namespace=", action);
    percent_escape(path, plan->namespace_name);
    percent_append(path, "&claim=", name);
    percent_append(path, "&node=", plan->node);
}

int volume_request(const struct volume_mover *mover, const struct volume_plan *plan,
                   const char *method, const char *action, const char *name, json_t **ret_response,
                   struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_t *response = NULL;
    volume_request_path(plan, action, name, &path);
    int result = client_call_json(mover->client, method, buf_text(&path), NULL, &response, error);
    if (ret_response != NULL)
        *ret_response = response;
    else
        json_decref(response);
    return result;
}

int volume_list_users(const struct volume_mover *mover, const struct volume_plan *plan,
                      json_t **ret_pods, struct error *error)
{
    json_auto_t *pods = NULL;
    if (resource_list(mover->client, &model_kind_pod, plan->namespace_name, &pods, error) < 0)
        return -1;
    *ret_pods = json_array();
    JSON_ARRAY_FOREACH (pod, pods) {
        bool uses = false;
        for (size_t j = 0; j < json_array_size(plan->claims) && !uses; j++)
            uses = volume_is_used(json_array_get(plan->claims, j), pod);
        if (uses && field_text(pod, "spec.nodeName")[0] != '\0')
            json_array_append(*ret_pods, pod);
    }
    return 0;
}

/* Rejects pods without a controller, which would not be recreated. */
static int check_users(const struct volume_mover *mover, const struct volume_plan *plan,
                       struct error *error)
{
    json_auto_t *users = NULL;
    int result = volume_list_users(mover, plan, &users, error);
    for (size_t i = 0; i < json_array_size(users) && result == 0; i++)
        if (json_array_size(field_at(json_array_get(users, i), "metadata.ownerReferences")) == 0)
            result = error_set(error, ERROR_INVALID,
                               "pod/%s uses it and has no controller: delete the pod first and "
                               "apply it again afterward",
                               field_text(json_array_get(users, i), "metadata.name"));
    return result;
}

static int add_companions(const struct volume_mover *mover, json_t *names, struct volume_plan *plan,
                          struct error *error)
{
    JSON_OBJECT_FOREACH (name, unused, names) {
        json_t *claim = NULL;
        if (field_find(plan->claims, "metadata.name", name) != NULL)
            continue;
        if (resource_get(mover->client, &model_kind_persistentvolumeclaim, plan->namespace_name,
                         name, &claim, error) < 0)
            return -1;
        json_array_append_new(plan->claims, claim);
    }
    return 0;
}

static int check_claim(const struct volume_mover *mover, const json_t *claim,
                       struct volume_plan *plan, struct error *error)
{
    json_auto_t *response = NULL;
    int result = volume_request(mover, plan, "GET", "move", field_text(claim, "metadata.name"),
                                &response, error);
    if (result == 0 && field_text(response, "obstacle")[0] != '\0' && !mover->force)
        result = error_set(error, ERROR_CONFLICT, "%s", field_text(response, "obstacle"));
    if (result == 0)
        result = add_companions(mover, field_at(response, "companions"), plan, error);
    return result;
}

/* Finds the node's entry in `disks`. A node that has just failed may still count as alive but have
 * no entry. */
static const json_t *find_disk(const json_t *disks, const char *node, struct error *error)
{
    const json_t *disk = field_find(field_at(disks, "items"), "node", node);
    if (disk == NULL)
        error_set(error, ERROR_UNAVAILABLE, "node %s does not respond: is it down?", node);
    return disk;
}

static int check_space(const json_t *disks, const struct volume_plan *plan, struct error *error)
{
    char needed[MODEL_AMOUNT_TEXT_BYTES_MAX], has[MODEL_AMOUNT_TEXT_BYTES_MAX];
    int64_t size_bytes = 0;
    const json_t *to = find_disk(disks, plan->node, error);
    if (to == NULL)
        return -1;
    JSON_ARRAY_FOREACH (claim, plan->claims) {
        const json_t *from = find_disk(disks, field_text(claim, "status.shoal.node"), error);
        if (from == NULL)
            return -1;
        const char *volume = field_text(claim, "spec.volumeName");
        if (json_object_get(field_at(to, "replicated"), volume) == NULL)
            size_bytes +=
                field_number(field_find(field_at(from, "volumes"), "name", volume), "bytes", 0);
    }
    int64_t available_bytes = field_number(to, "availableBytes", INT64_MAX);
    if (size_bytes < available_bytes)
        return 0;
    return error_set(error, ERROR_NO_SPACE,
                     "not enough disk space: the data takes %s, and node %s can spare %s",
                     model_amount_bytes((uint64_t)size_bytes, needed), plan->node,
                     model_amount_bytes((uint64_t)available_bytes, has));
}

int volume_plan(const struct volume_mover *mover, json_t *claim, const json_t *disks,
                struct volume_plan *plan, struct error *error)
{
    json_decref(plan->claims);
    plan->claims = json_pack("[O]", claim);
    for (size_t i = 0; i < json_array_size(plan->claims); i++) {
        const json_t *next = json_array_get(plan->claims, i);
        if (check_claim(mover, next, plan, error) == 0)
            continue;
        return i == 0
                   ? -1
                   : error_prefix(
                         error,
                         "persistentvolumeclaim/%s has to move too, because the same pod mounts it",
                         field_text(next, "metadata.name"));
    }
    return check_space(disks, plan, error) < 0 ? -1 : check_users(mover, plan, error);
}

/* Removes the best node from `candidates` and returns its name, which points into `disks`. That is
 * the node with the PVC's replica, or else the one with the most free space. */
static const char *take_best(const json_t *disks, const json_t *claim, json_t *candidates)
{
    const json_t *items = field_at(disks, "items"), *best = NULL;
    const char *replica = volume_replica_node(claim);
    if (replica != NULL && json_object_del(candidates, replica) == 0 &&
        (best = field_find(items, "node", replica)) != NULL)
        return field_text(best, "node");
    JSON_ARRAY_FOREACH (disk, items) {
        if (json_object_get(candidates, field_text(disk, "node")) != NULL &&
            field_number(disk, "availableBytes", 0) > field_number(best, "availableBytes", -1))
            best = disk;
    }
    if (best == NULL)
        return NULL;
    json_object_del(candidates, field_text(best, "node"));
    return field_text(best, "node");
}

int volume_plan_anywhere(const struct volume_mover *mover, json_t *claim, const json_t *disks,
                         struct volume_plan *plan, struct error *error)
{
    struct error first = ERROR_INIT;
    json_auto_t *nodes = NULL;
    if (resource_list(mover->client, &model_kind_node, NULL, &nodes, error) < 0)
        return -1;
    json_auto_t *candidates = json_object();
    JSON_ARRAY_FOREACH (node, nodes) {
        if (!field_true(node, "spec.unschedulable"))
            json_object_set_new(candidates, field_text(node, "metadata.name"), json_true());
    }
    json_object_del(candidates, field_text(claim, "status.shoal.node"));
    while ((plan->node = take_best(disks, claim, candidates)) != NULL) {
        struct error failure = ERROR_INIT;
        if (volume_plan(mover, claim, disks, plan, &failure) == 0)
            break;
        if (first.code == ERROR_NONE)
            first = failure;
    }
    if (plan->node != NULL)
        return 0;
    return error_set(error, ERROR_CONFLICT, "cannot move the PVC to any node: %s",
                     first.code != ERROR_NONE ? first.message : "all others are down or cordoned");
}
