/* Connects CORE_VOLUME requests to the controller that changes bindings. */
#include "base/bytes.h"
#include "controllers/volume_moves.h"
#include "src/core/step/controllers.h"
#include "src/core/step/writes/writes.h"

void volume_requests_take(struct core *core, const struct core_request *request)
{
    if (!control_request_volume(core->control, request->id, request->key, request->precondition_uid,
                                request->volume))
        effects_reply(core->effects, request->id, ERROR_LIMIT, (struct bytes){.data = NULL}, "%s",
                      "too many volume operations are in progress on this node; try again");
}

/* Replies to a volume request once the peers show the new binding, so that the client's next
 * request can go to any node. Safety does not depend on this wait: a node that lacks the binding
 * neither sends the volume's data nor starts a pod with it. The reply does not wait for the peers'
 * disks, one of which may be full, because the voters have already decided the binding. */
static void acknowledge_binding(void *context, uint64_t request, const char *key,
                                struct bytes payload)
{
    struct core *core = context;
    struct buf reply = BUF_INIT, record = BUF_INIT;
    if (acks_full(core)) {
        effects_reply(core->effects, request, ERROR_NONE, payload, "%s", "");
        return;
    }
    buf_append_bytes(&reply, payload);
    store_put_current(core->store, key, &record);
    acks_add(core,
             &(struct core_request){
                 .id = request, .ack = CORE_ACK_SHOWN, .commit = CORE_COMMIT_COORDINATED},
             &reply, &record, false);
    buf_fini(&record);
}

void volume_requests_settle(struct core *core)
{
    if (control_bindings_deadline(core->control) > core->now.boot_ms)
        return;
    struct control_view view = control_view_of(core);
    control_change_bindings(core->control, &view, &core->control_output, acknowledge_binding);
}
