#include "volumefacts.h"

#include <string.h>
#include <sys/stat.h>

#include "base/memory.h"
#include "claims.h"
#include "jobs.h"
#include "runtime/mount_users.h"
#include "shoal/deleted_version.h"
#include "shoal/quarantine.h"
#include "spec/canonical.h"
#include "spec/field.h"
#include "spec/owner.h"
#include "spec/stored.h"
#include "volume/volume.h"
#include "volumesend.h"

/* After synchronizing, a node needs this long to hear from peers that others consider dead. */
#define GONE_AFTER_MS 3000
/* A node that has stopped is declared dead well within this time. */
#define UP_AFTER_MS 60000

_Static_assert(VOLUME_CLAIM_BYTES_MAX >= SPEC_KEY_TEXT_BYTES_MAX, "any key must fit in a manifest");

enum volume_presence volumefacts_presence(const struct agent *agent, uint64_t node)
{
    struct brain_member member;
    uint64_t synced_ms = agent_now().boot_ms - agent->volumes_synced_boot_ms;
    bool known = brain_member(agent->brain, node, &member);
    if (known && (member.last_heard_boot_ms != 0 ||
                  (member.status == BRAIN_MEMBER_ALIVE && synced_ms > UP_AFTER_MS)))
        return VOLUME_NODE_UP;
    bool gone = !known || member.status == BRAIN_MEMBER_DEAD || member.status == BRAIN_MEMBER_LEFT;
    return gone && synced_ms > GONE_AFTER_MS ? VOLUME_NODE_GONE : VOLUME_NODE_UNSURE;
}

/* ---- the PVC that has the volume on this node */

struct holder_search {
    const struct agent *agent;
    const struct volume_inquiry *inquiry;
    struct bound_claim holder;
    bool found;
};

/* Returns true if the PVC holds the volume. PVCs in two namespaces can share a UID (claims.c), so a
 * matching volume name is not enough. */
static bool holds(const struct holder_search *search, const struct bound_claim *bound)
{
    char own[SPEC_NAME_CHARS_MAX + 1];
    const char *owner = search->inquiry->manifest.claim;
    spec_binding_volume_name(bound->binding.claim_uid, own);
    return bound->binding.node == search->agent->identity.id &&
           strcmp(bound->binding.volume, search->inquiry->name) == 0 &&
           (strcmp(own, search->inquiry->name) != 0 || owner[0] == '\0' ||
            strcmp(owner, bound->claim.key) == 0);
}

static bool note_holder(void *context, const struct brain_object *object)
{
    struct holder_search *search = context;
    const char *name = search->inquiry->name;
    search->found =
        memmem(object->body.data, object->body.size_bytes, name, strlen(name)) != NULL &&
        claims_of_binding(search->agent, object, &search->holder) && holds(search, &search->holder);
    return !search->found;
}

static void name_holder(struct volume_manifest *manifest, const struct brain_object *claim)
{
    json_t *json = spec_stored_parse(claim->body.data, claim->body.size_bytes);
    (void)snprintf(manifest->claim, sizeof(manifest->claim), "%s", claim->key);
    (void)spec_uid_format(claim->uid, manifest->uid);
    (void)snprintf(manifest->size, sizeof(manifest->size), "%s",
                   field_text(json, "spec.resources.requests.storage"));
    json_decref(json);
}

/* A retained volume may have been reassigned to a PVC that the manifest does not name yet. */
static void find_holder(const struct agent *agent, struct volume_inquiry *inquiry)
{
    char prefix[SPEC_KEY_TEXT_BYTES_MAX];
    struct holder_search search = {.agent = agent, .inquiry = inquiry};
    search.found = claims_find(agent, inquiry->manifest.claim, &search.holder) &&
                   holds(&search, &search.holder);
    if (!search.found)
        brain_each_object(agent->brain, spec_key_prefix(&spec_kind_volumebinding, NULL, prefix),
                          note_holder, &search);
    if (search.found)
        name_holder(&inquiry->manifest, &search.holder.claim);
}

/* ---- facts */

static void read_claim(const struct agent *agent, struct volume_inquiry *inquiry)
{
    struct volume_facts *facts = &inquiry->facts;
    const char *key = inquiry->manifest.claim;
    struct bound_claim bound;
    struct brain_object claim;
    uint8_t uid[16];
    if (!spec_uid_parse(inquiry->manifest.uid, uid))
        return;
    bool is_bound = claims_find(agent, key, &bound);
    bool names_volume = is_bound && strcmp(bound.binding.volume, inquiry->name) == 0;
    facts->claim.deleted = brain_is_deleted(agent->brain, key, uid);
    facts->claim.exists = names_volume || (brain_object(agent->brain, key, &claim) &&
                                           memcmp(claim.uid, uid, sizeof(uid)) == 0);
    if (!facts->claim.exists)
        return;
    if (!is_bound) {
        facts->claim.is_copy =
            memmem(claim.body.data, claim.body.size_bytes, "\"dataSource", 11) != NULL;
        return;
    }
    facts->binding.node = bound.binding.node;
    facts->binding.names_volume = names_volume;
    facts->binding.names_host = claims_names_this_host(agent, &bound.binding);
    facts->binding.presence = volumefacts_presence(agent, bound.binding.node);
    facts->binding.moving_to = bound.binding.moving_to;
    facts->binding.confirms_receipt = volumesend_has_moved(agent, inquiry->name);
    facts->binding.moved_digest = bound.binding.moved_digest;
}

static void read_policy(const struct agent *agent, struct volume_inquiry *inquiry)
{
    struct spec_key key;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct brain_object object;
    if (!spec_key_set(&key, SPEC_KIND_PERSISTENTVOLUME, "", inquiry->name))
        return;
    if (!brain_object(agent->brain, spec_key_format(&key, text), &object)) {
        inquiry->facts.pv.deleted_version = brain_deleted_version(agent->brain, text);
        return;
    }
    json_t *json = spec_stored_parse(object.body.data, object.body.size_bytes);
    inquiry->facts.pv.version = object.version.hlc;
    inquiry->facts.pv.edited = object.generation > 1;
    inquiry->facts.pv.retains =
        strcmp(field_text(json, "spec.persistentVolumeReclaimPolicy"), "Delete") != 0;
    json_decref(json);
}

static void on_retained(void *user, enum error_code code, const char *message, struct bytes object)
{
    (void)user, (void)code, (void)message, (void)object; /* The next review retries. */
}

/* Sets Retain on the PersistentVolume too, because a move does not transfer the manifest. */
static void publish_retain(struct agent *agent, const char *name)
{
    struct spec_key key;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct brain_object object;
    size_t size_bytes = 0;
    if (!spec_key_set(&key, SPEC_KIND_PERSISTENTVOLUME, "", name) ||
        !brain_object(agent->brain, spec_key_format(&key, text), &object))
        return;
    json_t *json = spec_stored_parse(object.body.data, object.body.size_bytes);
    (void)json_object_set_new(json_object_get(json, "spec"), "persistentVolumeReclaimPolicy",
                              json_string("Retain"));
    char *body = spec_dump_made(json, &size_bytes);
    host_submit(agent,
                &(struct brain_request){.verb = BRAIN_REPLACE,
                                        .key = text,
                                        .body = {(const uint8_t *)body, size_bytes},
                                        .precondition_hlc = object.version.hlc,
                                        .ack = BRAIN_ACK_LOCAL},
                on_retained, NULL);
    mem_free(body);
    json_decref(json);
}

static void stop_user(void *context, const char *id, uint32_t grace_ms)
{
    struct agent *agent = context;
    struct error gone = ERROR_INIT;
    uint8_t uid[16];
    pod_id_parse(id, uid);
    struct agent_pod *pod = agent_pod_find(agent, uid);
    if (pod != NULL)
        pod->stop_asked = true; /* The pod is then replaced without backoff. */
    (void)runtime_stop_pod(agent->runtime, id, grace_ms,
                           "the pod's PVC is now bound to different data", &gone);
}

void volumefacts_stop_users(struct agent *agent, const char *name)
{
    struct buf path = BUF_INIT;
    if (!agent->closing && volume_find(agent->options->data_dir, name, &path))
        runtime_each_user(agent->runtime, buf_text(&path), stop_user, agent);
    buf_fini(&path);
}

static void answer(void *owner, void *context)
{
    struct agent *agent = owner;
    struct volume_inquiry *inquiry = context;
    struct buf path = BUF_INIT;
    struct stat status;
    uint64_t hidden_count = brain_hidden_count(agent->brain);
    if (!agent->closing && volume_find(agent->options->data_dir, inquiry->name, &path) &&
        stat(buf_text(&path), &status) == 0) {
        inquiry->facts =
            (struct volume_facts){.self = agent->identity.id,
                                  .inode = status.st_ino,
                                  .in_use = runtime_uses_path(agent->runtime, buf_text(&path))};
        find_holder(agent, inquiry);
        read_claim(agent, inquiry);
        read_policy(agent, inquiry);
        inquiry->verdict = volume_assess(&inquiry->manifest, &inquiry->facts);
        inquiry->answered = brain_hidden_count(agent->brain) == hidden_count;
    }
    buf_fini(&path);
    if (inquiry->answered && inquiry->verdict.is_displaced && inquiry->facts.in_use)
        volumefacts_stop_users(agent, inquiry->name);
    if (inquiry->answered && inquiry->verdict.state == VOLUME_BOUND && inquiry->manifest.retain &&
        !inquiry->facts.pv.retains)
        publish_retain(agent, inquiry->name);
}

bool volumefacts_assess(struct agent *agent, const char *name, struct volume_inquiry *ret_inquiry)
{
    *ret_inquiry = (struct volume_inquiry){.name = name};
    volume_manifest_read(agent->options->data_dir, name, &ret_inquiry->stored);
    ret_inquiry->manifest = ret_inquiry->stored;
    if (!atomic_load(jobs_closing(agent->jobs)))
        jobs_ask(agent->jobs, answer, ret_inquiry);
    return ret_inquiry->answered;
}
