/* Applies finalizers and foreground deletion to writes (spec/deletion.h). */
#include "spec/deletion.h"
#include "brain_internal.h"

int deletion_shape(const struct brain *brain, const struct store_object *current, bool foreground,
                   struct store_request *write, struct buf *body, struct error *error)
{
    if (current == NULL || write->verb == STORE_CREATE)
        return 0;
    struct spec_deletion deletion = spec_deletion_of(current->body);
    /* An object without dependents has nothing to wait for, and a Pod terminates before it
     * disappears anyway. */
    foreground =
        foreground && (control_owns(brain->control, current->key) ||
                       (is_workload(current) && spec_key_kind(current->key) != &spec_kind_pod));
    if (write->verb == STORE_DELETE ? !deletion.waits && !foreground : !deletion.marked)
        return 0;
    if (write->verb == STORE_DELETE) {
        write->verb = STORE_REPLACE;
        spec_deletion_mark(current->body, foreground, brain->now.wall_ms, body);
    } else if (spec_deletion_keep(current->body, write->body, body, error) < 0) {
        return -1;
    }
    write->body = (struct bytes){body->data, body->size_bytes};
    if (!spec_deletion_of(write->body).waits) {
        write->verb = STORE_DELETE;
        write->body = (struct bytes){.data = NULL};
    }
    return 0;
}
