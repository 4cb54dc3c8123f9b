#include "src/api/volumes/only_copy_check.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/harm.h"
#include "model/object/volume_attachment.h"
#include "shoal/volume_replicas.h"
#include "src/api/lookup/lookup.h"
#include "src/api/volumes/bindings.h"

/* Maximum total length of the volume names in the error message, so that the advice after them is
 * not truncated. */
#define NAMES_BYTES_MAX 400
/* Maximum volumes without a replica that a removal describes. That many fill a terminal. */
#define DESCRIBED_MAX 50

struct search {
    struct api *api;
    uint64_t node; /* The node that leaves or is removed. */
    json_t *found; /* Maps a volume name to its description. */
    size_t bound_count, replicated_count, replicas_count;
};

/* Returns true if the node has a replica of a volume whose node is down. */
static bool has_needed_replica(const struct search *search, const char *pvc_key,
                               const struct model_binding *binding)
{
    const struct core *core = search->api->host.core;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_member member;
    struct model_replica replica;
    return model_replica_key(pvc_key, binding->claim_uid, search->node, key) &&
           MODEL_REPLICA_OF(core_get(core, key), &replica) && replica.instant_wall_ms != 0 &&
           (!core_member(core, binding->node, &member) || member.status != CORE_MEMBER_ALIVE);
}

static void note_pvc(struct search *search, const struct store_object *pvc)
{
    struct model_binding binding;
    struct model_key key;
    struct model_replication plan;
    if (!binding_find(search->api, pvc, &binding) || binding.anywhere ||
        !model_key_parse(pvc->key, &key))
        return;
    bool is_here = binding.node == search->node || binding.moving_to == search->node;
    if (!is_here && !has_needed_replica(search, pvc->key, &binding))
        return;
    json_object_set_new(search->found, binding.volume,
                        json_sprintf("persistentvolumeclaim %s/%s", key.namespace_name, key.name));
    search->bound_count += is_here;
    search->replicas_count += !is_here;
    search->replicated_count += is_here &&
                                core_volume_replication(search->api->host.core, pvc, &plan) &&
                                plan.nodes_count > 0;
}

/* Records a volume whose data would be lost if this node left, unless the volume is due for
 * deletion. */
static void note_volume(struct search *search, const json_t *volume)
{
    const char *name = field_text(volume, "name"), *state = field_text(volume, "state");
    struct model_key key;
    if (json_object_get(search->found, name) != NULL || STRING_IS_ONE_OF(state, "Moved", "Deleted"))
        return;
    json_object_set_new(search->found, name,
                        model_key_parse(field_text(volume, "claim"), &key)
                            ? json_sprintf("unbound volume %s (formerly of %s/%s)", name,
                                           key.namespace_name, key.name)
                            : json_sprintf("unbound volume %s", name));
}

static void explain(const struct search *search, const json_t *volumes, struct buf *why)
{
    size_t count = json_array_size(volumes), i = 0;
    buf_printf(why, "node %s cannot leave, because it %s the only %scopy of ",
               search->api->host.node_name, search->replicas_count > 0 ? "may have" : "has",
               search->replicated_count > 0 ? "current " : "");
    for (; i < count && why->size_bytes < NAMES_BYTES_MAX; i++)
        buf_printf(why, "%s%.320s", i > 0 ? ", " : "", json_text(json_array_get(volumes, i)));
    if (i < count)
        buf_printf(why, " and %zu more (see `shoal volume list -A`)", count - i);
    buf_append_text(why, ".");
    if (search->bound_count > 0)
        buf_append_text(why, " `shoal node leave --move-volumes` moves PVCs to other nodes first.");
    if (search->replicated_count > 0)
        buf_append_text(
            why, " A PVC moves to the node of its replica, which needs only the latest changes.");
    if (search->replicas_count > 0)
        buf_append_text(why, " If a PVC's node is down, run `shoal node remove` for it first.");
    if (search->bound_count + search->replicas_count < count)
        buf_append_text(why, " To move an unbound volume, bind it with `shoal volume adopt`.");
    buf_append_text(why, " `shoal node leave --keep-volumes` leaves the data on the node's disk.");
}

json_t *stranded_find(struct api *api, const json_t *disk, struct buf *why)
{
    struct search search = {.api = api, .node = relay_self(api), .found = json_object()};
    const json_t *present = field_at(disk, "volumes");
    json_t *volumes = json_array();
    CORE_OBJECTS_FOREACH (object, api->host.core,
                          MODEL_KEY_PREFIX(&model_kind_persistentvolumeclaim, NULL))
        note_pvc(&search, object);
    JSON_ARRAY_FOREACH (item, present)
        note_volume(&search, item);
    JSON_OBJECT_FOREACH (name, description, search.found)
        json_array_append(volumes, description);
    if (json_array_size(volumes) > 0)
        explain(&search, volumes, why);
    json_decref(search.found);
    return volumes;
}

/* ---- Removing a node that is down */

struct removal_search {
    struct search common; /* `found` maps a volume name to a cause. */
    const char *name;     /* The node's name. */
};

static json_t *cause_of(const char *reason, const char *key, json_t *sentence)
{
    return json_pack("{s:s, s:s, s:o}", "reason", reason, "field", key, "message", sentence);
}

static json_t *describe_bound(struct removal_search *search, const struct store_object *pvc,
                              const struct model_key *key)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    const struct core *core = search->common.api->host.core;
    struct model_replica replica;
    struct core_member member;
    const char *replica_node = "";
    if (model_replica_key(pvc->key, pvc->uid, 0, prefix))
        CORE_OBJECTS_FOREACH (object, core, prefix)
            if (MODEL_REPLICA_OF(object, &replica) && replica.instant_wall_ms != 0 &&
                core_member(core, replica.node, &member) && member.status == CORE_MEMBER_ALIVE) {
                replica_node = replica.node_name;
                break;
            }
    if (replica_node[0] == '\0')
        return cause_of(MODEL_CAUSE_STRANDED, pvc->key,
                        json_sprintf("node %s has the only copy of persistentvolumeclaim %s/%s; "
                                     "its pods wait until the node returns, or until `shoal volume "
                                     "restore` brings back a backup",
                                     search->name, key->namespace_name, key->name));
    return cause_of(MODEL_CAUSE_REPLICATED, pvc->key,
                    json_sprintf("node %s has the only current copy of persistentvolumeclaim "
                                 "%s/%s, and %s has a replica",
                                 search->name, key->namespace_name, key->name, replica_node));
}

static void note_removed_pvc(struct removal_search *search, const struct store_object *pvc)
{
    struct model_binding binding;
    struct model_key key;
    json_t *cause = json_null(); /* Marks the volume as bound, but not stranded. */
    if (!binding_find(search->common.api, pvc, &binding) || !model_key_parse(pvc->key, &key))
        return;
    if (!binding.anywhere && binding.node == search->common.node)
        cause = describe_bound(search, pvc, &key);
    else if (!binding.anywhere && has_needed_replica(&search->common, pvc->key, &binding))
        cause = cause_of(MODEL_CAUSE_STRANDED, pvc->key,
                         json_sprintf("node %s has a replica of persistentvolumeclaim %s/%s, whose "
                                      "own node is down too",
                                      search->name, key.namespace_name, key.name));
    json_object_set_new(search->common.found, binding.volume, cause);
}

/* Returns the node that a provisioned PersistentVolume's affinity names, or "". */
static const char *provisioned_node(const struct kube_persistent_volume *volume)
{
    if (string_equal(volume->spec->csi->driver, MODEL_VOLUME_DRIVER))
        KUBE_FOREACH (term, volume->spec->node_affinity->required->node_selector_terms)
            KUBE_FOREACH (expression, term->match_expressions)
                return expression->values.count > 0 ? expression->values.items[0] : "";
    return "";
}

/* Records a PersistentVolume that Shoal keeps on the node although no PVC uses it. */
static void note_retained(struct removal_search *search, const struct store_object *object)
{
    const struct kube_persistent_volume *volume = KUBE_OF(persistent_volume, object);
    const char *name = volume->metadata->name;
    if (json_object_get(search->common.found, name) == NULL &&
        volume->spec->persistent_volume_reclaim_policy == KUBE_RECLAIM_RETAIN &&
        string_equal(provisioned_node(volume), search->name))
        json_object_set_new(
            search->common.found, name,
            cause_of(MODEL_CAUSE_STRANDED, object->key,
                     json_sprintf("node %s has the only copy of the retained persistentvolume %s",
                                  search->name, name)));
}

static void note_pinned(struct removal_search *search, const struct store_object *pv)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    if (model_volume_pinned_node(KUBE_OF(persistent_volume, pv), name) == search->common.node)
        json_object_set_new(
            search->common.found, pv->key,
            cause_of(MODEL_CAUSE_PINNED, pv->key,
                     json_sprintf("node %s may still have persistentvolume %s mounted; the removal "
                                  "lets another node "
                                  "mount it, which corrupts it unless %s is powered off",
                                  name, model_key_name(pv->key), name)));
}

json_t *stranded_by_removal(struct api *api, uint64_t node, const char *name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct removal_search search = {.common = {.api = api, .node = node, .found = json_object()},
                                    .name = name};
    json_t *causes = json_array();
    size_t count = 0;
    CORE_OBJECTS_FOREACH (object, api->host.core,
                          model_key_prefix(&model_kind_persistentvolume, NULL, prefix))
        note_pinned(&search, object);
    CORE_OBJECTS_FOREACH (object, api->host.core,
                          model_key_prefix(&model_kind_persistentvolumeclaim, NULL, prefix))
        note_removed_pvc(&search, object);
    CORE_OBJECTS_FOREACH (object, api->host.core,
                          model_key_prefix(&model_kind_persistentvolume, NULL, prefix))
        note_retained(&search, object);
    JSON_OBJECT_FOREACH (volume, cause, search.common.found) {
        if (string_equal(field_text(cause, "reason"), MODEL_CAUSE_REPLICATED) ||
            (json_is_object(cause) && count++ < DESCRIBED_MAX))
            json_array_append(causes, cause);
    }
    if (count > DESCRIBED_MAX)
        json_array_append_new(
            causes, cause_of(MODEL_CAUSE_STRANDED, "",
                             json_sprintf("the removal of node %s affects %zu more volumes", name,
                                          count - DESCRIBED_MAX)));
    json_decref(search.common.found);
    return causes;
}
