/* Finds the PVCs whose data source is on this node, copies or restores their data, and binds
 * them. */
#include "src/agent/volumes/volume_clone.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "effect/volume_request.h"
#include "model/validation/canonical.h"
#include "shoal/csi.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/snapshots/snapshot_tasks.h"
#include "src/agent/state/submit.h"
#include "src/agent/volumes/capture.h"
#include "src/agent/volumes/filesystem_choice.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/captures.h"

/* Delay before looking for PVCs to clone, so that a source PVC from the same manifest has time to
 * arrive. */
#define GATHER_MS 100
/* Retry delay after a failure. It is long because each attempt may fill up the disk again. */
#define RETRY_MS 30000
/* Further clones in the namespace wait for these. */
#define CLONES_PER_NAMESPACE_MAX 16

/* A clone that is in progress, or has failed recently. If it is interrupted at any point, the next
 * check resumes it. */
struct clone {
    LIST_ENTRY(clone) in_volumes;
    struct agent *agent;
    struct model_key key; /* Key of the new PVC. */
    char claim[MODEL_KEY_TEXT_BYTES_MAX];
    char source[MODEL_NAME_CHARS_MAX + 1];
    uint8_t claim_uid[16];
    char volume[MODEL_NAME_CHARS_MAX + 1];
    struct volume_sizing sizing; /* See volume/filesystem.h. */
    struct capture_hold *hold;
    const struct capture *capture;
    char snapshot[MODEL_SNAPSHOT_ID_CHARS + 1]; /* The source's snapshot to restore, or "". */
    struct snapshot_task restore;
    char *metadata;
    size_t metadata_bytes;
    struct error error;
    boot_ms_t retry_boot_ms; /* 0 until the clone has failed. */
};

static void on_timer(uv_timer_t *timer)
{
    volume_clone_reconcile(timer->data);
}

void volume_clone_check_soon(struct agent *agent)
{
    if (!agent->closing && !uv_is_active((uv_handle_t *)&agent->volumes->clones_timer))
        uv_timer_start(&agent->volumes->clones_timer, on_timer, GATHER_MS, 0);
}

static void clone_free(struct clone *clone)
{
    LIST_REMOVE(clone, in_volumes);
    capture_release(clone->hold);
    mem_free(clone->metadata);
    mem_free(clone);
}

static void finish(struct clone *clone)
{
    struct agent *agent = clone->agent;
    volume_clone_check_soon(agent);
    if (clone->error.code == ERROR_NONE || agent->closing) {
        clone_free(clone);
        return;
    }
    capture_release(clone->hold);
    clone->hold = NULL;
    clone->retry_boot_ms = agent_now().boot_ms + RETRY_MS;
    agent_warn("cannot create %s as a clone of %s yet: %s", clone->claim, clone->source,
               clone->error.message);
    pvc_warn(agent, clone->claim, "ProvisioningFailed", clone->error.message);
}

static void on_bound(void *user, enum error_code code, const char *message, struct bytes binding)
{
    struct clone *clone = user;
    if (code != ERROR_NONE && code != ERROR_NOT_FOUND)
        error_set(&clone->error, code, "%s", message);
    finish(clone);
}

static void begin_binding(struct clone *clone)
{
    const struct volume_request bind = {.verb = VOLUME_BIND_CLONE};
    const struct core_request request = {.verb = CORE_VOLUME,
                                         .key = clone->claim,
                                         .precondition_uid = clone->claim_uid,
                                         .volume = &bind};
    host_submit(clone->agent, &request, on_bound, clone);
}

/* ---- Copying */

/* A shared tree is in the source's file system, so it is copied instead of renamed. */
static void accept_capture(void *context)
{
    struct clone *clone = context;
    const char *data_dir = clone->agent->options->data_dir;
    const struct capture *capture = clone->capture;
    const struct bytes about = {(const uint8_t *)clone->metadata, clone->metadata_bytes};
    const bool is_shared = !capture->is_exclusive;
    const uint64_t id = is_shared ? capture_new_id() : capture->tree_id;
    if (!is_shared || (volume_capture_copy(data_dir, id, clone->sizing, capture->tree.fd,
                                           &capture->is_revoked, &clone->error) == 0 &&
                       capture_check(capture, &clone->error) == 0))
        (void)volume_capture_accept(data_dir, id, clone->volume, about, &clone->error);
    else
        (void)capture_check(capture, &clone->error);
    if (is_shared)
        (void)volume_capture_remove(data_dir, id, &ERROR_INIT);
}

static void on_copied(void *context)
{
    struct clone *clone = context;
    if (clone->error.code != ERROR_NONE || clone->agent->closing)
        finish(clone);
    else
        begin_binding(clone);
}

static void on_captured(void *user, const struct capture *capture, const struct error *error)
{
    struct clone *clone = user;
    clone->capture = capture;
    if (error != NULL)
        clone->error = *error;
    else if (jobs_start(clone->agent->jobs, accept_capture, on_copied, clone))
        return;
    else
        error_set(&clone->error, ERROR_UNAVAILABLE,
                  "cannot copy the volume: node %s cannot start a thread", clone->agent->name);
    finish(clone);
}

static int restore_snapshot(void *context, const struct snapshot_store *store, struct error *error)
{
    const struct clone *clone = context;
    return snapshot_store_restore(
        store, clone->snapshot, clone->volume,
        (struct bytes){(const uint8_t *)clone->metadata, clone->metadata_bytes}, clone->sizing,
        error);
}

static void on_restored(void *context, const struct error *error)
{
    struct clone *clone = context;
    clone->error = *error;
    on_copied(clone);
}

static void begin_copy(struct clone *clone, const struct bound_pvc *source, const char *snapshot)
{
    if (snapshot[0] == '\0') {
        const struct capture_request request = {
            .claim_key = source->claim.key, .is_exclusive = true, .sizing = clone->sizing};
        clone->hold = capture_acquire(clone->agent, &request, on_captured, clone);
        return;
    }
    TEXT_COPY(clone->snapshot, snapshot);
    clone->restore = (struct snapshot_task){
        .claim_key = clone->claim, .run = restore_snapshot, .ended = on_restored, .context = clone};
    ARRAY_COPY(clone->restore.volume, source->binding.volume);
    snapshot_task_submit(clone->agent, &clone->restore);
}

/* ---- Finding work */

/* Returns true if the source's data is on this node and is not being moved. */
static bool find_source(const struct agent *agent, const char *source_key,
                        struct bound_pvc *ret_bound)
{
    struct error ignored = ERROR_INIT;
    if (!pvc_find(agent, source_key, ret_bound) || ret_bound->binding.node != agent->identity.id ||
        ret_bound->binding.anywhere || ret_bound->binding.moving_to != 0)
        return false;
    json_auto_t *data = pvc_data(agent, source_key, &ret_bound->binding, &ignored);
    return json_is_string(data);
}

static bool may_start(const struct agent *agent, const struct store_object *claim,
                      const struct model_key *key)
{
    const struct clone *clone;
    size_t count = 0;
    LIST_FOREACH (clone, &agent->volumes->clones, in_volumes) {
        if (string_equal(clone->claim, claim->key) && ARRAY_EQUAL(claim->uid, clone->claim_uid))
            return false;
        count += clone->retry_boot_ms == 0 &&
                 string_equal(clone->key.namespace_name, key->namespace_name);
    }
    return count < CLONES_PER_NAMESPACE_MAX;
}

static struct clone *clone_new(struct agent *agent, const struct store_object *claim,
                               const char *source)
{
    struct clone *clone = MEM_NEW(struct clone);
    *clone = (struct clone){.agent = agent, .sizing = pvc_sizing(agent, claim->key)};
    (void)model_key_parse(claim->key, &clone->key);
    TEXT_COPY(clone->claim, claim->key);
    TEXT_COPY(clone->source, source);
    memcpy(clone->claim_uid, claim->uid, sizeof(claim->uid));
    model_binding_volume_name(claim->uid, clone->volume);
    json_auto_t *metadata = pvc_first_manifest(claim);
    clone->metadata = model_dump_generated(metadata, &clone->metadata_bytes);
    LIST_INSERT_HEAD(&agent->volumes->clones, clone, in_volumes);
    return clone;
}

/* Starts the clone if this node must create the PVC's volume. Returns a clone that lacks only its
 * binding, or NULL. */
static struct clone *consider(struct agent *agent, const struct store_object *object)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX], volume[MODEL_NAME_CHARS_MAX + 1];
    struct model_claim claim;
    struct model_key key, source;
    struct bound_pvc bound;
    buf_auto_t path = BUF_INIT;
    /* Few PVCs have a data source, so search the raw JSON before parsing it. */
    if (memmem(object->body.data, object->body.size_bytes, "\"dataSource", 11) == NULL ||
        !model_binding_key(object->key, object->uid, text) || core_get(agent->core, text) != NULL ||
        !model_key_parse(object->key, &key) || !may_start(agent, object, &key) ||
        !model_claim_decode(KUBE_OF(persistent_volume_claim, object), &claim))
        return NULL;
    model_binding_volume_name(object->uid, volume);
    if (volume_find(agent->options->data_dir, volume, &path))
        return clone_new(agent, object, claim.source);
    if (claim.source[0] != '\0' &&
        model_key_set(&source, MODEL_KIND_PERSISTENTVOLUMECLAIM, key.namespace_name,
                      claim.source) &&
        core_may_clone_locally(agent->core, object->key, model_key_format(&source, text)) &&
        find_source(agent, text, &bound))
        begin_copy(clone_new(agent, object, claim.source), &bound, claim.snapshot);
    return NULL;
}

void volume_clone_reconcile(struct agent *agent)
{
    struct clone *copied = NULL;
    struct clone *clone, *next;
    if (agent->closing || agent->api == NULL)
        return;
    LIST_FOREACH_SAFE(clone, &agent->volumes->clones, in_volumes, next)
    if (clone->retry_boot_ms != 0 && clone->retry_boot_ms <= agent_now().boot_ms)
        clone_free(clone);
    CORE_OBJECTS_FOREACH (pvc, agent->core,
                          MODEL_KEY_PREFIX(&model_kind_persistentvolumeclaim, NULL))
        if ((copied = consider(agent, pvc)) != NULL)
            break;
    if (copied != NULL) /* This steps the core, so it must follow the search. */
        begin_binding(copied);
}

void volume_clone_free_all(struct agent *agent)
{
    while (!LIST_EMPTY(&agent->volumes->clones))
        clone_free(LIST_FIRST(&agent->volumes->clones));
}
