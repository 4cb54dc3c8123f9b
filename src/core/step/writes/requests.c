/* Dispatches the requests of clients. */
#include "base/assert.h"
#include "shoal/durability.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/keys/keys.h"
#include "src/core/step/registers/registers.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"

static bool is_about_keys(enum core_verb verb)
{
    return verb == CORE_KEY_INSTALL || verb == CORE_KEY_USE || verb == CORE_KEY_REMOVE;
}

static void change_keys(struct core *core, const struct core_request *request)
{
    struct error error = ERROR_INIT;
    struct buf nothing = BUF_INIT;
    if (request_queue_is_full(core, request, &error) || keys_change(core, request, &error) < 0) {
        request_reply_error(core, request->id, &error);
        return;
    }
    reply_when_durable(core, request->id, &nothing);
    replies_release(core);
}

void request_take(struct core *core, const struct core_request *request)
{
    ASSERT(request->id != 0);
    bool needs_state = request->verb != CORE_LEAVE && request->verb != CORE_REGISTER;
    if (core->bootstrap.pending && needs_state && !core_awaits_administrator(core)) {
        effects_reply(core->effects, request->id, ERROR_UNAVAILABLE, (struct bytes){.data = NULL},
                      "%s", core_unsynchronized_message(core));
        return;
    }
    if (is_about_keys(request->verb)) {
        change_keys(core, request);
        return;
    }
    if (request->verb == CORE_REGISTER) {
        strong_request(core, request);
        return;
    }
    if (request->verb == CORE_LEAVE) {
        leaving_begin(core, request);
        return;
    }
    if (request->verb == CORE_VOLUME) {
        volume_requests_take(core, request);
        return;
    }
    if (request->verb == CORE_FETCH) {
        commits_fetch(core, request);
        return;
    }
    struct error error = ERROR_INIT;
    const struct store_object *current = store_raw_object(core->store, request->key);
    if (deferred_take(core, request, current))
        return;
    pod_deletions_add(core, request, current != NULL);
    if (request->verb == CORE_DELETE && current == NULL && request_evict_pod(core, request))
        return;
    if (!commits_are_needed(core, request))
        request_write_locally(core, request);
    else if (request_queue_is_full(core, request, &error) ||
             request_check_features(core, request, &error) < 0 ||
             commits_begin(core, request, &error) < 0)
        request_reply_error(core, request->id, &error);
}
