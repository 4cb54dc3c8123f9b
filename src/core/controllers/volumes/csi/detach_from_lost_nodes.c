/* Finds and deletes VolumeAttachments, also those that nobody tracks (docs/adr/0235). */
#include "base/text.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/csi/drivers.h"
#include "src/core/controllers/volumes/pv_matching.h"

/* Real attachers add a finalizer with this prefix before they attach a volume. For a driver without
 * ControllerPublishVolume, external-attacher adds none, and reports success at once. */
#define ATTACHER_FINALIZER "external-attacher/"

bool attachment_object_is_fenced(const struct store_object *object)
{
    KUBE_FOREACH (finalizer, KUBE_OF(volume_attachment, object)->metadata->finalizers)
        if (string_has_prefix(finalizer, ATTACHER_FINALIZER))
            return true;
    return false;
}

bool attachment_object_delete(const struct reconcile_context *ctx,
                              const struct store_object *object, const char *driver)
{
    const struct model_deletion deletion = model_deletion_of(object->body);
    if (!deletion.has_finalizers && driver_status_of(ctx->view->store, object) == NULL &&
        driver_requires_attachment(ctx->view->store, driver))
        return false;
    if (!deletion.marked)
        object_submit_if_current(ctx, object, NULL);
    return true;
}

const struct store_object *attachment_object_find(const struct store *store,
                                                  const struct kube_persistent_volume *volume,
                                                  bool is_any, const char *kept_key)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    STORE_OBJECTS_FOREACH (object, store, MODEL_KEY_PREFIX(&model_kind_volumeattachment, NULL)) {
        const struct kube_volume_attachment_spec *spec = KUBE_OF(volume_attachment, object)->spec;
        const bool matches =
            is_any ? string_equal(spec->attacher, volume->spec->csi->driver)
                   : string_equal(spec->source->persistent_volume_name, volume->metadata->name);
        if (matches && !string_equal(object->key, kept_key) &&
            string_equal(model_attachment_key(volume, spec->node_name, key), object->key))
            return object;
    }
    return NULL;
}

/* ---- VolumeAttachments that nobody tracks: this node's after a restart, and those of nodes that
 * are gone */

static bool has_abandoned(const struct control_view *view, uint64_t id)
{
    const struct control_node node = node_find(view, id);
    return node.presence != CONTROL_NODE_PRESENT &&
           (node.presence != CONTROL_NODE_UNREACHABLE ||
            (view->may_heal && node.waited_ms >= ABANDONED_MS));
}

static bool tracks_volume(const struct control *control, const char *volume)
{
    const struct attachment *attachment = NULL;
    TAILQ_FOREACH (attachment, &control->attachments.list, link)
        if (string_equal(attachment->volume, volume))
            return true;
    return false;
}

static boot_ms_t survey_attachment(const struct object_view *view,
                                   const struct object_writer *writer)
{
    const struct reconcile_context *ctx = writer->ctx;
    const struct kube_volume_attachment *stored = KUBE_OF(volume_attachment, view->object);
    uint64_t node = 0;
    (void)model_node_id_parse(
        model_pairs_text(&stored->metadata->annotations, MODEL_ANNOTATION_ATTACHED_NODE), SIZE_MAX,
        &node);
    if (node == 0)
        return BOOT_MS_NEVER;
    const bool is_own = node == ctx->control->config.node;
    if (!is_own && (view->lacks_majority || !has_abandoned(view->cluster, node) ||
                    object_coordinator(view->cluster, view->object) != ctx->control->config.node))
        return view->now.boot_ms + CSI_SURVEY_MS;
    const char *volume = stored->spec->source->persistent_volume_name;
    const struct store_object *pv = pv_find(view->store, volume);
    const struct attachment *attachment = attachment_ensure(ctx->control, view->cluster, pv);
    /* Without a real attacher, no finalizer keeps the PersistentVolume until its VolumeAttachments
     * are gone. It can thus be deleted first, and leave one behind. */
    const bool is_orphan = pv == NULL && !attachment_object_is_fenced(view->object) &&
                           !tracks_volume(ctx->control, volume);
    if (is_own ? is_orphan : attachment == NULL || !attachment->is_exclusive)
        (void)attachment_object_delete(ctx, view->object, stored->spec->attacher);
    return view->now.boot_ms + CSI_SURVEY_MS;
}

const struct object_controller object_controller_attachments = {
    .kind = &model_kind_volumeattachment, .reconcile = survey_attachment};
