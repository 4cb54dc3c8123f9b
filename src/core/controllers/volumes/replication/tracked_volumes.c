/* The table of the replicated volumes that concern this node, and the pods that use them. */
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/binding_changes.h"
#include "src/core/controllers/volumes/replication/replication.h"
#include "src/core/controllers/volumes/replication/tracked_volumes.h"

static int compare_volumes(const struct tracked_volume *a, const struct tracked_volume *b)
{
    int order = strcmp(a->claim.key, b->claim.key);
    return order != 0 ? order : memcmp(a->claim.binding.claim_uid, b->claim.binding.claim_uid, 16);
}

TREE_GENERATE(tracked_volumes, tracked_volume, link, compare_volumes)

struct replication *replication_new(void)
{
    struct replication *replication = MEM_NEW(struct replication);
    replication->due_boot_ms = replication->changes_due_boot_ms = BOOT_MS_NEVER;
    replication->expiry.due_boot_ms = replication->restore.due_boot_ms = BOOT_MS_NEVER;
    replication->job_move.due_boot_ms = BOOT_MS_NEVER;
    TAILQ_INIT(&replication->changes);
    return replication;
}

void tracked_remove(struct replication *replication, struct tracked_volume *volume)
{
    RB_REMOVE(tracked_volumes, &replication->volumes, volume);
    mem_free(volume);
}

void replication_free(struct replication *replication)
{
    while (!RB_EMPTY(&replication->volumes))
        tracked_remove(replication, RB_ROOT(&replication->volumes));
    for (struct binding_change *change; (change = TAILQ_FIRST(&replication->changes)) != NULL;) {
        TAILQ_REMOVE(&replication->changes, change, link);
        mem_free(change);
    }
    mem_free(replication);
}

boot_ms_t replication_deadline(const struct replication *replication)
{
    boot_ms_t due_boot_ms = replication->due_boot_ms;
    if (replication->job_move.due_boot_ms < due_boot_ms)
        due_boot_ms = replication->job_move.due_boot_ms;
    if (replication->expiry.due_boot_ms < due_boot_ms)
        due_boot_ms = replication->expiry.due_boot_ms;
    if (replication->restore.due_boot_ms < due_boot_ms)
        due_boot_ms = replication->restore.due_boot_ms;
    return due_boot_ms;
}

static void identify(struct tracked_volume *volume, const char *key, const uint8_t uid[static 16])
{
    TEXT_COPY(volume->claim.key, key);
    memcpy(volume->claim.binding.claim_uid, uid, 16);
}

struct tracked_volume *tracked_find(const struct control *control, const char *key,
                                    const uint8_t uid[static 16])
{
    struct tracked_volume probe;
    identify(&probe, key, uid);
    return RB_FIND(tracked_volumes, &control->replication->volumes, &probe);
}

struct tracked_volume *tracked_from(const struct control *control, const char *key)
{
    struct tracked_volume probe;
    identify(&probe, key, (const uint8_t[16]){0});
    return RB_NFIND(tracked_volumes, &control->replication->volumes, &probe);
}

struct tracked_volume *tracked_after(struct tracked_volume *volume)
{
    return RB_NEXT(tracked_volumes, NULL, volume);
}

struct tracked_volume *tracked_ensure(struct control *control, const char *key,
                                      const uint8_t uid[static 16])
{
    struct tracked_volume *volume = tracked_find(control, key, uid);
    if (volume == NULL) {
        volume = MEM_NEW(struct tracked_volume);
        identify(volume, key, uid);
        RB_INSERT(tracked_volumes, &control->replication->volumes, volume);
    }
    tracked_schedule(control, volume, 0);
    return volume;
}

void tracked_schedule(struct control *control, struct tracked_volume *volume, boot_ms_t boot_ms)
{
    if (boot_ms < volume->due_boot_ms)
        volume->due_boot_ms = boot_ms;
    if (boot_ms < control->replication->due_boot_ms)
        control->replication->due_boot_ms = boot_ms;
}

bool keys_share_namespace(const char *a, const char *b)
{
    const char *own = strchr(a, '/'), *other = strchr(b, '/');
    return own != NULL && other != NULL && strncmp(own, other, strcspn(own + 1, "/") + 2) == 0;
}

void fencing_note_claims(struct control_pod *pod, const struct model_workload *spec)
{
    buf_fini(&pod->claim_keys);
    pod->claim_keys = BUF_INIT;
    pod->knows_claims = true;
    for (size_t i = 0; i < spec->claims_count; i++) {
        struct model_key key;
        char text[MODEL_KEY_TEXT_BYTES_MAX];
        if (!model_claim_of_slot(spec, &spec->claims[i], pod->ordinal, &key))
            continue;
        model_key_format(&key, text);
        buf_append(&pod->claim_keys, text, strlen(text) + 1);
    }
}

void fencing_note_stop(struct control *control, const struct control_pod *pod)
{
    const char *keys = (const char *)pod->claim_keys.data;
    for (size_t at = 0; at < pod->claim_keys.size_bytes; at += strlen(keys + at) + 1)
        for (struct tracked_volume *volume = tracked_from(control, keys + at);
             volume != NULL && string_equal(volume->claim.key, keys + at);
             volume = tracked_after(volume))
            tracked_schedule(control, volume, 0);
}

bool pod_mounts(const struct control_pod *pod, const struct tracked_volume *volume)
{
    const char *keys = (const char *)pod->claim_keys.data;
    if (!pod->knows_claims)
        return pod->state != POD_ASSIGNED &&
               keys_share_namespace(volume->claim.key, pod->workload->key);
    for (size_t at = 0; at < pod->claim_keys.size_bytes; at += strlen(keys + at) + 1)
        if (string_equal(keys + at, volume->claim.key))
            return true;
    return false;
}

bool fencing_has_pods(const struct control *control, const struct tracked_volume *volume)
{
    PODS_FOREACH (pod, control)
        if (!pod_is_finished(pod) && pod_mounts(pod, volume))
            return true;
    return false;
}

void fencing_note_extension(struct control *control, const struct control_lease_response *response,
                            boot_ms_t now_boot_ms)
{
    struct tracked_volume *volume = tracked_from(control, "");
    while (volume != NULL && volume->extension.ticket != response->ticket)
        volume = tracked_after(volume);
    if (volume == NULL)
        return;
    struct lease_extension *extension = &volume->extension;
    extension->ticket = 0;
    control->replication->requests_count--;
    if (extension->ballot.counter != 0 && extension->sent_ms <= tracked_relied_ms(volume) &&
        response->until_boot_ms > volume->until_boot_ms)
        volume->until_boot_ms = response->until_boot_ms;
    /* Only a grant has a ballot. Extensions must end with the lease even if nobody rejects them:
     * the voters may hear a node that cannot hear them, and no other node could ever take over. */
    if ((response->outcome != CONTROL_LEASE_UNDECIDED ||
         now_boot_ms >= tracked_lease_end(volume)) &&
        extension->ballot.counter == extension->sent_counter)
        extension->ballot = response->ballot;
    tracked_schedule(control, volume, 0);
}

boot_ms_t tracked_until(const struct tracked_volume *volume)
{
    if (volume->tracked_boot_ms == 0)
        return 0;
    if (volume->claim_state == CLAIM_DELETED || volume->tenure == TENURE_NONE)
        return BOOT_MS_NEVER;
    if (tenure_is_fenced(volume))
        return volume->until_boot_ms;
    return volume->tenure == TENURE_HELD ? BOOT_MS_NEVER : 0;
}

boot_ms_t fencing_until(const struct control *control, const struct control_pod *pod)
{
    boot_ms_t until_boot_ms = BOOT_MS_NEVER;
    if (pod->knows_claims && pod->claim_keys.size_bytes == 0)
        return until_boot_ms;
    for (struct tracked_volume *volume = tracked_from(control, ""); volume != NULL;
         volume = tracked_after(volume))
        if (tracked_until(volume) < until_boot_ms && pod_mounts(pod, volume))
            until_boot_ms = tracked_until(volume);
    return until_boot_ms;
}
