/* Applies finalizers and foreground deletion to writes (model/object/finalizers.h). */
#include "model/object/finalizers.h"
#include "base/bytes.h"
#include "core_internal.h"
#include "model/object/namespace.h"

/* Returns true for a Namespace that outlives its contents. */
static bool is_terminating_namespace(const struct store_object *current,
                                     const struct store_request *write, bool marked)
{
    const struct model_kind_info *kind = model_key_kind(current->key);
    return kind != NULL && kind->defines_namespace && (marked || write->verb == STORE_DELETE);
}

/* Returns true for a CustomResourceDefinition whose deletion has not started. */
static bool defines_objects(const struct store_object *current, bool marked)
{
    const struct model_kind_info *kind = model_key_kind(current->key);
    return kind != NULL && kind->defines_resource && !marked;
}

static void mark(const struct core *core, const struct store_object *current, bool has_objects,
                 bool foreground, struct buf *body)
{
    struct buf held = BUF_INIT;
    if (has_objects)
        model_deletion_mark_with(current->body, MODEL_FINALIZER_CUSTOM_OBJECTS, core->now.wall_ms,
                                 &held);
    model_deletion_mark(has_objects ? bytes_of_buf(&held) : current->body, foreground,
                        core->now.wall_ms, body);
    buf_fini(&held);
}

int deletion_apply_finalizers(const struct core *core, const struct store_object *current,
                              bool foreground, struct store_request *write, struct buf *body,
                              struct error *error)
{
    if (current == NULL || write->verb == STORE_CREATE)
        return 0;
    struct model_deletion deletion = model_deletion_of(current->body);
    /* Skip foreground deletion for an object without dependents. A Pod needs none either, because
     * it terminates before it disappears. */
    foreground =
        foreground && (control_owns(core->control, current->key) ||
                       (is_workload(current) && !model_key_kind(current->key)->standalone));
    bool is_namespace = is_terminating_namespace(current, write, deletion.marked);
    bool has_objects = defines_objects(current, deletion.marked);
    if (!is_namespace &&
        (write->verb == STORE_DELETE ? !deletion.has_finalizers && !foreground && !has_objects
                                     : !deletion.marked))
        return 0;
    if (write->verb == STORE_DELETE) {
        write->verb = STORE_REPLACE;
        /* Controllers may watch only the generation. Kubernetes keeps that of a definition. */
        write->spec_changed = !deletion.marked && !has_objects;
        mark(core, current, has_objects, foreground, body);
    } else if (model_deletion_keep(current->body, write->body, body, error) < 0) {
        return -1;
    }
    bool has_contents_finalizers = is_namespace && model_namespace_pin_finalizers(body);
    write->body = (struct bytes){body->data, body->size_bytes};
    bool is_last = !has_contents_finalizers && !model_deletion_of(write->body).has_finalizers;
    if (is_last) {
        write->verb = STORE_DELETE;
        write->body = (struct bytes){.data = NULL};
        write->orphans = write->orphans || deletion.orphans;
    }
    return 0;
}
