/* Applies finalizers and foreground deletion to writes (model/object/finalizers.h). */
#include "model/object/finalizers.h"
#include "core_internal.h"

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
    if (write->verb == STORE_DELETE ? !deletion.has_finalizers && !foreground : !deletion.marked)
        return 0;
    if (write->verb == STORE_DELETE) {
        write->verb = STORE_REPLACE;
        model_deletion_mark(current->body, foreground, core->now.wall_ms, body);
    } else if (model_deletion_keep(current->body, write->body, body, error) < 0) {
        return -1;
    }
    write->body = (struct bytes){body->data, body->size_bytes};
    if (!model_deletion_of(write->body).has_finalizers) {
        write->verb = STORE_DELETE;
        write->body = (struct bytes){.data = NULL};
    }
    return 0;
}
