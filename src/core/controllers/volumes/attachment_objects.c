/* Finds and deletes VolumeAttachments, also those that nobody tracks (docs/adr/0235). */
#include "base/ascii.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "claims/matching.h"
#include "csi.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_search.h"
#include "model/encoding/json_slice.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "objects/object_controller.h"
#include "writes/writer.h"

/* Real attachers add a finalizer with this prefix before they attach a volume. For a driver without
 * ControllerPublishVolume, external-attacher adds none, and reports success at once. */
#define ATTACHER_FINALIZER "external-attacher/"

bool attachment_object_is_fenced(const struct store_object *object)
{
    json_auto_t *json = model_body_parse(object->body);
    JSON_ARRAY_FOREACH (finalizer, field_at(json, "metadata.finalizers"))
        if (string_has_prefix(json_text(finalizer), ATTACHER_FINALIZER))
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

struct stray_search {
    const json_t *volume;
    const char *kept_key, *source;
    const struct store_object *found;
};

static bool find_stray(void *context, const struct store_object *object)
{
    struct stray_search *search = context;
    char key[MODEL_KEY_TEXT_BYTES_MAX], node_name[MODEL_NAME_CHARS_MAX + 1];
    if (strcmp(object->key, search->kept_key) != 0 &&
        model_json_contains(object->body, search->source, 0) &&
        slice_text(slice_member(slice_from_member(object->body, "spec"), "nodeName"), node_name,
                   sizeof(node_name)) &&
        strcmp(model_attachment_key(search->volume, node_name, key), object->key) == 0)
        search->found = object;
    return search->found == NULL;
}

const struct store_object *attachment_object_find(const struct store *store, const json_t *volume,
                                                  bool is_any, const char *kept_key)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t source = BUF_INIT;
    buf_printf(&source, "\"%s\":\"%s\"", is_any ? "attacher" : "persistentVolumeName",
               field_text(volume, is_any ? "spec.csi.driver" : "metadata.name"));
    struct stray_search search = {
        .volume = volume, .kept_key = kept_key, .source = buf_text(&source)};
    store_each_object(store, model_key_prefix(&model_kind_volumeattachment, NULL, prefix),
                      find_stray, &search);
    return search.found;
}

/* ---- VolumeAttachments that nobody tracks: this node's after a restart, and those of nodes that
 * are gone */

static bool has_abandoned(const struct control_view *view, uint64_t id)
{
    const struct control_node node = node_find(view, id);
    return node.presence != CONTROL_NODE_PRESENT &&
           (node.presence != CONTROL_NODE_UNREACHABLE ||
            view->now.boot_ms >= node.since_boot_ms + ABANDONED_MS);
}

static bool tracks_volume(const struct control *control, const char *volume)
{
    const struct attachment *attachment = NULL;
    TAILQ_FOREACH (attachment, &control->attachments.list, link)
        if (strcmp(attachment->volume, volume) == 0)
            return true;
    return false;
}

static boot_ms_t survey_attachment(const struct object_view *view,
                                   const struct object_writer *writer)
{
    const struct reconcile_context *ctx = writer->ctx;
    json_auto_t *json = model_body_parse(view->object->body);
    const json_t *annotations = field_at(json, "metadata.annotations");
    uint64_t node = 0;
    (void)model_node_id_parse(
        json_text(json_object_get(annotations, MODEL_ANNOTATION_ATTACHED_NODE)), SIZE_MAX, &node);
    if (node == 0)
        return BOOT_MS_NEVER;
    const bool is_own = node == ctx->control->config.node;
    if (!is_own && (view->lacks_majority || !has_abandoned(view->cluster, node) ||
                    object_coordinator(view->cluster, view->object) != ctx->control->config.node))
        return view->now.boot_ms + CSI_SURVEY_MS;
    const char *volume = field_text(json, "spec.source.persistentVolumeName");
    const struct store_object *pv = pv_find(view->store, volume);
    const struct attachment *attachment = attachment_ensure(ctx->control, view->cluster, pv);
    /* An attacher that does nothing lets the PersistentVolume go first. */
    const bool is_orphan = pv == NULL && !attachment_object_is_fenced(view->object) &&
                           !tracks_volume(ctx->control, volume);
    if (is_own ? is_orphan : attachment == NULL || !attachment->is_exclusive)
        (void)attachment_object_delete(ctx, view->object, field_text(json, "spec.attacher"));
    return view->now.boot_ms + CSI_SURVEY_MS;
}

const struct object_controller object_controller_attachments = {
    .kind = &model_kind_volumeattachment, .reconcile = survey_attachment};
