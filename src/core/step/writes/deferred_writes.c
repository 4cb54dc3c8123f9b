/* Defers writes whose client has seen a newer version on another node. This node requests that
 * version from peers, and waits briefly before it reports a conflict. Writes also wait here while
 * the clock is being verified. */
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/kind.h"
#include "src/core/step/members/members.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"
#include "store/revision.h"

/* How long a write is deferred. Gossip reaches all members within 150 ms (proto/gossip.md). */
#define DEFERRED_MS  200
#define DEFERRED_MAX 64

struct deferred_write {
    struct core_request request; /* Points into the fields below. */
    char *key, *companion_key;
    uint8_t *body;
    uint8_t uid[16];
    boot_ms_t until_boot_ms;
};

static bool knows(const struct core_request *request, const struct store_object *current)
{
    return current == NULL || request->precondition_hlc <= current->version.hlc ||
           revision_matches(request->precondition_hlc, current->version.hlc);
}

bool deferred_take(struct core *core, const struct core_request *request,
                   const struct store_object *current)
{
    bool is_behind = member_live_count(core->members) > 1 && !knows(request, current);
    if (core->releasing || core->deferred_count >= DEFERRED_MAX ||
        (!is_behind && !core->clock.unverified))
        return false;
    MEM_GROW(core->deferred_write, core->deferred_count, core->deferred_capacity);
    struct deferred_write *deferred_write = &core->deferred_write[core->deferred_count++];
    *deferred_write =
        (struct deferred_write){.request = *request,
                                .key = mem_strdup(request->key),
                                .body = mem_dup(request->body.data, request->body.size_bytes),
                                .until_boot_ms = core->now.boot_ms + DEFERRED_MS};
    if (request->companion_key != NULL)
        deferred_write->companion_key = mem_strdup(request->companion_key);
    if (request->precondition_uid != NULL)
        ARRAY_COPY(deferred_write->uid, request->precondition_uid);
    if (is_behind)
        fetch_from_peers(core, store_key_hash(current), 0);
    return true;
}

bool deferred_charges_quota(const struct core *core, const char *namespace_name)
{
    for (size_t i = 0; i < core->deferred_count; i++) {
        const struct deferred_write *write = &core->deferred_write[i];
        struct model_key key;
        if (write->request.charges_quota && model_key_parse(write->key, &key) &&
            string_equal(key.namespace_name, namespace_name))
            return true;
    }
    return false;
}

static void release(struct core *core, struct deferred_write *deferred_write)
{
    struct core_request request = deferred_write->request;
    request.key = deferred_write->key;
    request.companion_key = deferred_write->companion_key;
    request.body = (struct bytes){deferred_write->body, deferred_write->request.body.size_bytes};
    if (request.precondition_uid != NULL)
        request.precondition_uid = deferred_write->uid;
    core->releasing = true;
    request_take(core, &request);
    core->releasing = false;
    mem_free(deferred_write->key);
    mem_free(deferred_write->companion_key);
    mem_free(deferred_write->body);
}

void deferred_settle(struct core *core)
{
    size_t kept_count = 0;
    if (core->clock.unverified)
        return;
    for (size_t i = 0; i < core->deferred_count; i++) {
        struct deferred_write deferred_write = core->deferred_write[i];
        if (deferred_write.until_boot_ms > core->now.boot_ms &&
            !knows(&deferred_write.request, store_raw_object(core->store, deferred_write.key)))
            core->deferred_write[kept_count++] = deferred_write;
        else
            release(core, &deferred_write);
    }
    bool has_released = kept_count < core->deferred_count;
    core->deferred_count = kept_count;
    if (has_released)
        commits_settle(core); /* Starts the released writes that need their coordinator. */
}

boot_ms_t deferred_deadline(const struct core *core)
{
    /* The oldest write is first. */
    return core->deferred_count > 0 && !core->clock.unverified
               ? core->deferred_write[0].until_boot_ms
               : BOOT_MS_NEVER;
}

void deferred_fini(struct core *core)
{
    for (size_t i = 0; i < core->deferred_count; i++) {
        mem_free(core->deferred_write[i].key);
        mem_free(core->deferred_write[i].companion_key);
        mem_free(core->deferred_write[i].body);
    }
    mem_free(core->deferred_write);
}
