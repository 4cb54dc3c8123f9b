/* Creates the PersistentVolumeClaims of a StatefulSet, one per replica and volumeClaimTemplate
 * ("data-db-0"). They outlive their pod and the set, unless persistentVolumeClaimRetentionPolicy
 * specifies:
 *
 * - whenDeleted: Delete. The set owns the PVCs, which are deleted after it
 * (deletion/garbage_collector.c), if the version that was deleted still said so.
 * - whenScaled: Delete. The set marks the PVCs, and deletes a marked one once its replica has been
 * removed and its pod is gone.
 *
 * Either policy applies to a PVC only if the set creates it or has a pod that uses it. A PVC that
 * was retained earlier thus survives a replica that never starts. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "controllers/storage_classes.h"
#include "model/decode/workload.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/annotation.h"
#include "model/object/owner.h"
#include "model/object/storage_class.h"
#include "model/pod/mirror.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/templates/templates.h"
#include "store/lineage.h"

/* Maximum writes per reconciliation. A set may have thousands of replicas. */
#define WRITES_MAX 64
#define RECHECK_MS 500
/* Delay before creating a StatefulSet's PVCs. The user may have applied PVCs along with the set,
 * and those can arrive later. */
#define USERS_FIRST_MS 200
/* The delay counts from the StatefulSet's creation time. If more than this seems to remain, the
 * node that created it has a wrong clock, and the delay is skipped. */
#define USERS_FIRST_MS_MAX 1000
/* Retry interval while the StatefulSet's namespace is deleted. It may have been recreated on
 * another node. */
#define NAMESPACE_WAIT_MS 2000
#define ANNOTATION_MARK   "shoal.dev/delete-when-scaled"
/* The version of the StatefulSet for which the mark was written. */
#define ANNOTATION_MARK_VERSION "shoal.dev/delete-when-scaled-version"
#define HLC_TEXT_BYTES          17
#define MARK_BYTES              (2 * MODEL_UID_TEXT_BYTES + 21)

enum pvc_action {
    PVC_OWN = 1 << 0,
    PVC_DISOWN = 1 << 1,
    PVC_MARK = 1 << 2,
    PVC_UNMARK = 1 << 3,
    PVC_DELETE = 1 << 4,
};

struct pvc_write {
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    unsigned actions; /* Of `enum pvc_action`. */
};

struct claim_sync {
    const struct object_view *view;
    const struct object_writer *writer;
    struct model_workload spec;
    const struct kube_stateful_set_spec *set; /* A copy, which outlasts the writes. */
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint8_t uid[16];
    uint64_t generation, hlc;
    bool deletes_when_deleted, deletes_when_scaled;
    bool is_author;        /* This node wrote the current version of the StatefulSet. */
    struct pvc_write *due; /* Holds up to WRITES_MAX. */
    size_t due_count;
    uint32_t writes_count;
    boot_ms_t again_boot_ms;
};

static void requeue_after(struct claim_sync *claim_sync, uint64_t ms)
{
    claim_sync->again_boot_ms = claim_sync->view->now.boot_ms + ms;
}

static bool has_written_enough(const struct claim_sync *claim_sync)
{
    return claim_sync->writes_count >= WRITES_MAX ||
           object_writer_is_over_budget(claim_sync->writer);
}

static const struct kube_persistent_volume_claim *template_of(const struct claim_sync *claim_sync,
                                                              const char *name)
{
    KUBE_FOREACH (template, claim_sync->set->volume_claim_templates)
        if (string_equal(template->metadata->name, name))
            return template;
    return &kube_persistent_volume_claim_unset;
}

/* ---- Marks and owner references */

/* Formats the annotation that *marks* a PVC for deletion on scale-down. It says that the PVC
 * belonged to a replica in a generation of the StatefulSet whose whenScaled policy was Delete. It
 * contains the UIDs of both, so it applies neither to a later set of the same name nor to a
 * restored copy of the PVC. It is valid only for that generation and the next. A change to Retain
 * thus protects the PVC even if no controller has run to remove the mark. */
static const char *format_pvc_mark(const struct claim_sync *claim_sync,
                                   const struct store_object *pvc, uint64_t generation,
                                   char mark[static MARK_BYTES])
{
    char set_uid[MODEL_UID_TEXT_BYTES], pvc_uid[MODEL_UID_TEXT_BYTES];
    snprintf(mark, MARK_BYTES, "%s/%s/%" PRIu64, model_uid_format(claim_sync->uid, set_uid),
             model_uid_format(pvc->uid, pvc_uid), generation);
    return mark;
}

static bool has_pvc_mark(const struct claim_sync *claim_sync, const struct store_object *pvc,
                         uint64_t generation)
{
    char mark[MARK_BYTES];
    return string_equal(model_pairs_text(&KUBE_METADATA(pvc)->annotations, ANNOTATION_MARK),
                        format_pvc_mark(claim_sync, pvc, generation, mark));
}

/* Returns true if the PVC's mark was written for the current version of the StatefulSet or an
 * ancestor of it. The generation alone does not show that, because both sides of a partition count
 * generations. A mark for a version that has lost to a concurrent one is stale. */
static bool has_mark_of_ancestor(const struct claim_sync *claim_sync,
                                 const struct store_object *pvc)
{
    const char *text = model_pairs_text(&KUBE_METADATA(pvc)->annotations, ANNOTATION_MARK_VERSION);
    uint64_t hlc = 0;
    if (strlen(text) < HLC_TEXT_BYTES)
        (void)model_node_id_parse(text, SIZE_MAX, &hlc);
    return store_descends_from(claim_sync->view->store, claim_sync->key, hlc);
}

static void write_mark(const struct claim_sync *claim_sync, const struct store_object *pvc,
                       bool is_marked)
{
    char mark[MARK_BYTES];
    json_t *json = model_body_parse(pvc->body);
    if (is_marked) {
        model_annotate(json, ANNOTATION_MARK,
                       json_string(format_pvc_mark(claim_sync, pvc, claim_sync->generation, mark)));
        model_annotate(json, ANNOTATION_MARK_VERSION, json_sprintf("%016" PRIx64, claim_sync->hlc));
    } else {
        (void)model_unannotate(json, ANNOTATION_MARK);
        (void)model_unannotate(json, ANNOTATION_MARK_VERSION);
    }
    object_change(claim_sync->writer, json);
}

static void apply_pvc_actions(const struct claim_sync *claim_sync, const char *key,
                              unsigned actions)
{
    if ((actions & (PVC_OWN | PVC_DISOWN)) != 0)
        object_own(claim_sync->writer, key, (actions & PVC_OWN) != 0);
    const struct store_object *pvc = store_object(claim_sync->view->store, key);
    if (pvc != NULL && (actions & (PVC_MARK | PVC_UNMARK)) != 0)
        write_mark(claim_sync, pvc, (actions & PVC_MARK) != 0);
    if ((actions & PVC_DELETE) != 0)
        object_delete(claim_sync->writer, key);
}

/* ---- Missing PVCs */

/* Builds a PVC from its template. As in Kubernetes, the PVC gets the set's selector labels. */
static json_t *pvc_of(const struct claim_sync *claim_sync, const struct model_claim_use *use,
                      const struct model_key *key)
{
    const struct kube_persistent_volume_claim *template = template_of(claim_sync, use->name);
    json_t *pvc = slice_parse(template->json), *metadata = slice_parse(template->metadata->json);
    json_t *labels = json_object();
    KUBE_FOREACH (label, template->metadata->labels)
        json_object_set_new(labels, label.key, json_string(label.value));
    KUBE_FOREACH (label, claim_sync->set->selector->match_labels)
        json_object_set_new(labels, label.key, json_string(label.value));
    json_object_del(metadata, "ownerReferences"); /* The template's are ignored. */
    json_object_set_new(metadata, "labels", labels);
    json_object_set_new(metadata, "name", json_string(key->name));
    json_object_set_new(metadata, "namespace", json_string(key->namespace_name));
    json_object_set_new(pvc, "metadata", metadata);
    const struct control_view *cluster = claim_sync->view->cluster;
    const char *class = model_claim_lacks_class(pvc) ? control_default_class(cluster->store) : NULL;
    if (class != NULL)
        model_spec_set(pvc, "storageClassName", json_string(class));
    return pvc;
}

static void create_replica_pvcs(struct claim_sync *claim_sync, uint32_t ordinal)
{
    for (size_t i = 0; i < claim_sync->spec.claims_count && !has_written_enough(claim_sync); i++) {
        const struct model_claim_use *use = &claim_sync->spec.claims[i];
        struct model_key key;
        char text[MODEL_KEY_TEXT_BYTES_MAX];
        if (!use->per_slot || !model_claim_of_slot(&claim_sync->spec, use, ordinal, &key) ||
            store_object(claim_sync->view->store, model_key_format(&key, text)) != NULL)
            continue;
        object_write_once(claim_sync->writer, pvc_of(claim_sync, use, &key));
        apply_pvc_actions(claim_sync, text,
                          (claim_sync->deletes_when_deleted ? PVC_OWN : 0U) |
                              (claim_sync->deletes_when_scaled ? PVC_MARK : 0U));
        claim_sync->writes_count++;
    }
}

static void create_pvcs(struct claim_sync *claim_sync)
{
    const struct model_workload *spec = &claim_sync->spec;
    uint32_t end = controller_statefulset.slots(spec);
    for (uint32_t i = spec->first_ordinal; i < end && !has_written_enough(claim_sync); i++)
        create_replica_pvcs(claim_sync, i);
    if (has_written_enough(claim_sync))
        requeue_after(claim_sync, RECHECK_MS);
}

/* ---- Existing PVCs */

enum replica_pod {
    REPLICA_POD_NONE,
    REPLICA_POD_OWN,     /* The set has assigned the pod to a node, or adopted it. */
    REPLICA_POD_OTHER,   /* A standalone Pod has the replica's name. */
    REPLICA_POD_UNCLEAR, /* The pod is Pending or waits for a finalizer, or the pods are unknown. */
};

static enum replica_pod pod_of(const struct claim_sync *claim_sync, uint32_t ordinal)
{
    const struct workload_view *set = claim_sync->view->workload;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, "%s/%s/%s-%u", model_kind_pod.plural, claim_sync->spec.namespace_name,
                claim_sync->spec.name, ordinal);
    const struct store_object *pod = store_raw_object(claim_sync->view->store, key);
    if (set != NULL && ordinal < set->slots_count && set->slots[ordinal].count > 0)
        return REPLICA_POD_OWN;
    if (pod != NULL && !model_pod_is_mirror(pod->body))
        return model_is_owned_by(pod->body, claim_sync->uid) ? REPLICA_POD_OWN : REPLICA_POD_OTHER;
    return set == NULL || pod != NULL ? REPLICA_POD_UNCLEAR : REPLICA_POD_NONE;
}

/* Returns true if the set may take a step toward deleting a PVC, and otherwise tries again later.
 * Without a majority, this node's version of the set may yet lose to one that keeps the PVC. */
static bool may_advance(struct claim_sync *claim_sync, bool is_ready)
{
    const bool advances =
        is_ready && !claim_sync->view->lacks_majority && !claim_sync->view->cluster->may_lose;
    if (!advances)
        requeue_after(claim_sync, RECHECK_MS);
    return advances;
}

static unsigned decide_when_deleted(struct claim_sync *claim_sync, const struct store_object *pvc,
                                    uint32_t ordinal)
{
    const bool is_owned = model_is_owned_by(pvc->body, claim_sync->uid);
    if (!claim_sync->deletes_when_deleted)
        return is_owned ? PVC_DISOWN : 0;
    if (is_owned || !controller_wants(&controller_statefulset, &claim_sync->spec, ordinal))
        return 0;
    return may_advance(claim_sync, pod_of(claim_sync, ordinal) == REPLICA_POD_OWN) ? PVC_OWN : 0;
}

/* Returns true if the PVC lacks the set's labels or has another owner, which keeps it alive. */
static bool is_foreign_pvc(const struct claim_sync *claim_sync, const struct store_object *pvc)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    const size_t count = model_owners_of(pvc->body, owners);
    for (size_t i = 0; i < count; i++)
        if (!string_equal(owners[i].key, claim_sync->key))
            return true;
    return !model_selector_matches(claim_sync->spec.selector, &KUBE_METADATA(pvc)->labels);
}

static unsigned decide_when_scaled(struct claim_sync *claim_sync, const struct store_object *pvc,
                                   uint32_t ordinal)
{
    const bool is_recent = has_pvc_mark(claim_sync, pvc, claim_sync->generation) ||
                           has_pvc_mark(claim_sync, pvc, claim_sync->generation - 1);
    const bool is_marked = is_recent && has_mark_of_ancestor(claim_sync, pvc);
    const bool is_current = is_marked && has_pvc_mark(claim_sync, pvc, claim_sync->generation);
    const enum replica_pod pod = pod_of(claim_sync, ordinal);
    if (!claim_sync->deletes_when_scaled || pod == REPLICA_POD_OTHER ||
        is_foreign_pvc(claim_sync, pvc))
        return is_recent ? PVC_UNMARK : 0;
    if (controller_wants(&controller_statefulset, &claim_sync->spec, ordinal))
        return !is_current && may_advance(claim_sync, is_marked || pod == REPLICA_POD_OWN)
                   ? PVC_MARK
                   : 0;
    if (pod == REPLICA_POD_NONE)
        return is_marked && may_advance(claim_sync, true) ? PVC_DELETE : 0;
    requeue_after(claim_sync, RECHECK_MS);
    /* The replica was scaled down but still has a pod, so its PVC may be marked. A node that
     * returns from a partition may learn of a new policy before it learns that such pods are long
     * gone, and would mark PVCs that were to be retained. Only the node that wrote the StatefulSet
     * therefore does so. */
    return !is_current && may_advance(claim_sync, pod == REPLICA_POD_OWN && claim_sync->is_author)
               ? PVC_MARK
               : 0;
}

static bool note_due(struct claim_sync *claim_sync, const struct store_object *pvc,
                     const char *digits)
{
    int64_t ordinal = 0;
    if (digits[0] == '-' || !model_number_parse(digits, strlen(digits), &ordinal) ||
        ordinal > UINT32_MAX || (digits[0] == '0' && digits[1] != '\0'))
        return true;
    const unsigned actions = decide_when_deleted(claim_sync, pvc, (uint32_t)ordinal) |
                             decide_when_scaled(claim_sync, pvc, (uint32_t)ordinal);
    if (actions != 0) {
        struct pvc_write *write = &claim_sync->due[claim_sync->due_count++];
        memcpy(write->key, pvc->key, strlen(pvc->key) + 1);
        write->actions = actions;
    }
    return claim_sync->due_count < WRITES_MAX;
}

static void apply_retention_policy(struct claim_sync *claim_sync)
{
    claim_sync->due = MEM_NEW_ARRAY(struct pvc_write, WRITES_MAX);
    for (size_t i = 0; i < claim_sync->spec.claims_count; i++) {
        struct model_key key;
        char prefix[MODEL_KEY_TEXT_BYTES_MAX];
        if (!claim_sync->spec.claims[i].per_slot || claim_sync->due_count == WRITES_MAX ||
            !model_claim_of_slot(&claim_sync->spec, &claim_sync->spec.claims[i], 0, &key))
            continue;
        /* Drop the ordinal: "data-db-0" becomes "data-db-". */
        const size_t prefix_bytes = strlen(model_key_format(&key, prefix)) - 1;
        prefix[prefix_bytes] = '\0';
        STORE_OBJECTS_FOREACH (pvc, claim_sync->view->store, prefix)
            if (!note_due(claim_sync, pvc, pvc->key + prefix_bytes))
                break;
    }
    size_t done_count = 0;
    for (; done_count < claim_sync->due_count && !object_writer_is_over_budget(claim_sync->writer);
         done_count++)
        apply_pvc_actions(claim_sync, claim_sync->due[done_count].key,
                          claim_sync->due[done_count].actions);
    if (done_count < claim_sync->due_count || done_count == WRITES_MAX)
        requeue_after(claim_sync, RECHECK_MS);
    mem_free(claim_sync->due);
}

/* ---- The controller */

/* Returns true if the namespace was deleted or is terminating. PVCs must not be created there,
 * because they would never be garbage collected (deletion/garbage_collector.c). */
static bool is_namespace_deleted(const struct claim_sync *claim_sync)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store *store = claim_sync->view->store;
    if (namespaces_find_terminating(store, claim_sync->spec.namespace_name) != NULL)
        return true;
    return model_key_set(&key, MODEL_KIND_NAMESPACE, "", claim_sync->spec.namespace_name) &&
           store_last_deletion(store, model_key_format(&key, text)) != 0 &&
           store_object(store, text) == NULL;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    struct claim_sync claim_sync = {.view = view,
                                    .writer = writer,
                                    .generation = view->object->generation,
                                    .hlc = view->object->version.hlc,
                                    .is_author =
                                        view->object->version.node == view->control->config.node,
                                    .again_boot_ms = BOOT_MS_NEVER};
    struct error ignored = ERROR_INIT;
    wall_ms_t begin_wall_ms = view->object->created_wall_ms + USERS_FIRST_MS;
    if (model_workload_decode(view->object->body, &claim_sync.spec, &ignored) < 0)
        return BOOT_MS_NEVER;
    bool waits = view->now.wall_ms < begin_wall_ms &&
                 begin_wall_ms - view->now.wall_ms <= USERS_FIRST_MS_MAX;
    if (model_has_claim_templates(&claim_sync.spec) && is_namespace_deleted(&claim_sync)) {
        requeue_after(&claim_sync, NAMESPACE_WAIT_MS);
    } else if (model_has_claim_templates(&claim_sync.spec)) {
        workload_apply_autoscaling(view->store, view->object->key, &claim_sync.spec);
        memcpy(claim_sync.key, view->object->key, strlen(view->object->key) + 1);
        ARRAY_COPY(claim_sync.uid, view->object->uid);
        KUBE_LOCAL(stateful_set, set, view->object->body);
        claim_sync.set = set->spec;
        claim_sync.deletes_when_deleted =
            set->spec->persistent_volume_claim_retention_policy->when_deleted ==
            KUBE_RECLAIM_DELETE;
        claim_sync.deletes_when_scaled =
            set->spec->persistent_volume_claim_retention_policy->when_scaled == KUBE_RECLAIM_DELETE;
        /* Only the creation of PVCs is delayed. Existing ones are marked at once, because a new set
         * may adopt a pod and remove it right away, and a PVC can be marked only while it has a
         * pod. */
        apply_retention_policy(&claim_sync);
        if (!waits)
            create_pvcs(&claim_sync);
        if (waits)
            requeue_after(&claim_sync, begin_wall_ms - view->now.wall_ms);
    }
    model_workload_fini(&claim_sync.spec);
    return claim_sync.again_boot_ms;
}

void claim_templates_each_set(const char *pvc_key, void (*visit)(void *context, const char *key),
                              void *context)
{
    struct model_key pvc, set;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (model_key_kind(pvc_key) != &model_kind_persistentvolumeclaim ||
        !model_key_parse(pvc_key, &pvc) || strrchr(pvc.name, '-') == NULL)
        return;
    *strrchr(pvc.name, '-') = '\0';
    for (const char *at = strchr(pvc.name, '-'); at != NULL; at = strchr(at + 1, '-'))
        if (model_key_set(&set, MODEL_KIND_STATEFULSET, pvc.namespace_name, at + 1))
            visit(context, model_key_format(&set, text));
}

const struct object_controller object_controller_claim_templates = {.kind = &model_kind_statefulset,
                                                                    .reconcile = reconcile};
