/* The PVCs of CSI drivers, from the request for a volume to the start of a pod. */
#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "controllers/storage_classes.h"
#include "model/encoding/json_parser.h"
#include "model/object/annotation.h"
#include "model/object/storage_class.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/colocation.h"
#include "src/core/controllers/volumes/csi/attach_limits.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/csi/drivers.h"
#include "src/core/controllers/volumes/pv_matching.h"

/* ---- Provisioning */

bool external_claims_provision(const struct reconcile_context *ctx, const struct store_object *pvc,
                               struct control_pod *pod)
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    const struct store_object *class = control_class_of(ctx->view->store, pvc);
    char driver[MODEL_DRIVER_CHARS_MAX + 1];
    if (self == NULL || !driver_of(class, driver))
        return true;
    /* Kubernetes has two annotations that name the provisioner. A PVC that is still waiting for a
     * pod gets only MODEL_ANNOTATION_PROVISIONER, which keeps it from getting a local disk if its
     * class is deleted. The beta one is added when the volume is actually requested. If it is
     * present without a selected node, the provisioner has therefore removed that node. */
    const char *name =
        pod == NULL && !model_class_decode(KUBE_OF(storage_class, class)).is_immediate
            ? MODEL_ANNOTATION_PROVISIONER
            : MODEL_ANNOTATION_PROVISIONER_BETA;
    const bool is_requested =
        string_equal(model_pairs_text(&KUBE_METADATA(pvc)->annotations, name), driver);
    const bool selects = pod != NULL && siblings_selected_node(ctx->view, pvc) == NULL;
    /* A provisioner removes the selected node if it cannot create the volume there. */
    if (selects && is_requested && ARRAY_EQUAL(pvc->uid, pod->selected_uid) &&
        pod->selected_hlc != pvc->version.hlc)
        return false;
    /* Every pod that waits for the volume must notice a rejection, and not only the one that has
     * selected the node. The others would select it again. */
    if (pod != NULL) {
        memcpy(pod->selected_uid, pvc->uid, sizeof(pvc->uid));
        pod->selected_hlc = pvc->version.hlc;
    }
    if (is_requested && !selects)
        return true;
    json_auto_t *json = model_body_parse(pvc->body);
    if (selects)
        model_annotate(
            json, MODEL_ANNOTATION_SELECTED_NODE,
            json_stringn((const char *)self->record->name.data, self->record->name.size_bytes));
    model_annotate(json, MODEL_ANNOTATION_PROVISIONER, json_string(driver));
    model_annotate(json, name, json_string(driver));
    object_submit_if_current(ctx, pvc, json);
    return true;
}

/* ---- Pods */

static struct external_claim *find_external(const struct control_pod *pod,
                                            const uint8_t uid[static 16])
{
    for (size_t i = 0; i < pod->externals_count; i++)
        if (memcmp(pod->externals[i].uid, uid, 16) == 0)
            return &pod->externals[i];
    return NULL;
}

/* Updates the pod's list of external PVCs. Returns true if one is new. */
static bool list_externals(const struct control_view *view, struct control_pod *pod,
                           const struct model_workload *spec)
{
    size_t count = 0;
    struct external_claim *claims = externals_list(view, spec, pod->ordinal, &count);
    bool has_grown = false;
    for (size_t i = 0; i < count; i++) {
        const struct external_claim *known = find_external(pod, claims[i].uid);
        if (known != NULL)
            memcpy(claims[i].volume_id, known->volume_id, sizeof(known->volume_id));
        has_grown = has_grown || known == NULL;
    }
    mem_free(pod->externals);
    pod->externals = claims;
    pod->externals_count = count;
    return has_grown;
}

/* The driver's limit on volumes was checked when the pod was assigned. That check could not count
 * other pods that were assigned at the same time, so it is repeated here. */
bool external_claims_admit(const struct reconcile_context *ctx, struct control_pod *pod,
                           const struct model_workload *spec)
{
    struct place_reason reason;
    if (!list_externals(ctx->view, pod, spec) ||
        externals_fit(ctx, pod->externals, pod->externals_count, &reason))
        return true;
    pod_stop(ctx, pod, reason.text);
    return false;
}

/* Makes the pod a user of the claim's attachment, which is returned. NULL if it has no volume. */
static struct attachment *join_attachment(const struct reconcile_context *ctx,
                                          struct external_claim *claim)
{
    const struct store_object *pvc = store_object_by_uid(ctx->view->store, claim->uid);
    struct attachment *attachment = attachment_ensure(
        ctx->control, ctx->view, pvc != NULL ? driver_volume_of(ctx->view->store, pvc) : NULL);
    if (attachment != NULL && !string_equal(claim->volume_id, attachment->id)) {
        memcpy(claim->volume_id, attachment->id, sizeof(attachment->id));
        attachment_schedule(ctx->control, attachment, 0);
    }
    return attachment;
}

void external_claims_adopt(const struct reconcile_context *ctx, struct control_pod *pod,
                           const struct model_workload *spec)
{
    (void)list_externals(ctx->view, pod, spec);
    for (size_t i = 0; i < pod->externals_count; i++)
        (void)join_attachment(ctx, &pod->externals[i]);
}

const struct place_reason *external_claims_attach(const struct reconcile_context *ctx,
                                                  struct control_pod *pod)
{
    static const struct place_reason missing = {.text =
                                                    "the PersistentVolume of a claim is missing"};
    const struct place_reason *obstacle = NULL;
    for (size_t i = 0; i < pod->externals_count; i++) {
        const struct attachment *attachment = join_attachment(ctx, &pod->externals[i]);
        if (attachment == NULL)
            return &missing;
        /* Take the leases in order, so that two nodes cannot each wait for the other's. */
        if (attachment->is_exclusive && !attachment_lease_is_held(ctx, attachment))
            return &attachment->obstacle;
        if (obstacle == NULL &&
            (!attachment->is_ready || ctx->view->disk_reached < attachment->disk_sequence))
            obstacle = &attachment->obstacle;
    }
    return obstacle;
}

void attachments_take_mounts(struct control *control, const struct control_view *view,
                             const struct volume_event *event)
{
    struct attachment *attachment = NULL;
    control->attachments.knows_mounts = true;
    /* Match by name first, because the PersistentVolume of a mounted volume may be gone. */
    TAILQ_FOREACH (attachment, &control->attachments.list, link) {
        const bool was_mounted = attachment->is_mounted;
        attachment->is_mounted = false;
        for (size_t i = 0; i < event->mounts_count && !attachment->is_mounted; i++)
            attachment->is_mounted = string_equal(event->mounts[i].volume, attachment->volume);
        if (was_mounted && !attachment->is_mounted)
            attachment_schedule(control, attachment, 0);
    }
    for (size_t i = 0; i < event->mounts_count; i++) {
        attachment =
            attachment_ensure(control, view, pv_find(view->store, event->mounts[i].volume));
        if (attachment == NULL)
            continue;
        attachment->is_mounted = true;
        /* The mount has turned out to be a network filesystem, so the volume needs no pin. Remove
         * the pin at once, because no other node could take the volume if this one failed with
         * it. */
        if (event->mounts[i].is_network && !attachment->is_network)
            attachment_schedule(control, attachment, 0);
        attachment->is_network |= event->mounts[i].is_network;
        attachment->expanded_bytes = event->mounts[i].expanded_bytes;
    }
}
