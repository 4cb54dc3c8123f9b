/* A pin says that a node may have a volume mounted, and that no attacher can cut it off
 * (docs/adr/0243). The register decides who gets it. This file keeps a copy in an annotation of the
 * PersistentVolume, which survives a reset of the voters, reminds a restarted agent, and shows an
 * administrator what the removal of a node releases. */
#include <inttypes.h>

#include "controllers/csi.h"
#include "model/encoding/json_parser.h"
#include "model/object/annotation.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/pv_matching.h"

/* The PersistentVolumes of one storage that are pinned to a node, and to any other. */
struct pin_search {
    const struct control_view *view;
    uint64_t node;
    const struct store_object *own, *other;
};

static void note_pin(void *context, const struct store_object *pv)
{
    struct pin_search *search = context;
    char name[MODEL_NAME_CHARS_MAX + 1];
    const uint64_t node = model_volume_pinned_node(KUBE_OF(persistent_volume, pv), name);
    if (node == search->node)
        search->own = pv;
    else if (node != 0 && !node_find(search->view, node).is_declared_off)
        search->other = pv;
}

static struct pin_search find_pins(const struct reconcile_context *ctx,
                                   const struct attachment *attachment, uint64_t node)
{
    struct pin_search search = {.view = ctx->view, .node = node};
    const struct store_object *pv = pv_find(ctx->view->store, attachment->volume);
    if (pv != NULL && attachment->has_aliases)
        attachment_each_alias(ctx->view->store, pv, note_pin, &search);
    else if (pv != NULL)
        note_pin(&search, pv);
    return search;
}

uint64_t attachment_pin_find_other(const struct reconcile_context *ctx,
                                   const struct attachment *attachment,
                                   char ret_name[static MODEL_NAME_CHARS_MAX + 1])
{
    const struct store_object *pv = find_pins(ctx, attachment, ctx->control->config.node).other;
    return pv != NULL ? model_volume_pinned_node(KUBE_OF(persistent_volume, pv), ret_name) : 0;
}

bool attachment_pin_set(const struct reconcile_context *ctx, struct attachment *attachment,
                        uint64_t node)
{
    const struct pin_search pins = find_pins(ctx, attachment, node);
    const struct store_object *pv = pv_find(ctx->view->store, attachment->volume);
    buf_auto_t text = BUF_INIT;
    attachment->is_annotated |= node == ctx->control->config.node;
    if (pins.own != NULL || pins.other != NULL || pv == NULL)
        return pins.own != NULL;
    json_auto_t *volume = model_body_parse(pv->body);
    buf_printf(&text, "%016" PRIx64 "/", node);
    why_name_node(ctx->view, node, &text);
    model_annotate(volume, MODEL_ANNOTATION_PINNED_NODE, json_string(buf_text(&text)));
    object_submit_if_current(ctx, pv, volume);
    return false;
}

bool attachment_pin_clear(const struct reconcile_context *ctx, struct attachment *attachment)
{
    const struct store_object *pv = find_pins(ctx, attachment, ctx->control->config.node).own;
    attachment->is_annotated = pv != NULL;
    if (pv == NULL)
        return true;
    json_auto_t *volume = model_body_parse(pv->body);
    (void)model_unannotate(volume, MODEL_ANNOTATION_PINNED_NODE);
    object_submit_if_current(ctx, pv, volume);
    return false;
}

bool control_has_pin(const struct control *control)
{
    const struct attachment *attachment = NULL;
    TAILQ_FOREACH (attachment, &control->attachments.list, link) {
        const struct attachment_record *record = &attachment->lease.record;
        if (attachment->is_annotated ||
            (record->is_pinned && record->holder == control->config.node))
            return true;
    }
    return false;
}

/* Adds a volume that is pinned to this node to the table of attachments, as is needed after a
 * restart. Reconciling that entry removes the pin, once the agent has reported that the volume is
 * not mounted. */
static boot_ms_t survey_pin(const struct object_view *view, const struct object_writer *writer)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    if (model_volume_pinned_node(KUBE_OF(persistent_volume, view->object), name) !=
        writer->ctx->control->config.node)
        return BOOT_MS_NEVER;
    (void)attachment_ensure(writer->ctx->control, view->cluster, view->object);
    return view->now.boot_ms + CSI_SURVEY_MS;
}

const struct object_controller object_controller_pinned_volumes = {
    .kind = &model_kind_persistentvolume, .finalizes = true, .reconcile = survey_pin};
