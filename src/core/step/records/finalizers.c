/* Applies finalizers and foreground deletion to writes (model/object/finalizers.h). */
#include "model/object/finalizers.h"
#include "base/bytes.h"
#include "controllers/csi.h"
#include "controllers/pvc_protection.h"
#include "model/object/namespace.h"
#include "model/object/statefulset_retention.h"
#include "model/pod/mirror.h"
#include "src/core/step/records/records.h"

/* Returns true if the object is a Namespace that is being deleted. It is only marked, and remains
 * until its contents are gone. */
static bool is_terminating_namespace(const struct store_object *current,
                                     const struct store_request *write, bool marked)
{
    const struct model_kind_info *kind = model_key_kind(current->key);
    return kind != NULL && kind->defines_namespace && (marked || write->verb == STORE_DELETE);
}

/* Returns the finalizer that the start of the object's deletion adds, or NULL. */
static const char *find_added_finalizer(const struct core *core, const struct store_object *current)
{
    const struct model_kind_info *kind = model_key_kind(current->key);
    if (kind != NULL && kind->defines_resource)
        return MODEL_FINALIZER_CUSTOM_OBJECTS;
    if (control_pv_is_bound(core->store, current))
        return MODEL_FINALIZER_PV_PROTECTION;
    return control_pvc_is_in_use(core->control, core->store, current->key)
               ? MODEL_FINALIZER_PVC_PROTECTION
               : NULL;
}

static void mark(const struct core *core, const struct store_object *current, const char *added,
                 bool foreground, struct buf *body)
{
    buf_auto_t held = BUF_INIT;
    if (added != NULL)
        model_deletion_mark_with(current->body, added, core->now.wall_ms, &held);
    model_deletion_mark(added != NULL ? bytes_of_buf(&held) : current->body, foreground,
                        core->now.wall_ms, body);
}

int deletion_apply_finalizers(const struct core *core, const struct store_object *current,
                              bool foreground, struct store_request *write, struct buf *body,
                              struct error *error)
{
    if (current == NULL || write->verb == STORE_CREATE)
        return 0;
    struct model_deletion deletion = model_deletion_of(current->body);
    /* An update becomes a deletion if it removes the last finalizer, and may change the policy. */
    write->retains_pvcs = model_retains_pvcs(write->key, current->body) ||
                          model_retains_pvcs(write->key, write->body);
    /* Deleting the Pod object of a workload's pod would also delete the PVCs that it owns, although
     * a StatefulSet may still want the pod. Keep them unless a client has asked for the deletion.
     * If the object was already marked for deletion, it is no longer known who asked, so keep them
     * too (docs/adr/0267). */
    if ((write->by_controller || deletion.marked) && is_workload(current) &&
        model_key_kind(current->key)->standalone && model_pod_is_mirror(current->body))
        write->retains_pvcs = true;
    /* Skip foreground deletion for an object without dependents. A Pod needs none either, because
     * it terminates before it disappears. */
    foreground =
        foreground && (control_owns(core->control, current->key) ||
                       (is_workload(current) && !model_key_kind(current->key)->standalone));
    bool is_namespace = is_terminating_namespace(current, write, deletion.marked);
    const char *added = write->verb == STORE_DELETE && !deletion.marked
                            ? find_added_finalizer(core, current)
                            : NULL;
    if (!is_namespace &&
        (write->verb == STORE_DELETE ? !deletion.has_finalizers && !foreground && added == NULL
                                     : !deletion.marked))
        return 0;
    if (write->verb == STORE_DELETE) {
        write->verb = STORE_REPLACE;
        /* Marking an object for deletion raises its generation, because controllers may watch only
         * that. The exception is a deletion that adds a finalizer, as for a
         * CustomResourceDefinition, whose generation Kubernetes keeps too. */
        write->spec_changed = !deletion.marked && added == NULL;
        mark(core, current, added, foreground, body);
    } else if (model_deletion_keep(current->body, write->body, body, error) < 0) {
        return -1;
    }
    bool has_contents_finalizers = is_namespace && model_namespace_pin_finalizers(body);
    write->body = bytes_of_buf(body);
    bool is_last = !has_contents_finalizers && !model_deletion_of(write->body).has_finalizers;
    if (is_last) {
        write->verb = STORE_DELETE;
        write->body = (struct bytes){.data = NULL};
        write->orphans = write->orphans || deletion.orphans;
    }
    return 0;
}
