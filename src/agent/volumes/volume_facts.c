/* Reads the PVC, the binding and the pods of a volume on the event loop. From those facts,
 * `volume_assess` decides what happens to the data. */
#include "src/agent/volumes/volume_facts.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/object/annotation.h"
#include "model/object/owner.h"
#include "model/object/replication.h"
#include "model/validation/canonical.h"
#include "runtime/mount_users.h"
#include "shoal/deleted_version.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/state/submit.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/transfer/move_send.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/replica.h"
#include "volume/snapshots.h"
#include "volume/volume.h"

/* For this long after synchronizing, a peer that is marked dead may still turn out to be alive. */
#define GONE_AFTER_MS 3000
/* A peer that is still marked alive after this long must be running; otherwise it would have been
 * marked dead. */
#define UP_AFTER_MS 60000

static_assert(VOLUME_PVC_BYTES_MAX >= MODEL_KEY_TEXT_BYTES_MAX, "any key must fit in a manifest");

enum volume_presence volume_facts_presence(const struct agent *agent, uint64_t node)
{
    struct core_member member;
    uint64_t synced_ms = agent_now().boot_ms - agent->volumes->synced_boot_ms;
    bool known = core_member(agent->core, node, &member);
    if (known && (member.last_heard_boot_ms != 0 ||
                  (member.status == CORE_MEMBER_ALIVE && synced_ms > UP_AFTER_MS)))
        return VOLUME_NODE_UP;
    bool gone = !known || member.status == CORE_MEMBER_DEAD || member.status == CORE_MEMBER_LEFT;
    return gone && synced_ms > GONE_AFTER_MS ? VOLUME_NODE_GONE : VOLUME_NODE_UNSURE;
}

/* ---- The PVC that has the volume on this node */

/* Returns true if the volume belongs to the PVC. A matching volume name is not enough, because PVCs
 * in two namespaces can share a UID (pvc.c). */
static bool holds(const struct agent *agent, const struct volume_inquiry *inquiry,
                  const struct bound_pvc *bound)
{
    char own[MODEL_NAME_CHARS_MAX + 1];
    const char *owner = inquiry->manifest.pvc;
    model_binding_volume_name(bound->binding.claim_uid, own);
    return bound->binding.node == agent->identity.id &&
           string_equal(bound->binding.volume, inquiry->name) &&
           (!string_equal(own, inquiry->name) || owner[0] == '\0' ||
            string_equal(owner, bound->claim.key));
}

static void name_holder(struct volume_manifest *manifest, const struct store_object *claim)
{
    const struct model_pairs *requests =
        &KUBE_OF(persistent_volume_claim, claim)->spec->resources->requests;
    TEXT_COPY(manifest->pvc, claim->key);
    model_uid_format(claim->uid, manifest->uid);
    TEXT_COPY(manifest->size, model_pairs_text(requests, "storage"));
}

/* Finds the PVC that the volume is bound to. For a retained volume, this may differ from the PVC in
 * the volume's manifest. */
static void find_holder(const struct agent *agent, struct volume_inquiry *inquiry)
{
    struct bound_pvc holder;
    bool is_found =
        pvc_find(agent, inquiry->manifest.pvc, &holder) && holds(agent, inquiry, &holder);
    CORE_OBJECTS_FOREACH (object, agent->core, MODEL_KEY_PREFIX(&model_kind_volumebinding, NULL)) {
        if (is_found)
            break;
        is_found = string_equal(KUBE_OF(volume_binding, object)->spec->volume, inquiry->name) &&
                   pvc_of_binding(agent, object, &holder) && holds(agent, inquiry, &holder);
    }
    if (is_found)
        name_holder(&inquiry->manifest, &holder.claim);
}

/* ---- Facts */

static void read_failover(const struct agent *agent, const struct bound_pvc *bound,
                          struct volume_facts *facts)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_replica replica;
    if (!model_replica_key(bound->claim.key, bound->binding.claim_uid, 0, prefix))
        return;
    CORE_OBJECTS_FOREACH (object, agent->core, prefix) {
        if (!MODEL_REPLICA_OF(object, &replica) ||
            replica.failover.promoted.source != agent->identity.id ||
            replica.failover.epoch <= facts->failover.epoch)
            continue;
        facts->failover.epoch = replica.failover.epoch;
        facts->failover.wall_ms = replica.failover.wall_ms;
        facts->failover.digest = replica.failover.promoted.digest;
        facts->failover.metadata_digest = replica.failover.promoted.metadata_digest;
    }
}

static void read_claim(const struct agent *agent, struct volume_inquiry *inquiry)
{
    struct volume_facts *facts = &inquiry->facts;
    const char *key = inquiry->manifest.pvc;
    struct bound_pvc bound;
    uint8_t uid[16];
    if (!model_uid_parse(inquiry->manifest.uid, uid))
        return;
    const struct store_object *claim = core_get(agent->core, key);
    bool is_bound = pvc_find(agent, key, &bound);
    bool names_volume = is_bound && string_equal(bound.binding.volume, inquiry->name);
    facts->pvc.deleted = core_is_deleted(agent->core, key, uid);
    facts->pvc.exists = names_volume || (claim != NULL && ARRAY_EQUAL(uid, claim->uid));
    if (!facts->pvc.exists)
        return;
    if (!is_bound) {
        facts->pvc.is_copy =
            memmem(claim->body.data, claim->body.size_bytes, "\"dataSource", 11) != NULL;
        return;
    }
    facts->binding.node = bound.binding.node;
    facts->binding.names_volume = names_volume;
    facts->binding.names_host = pvc_binding_names_this_node(agent, &bound);
    facts->binding.presence = volume_facts_presence(agent, bound.binding.node);
    facts->binding.promoting = bound.binding.promoting;
    facts->binding.history =
        (struct volume_history){.created_wall_ms = bound.binding.claim_created_wall_ms,
                                .revision = bound.binding.revision,
                                .epoch = bound.binding.epoch};
    facts->binding.replaced_epoch =
        (uint32_t)max_u64(bound.binding.adopted_epoch, bound.binding.restored_epoch);
    facts->binding.moving_to = bound.binding.moving_to;
    facts->binding.confirms_receipt = volume_send_has_moved(agent, inquiry->name);
    facts->binding.moved_digest = bound.binding.moved_digest;
    read_failover(agent, &bound, facts);
}

static void read_policy(const struct agent *agent, struct volume_inquiry *inquiry)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (!model_key_set(&key, MODEL_KIND_PERSISTENTVOLUME, "", inquiry->name))
        return;
    const struct store_object *object = core_get(agent->core, model_key_format(&key, text));
    if (object == NULL) {
        inquiry->facts.pv.deleted_version = core_deleted_version(agent->core, text);
        return;
    }
    inquiry->facts.pv.version = object->version.hlc;
    inquiry->facts.pv.edited = object->generation > 1;
    inquiry->facts.pv.retains = !model_pv_deletes_data(KUBE_OF(persistent_volume, object));
}

/* Sets Retain on the PersistentVolume too, because a move does not transfer the manifest. */
static void publish_retain(struct agent *agent, const char *name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object = pvc_find_volume(agent, name);
    size_t size_bytes = 0;
    if (object == NULL)
        return;
    TEXT_COPY(text, object->key);
    json_auto_t *json = model_body_parse(object->body);
    model_spec_set(json, "persistentVolumeReclaimPolicy", json_string("Retain"));
    char *body = model_dump_generated(json, &size_bytes);
    host_submit(agent,
                &(struct core_request){.verb = CORE_REPLACE,
                                       .key = text,
                                       .body = {(const uint8_t *)body, size_bytes},
                                       .precondition_hlc = object->version.hlc,
                                       .ack = CORE_ACK_LOCAL},
                NULL, NULL); /* If it fails, the next review tries again. */
    mem_free(body);
}

static void stop_user(void *context, const char *id, uint32_t grace_ms)
{
    agent_pod_stop(context, id, grace_ms, "the pod's PVC is now bound to different data");
}

void volume_facts_stop_users(struct agent *agent, const char *name)
{
    buf_auto_t path = BUF_INIT;
    /* A pod may still run in a directory that was removed. */
    volume_data_path(agent->options->data_dir, name, &path);
    if (!agent->closing)
        runtime_each_pod_using_path(agent->runtime, buf_text(&path), stop_user, agent);
}

static void collect_on_loop(void *owner, void *context)
{
    struct agent *agent = owner;
    struct volume_inquiry *inquiry = context;
    buf_auto_t path = BUF_INIT;
    struct stat status;
    uint64_t hidden_count = core_hidden_count(agent->core);
    if (!agent->closing && volume_find(agent->options->data_dir, inquiry->name, &path) &&
        lstat(buf_text(&path), &status) == 0) {
        inquiry->facts =
            (struct volume_facts){.self = agent->identity.id,
                                  .inode = status.st_ino,
                                  .in_use = runtime_uses_path(agent->runtime, buf_text(&path))};
        inquiry->facts.now_wall_ms = agent_now().wall_ms;
        inquiry->facts.changed_wall_ms =
            volume_changed_time(agent->options->data_dir, inquiry->name);
        inquiry->facts.has_snapshots =
            volume_has_snapshots(agent->options->data_dir, inquiry->name);
        find_holder(agent, inquiry);
        read_claim(agent, inquiry);
        read_policy(agent, inquiry);
        inquiry->verdict = volume_assess(&inquiry->manifest, &inquiry->facts);
        inquiry->is_complete = core_hidden_count(agent->core) == hidden_count;
    }
    if (inquiry->is_complete && inquiry->verdict.is_displaced && inquiry->facts.in_use)
        volume_facts_stop_users(agent, inquiry->name);
    if (inquiry->is_complete && inquiry->verdict.state == VOLUME_BOUND &&
        inquiry->manifest.retain && !inquiry->facts.pv.retains)
        publish_retain(agent, inquiry->name);
}

static bool has_current_replica(const struct agent *agent, const struct volume_inquiry *inquiry)
{
    const struct volume_history *bound = &inquiry->facts.binding.history;
    struct replica replica;
    return replica_read(agent->options->data_dir, inquiry->name, &replica) && !replica.is_damaged &&
           string_equal(replica.pvc, inquiry->manifest.pvc) &&
           replica.created_wall_ms == bound->created_wall_ms && replica.epoch == bound->epoch;
}

bool volume_facts_assess(struct agent *agent, const char *name, struct volume_inquiry *ret_inquiry)
{
    *ret_inquiry = (struct volume_inquiry){.name = name};
    volume_manifest_read(agent->options->data_dir, name, &ret_inquiry->stored);
    ret_inquiry->manifest = ret_inquiry->stored;
    if (!atomic_load(jobs_closing(agent->jobs)))
        jobs_call(agent->jobs, collect_on_loop, ret_inquiry);
    ret_inquiry->facts.has_current_replica =
        ret_inquiry->verdict.is_displaced && has_current_replica(agent, ret_inquiry);
    return ret_inquiry->is_complete;
}

static void read_claim_on_loop(void *owner, void *inquiry)
{
    const struct agent *agent = owner;
    if (!agent->closing)
        read_claim(agent, inquiry);
}

bool volume_facts_replica_is_lost(struct agent *agent, const struct replica *replica,
                                  struct volume_inquiry *ret_inquiry)
{
    struct volume_manifest *manifest = &ret_inquiry->manifest;
    *ret_inquiry = (struct volume_inquiry){
        .name = replica->volume, .manifest.history.created_wall_ms = replica->created_wall_ms};
    ARRAY_COPY(manifest->pvc, replica->pvc);
    ARRAY_COPY(manifest->uid, replica->uid);
    jobs_call(agent->jobs, read_claim_on_loop, ret_inquiry);
    volume_note_loss(manifest, &ret_inquiry->facts);
    return manifest->loss != VOLUME_NOT_LOST;
}
