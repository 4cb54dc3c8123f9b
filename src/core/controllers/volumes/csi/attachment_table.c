#include "src/core/controllers/volumes/csi/attachment_table.h"

#include "base/memory.h"
#include "base/text.h"
#include "model/object/owner.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/replication/tracked_volumes.h"

/* The cost of reading the handles of a few hundred PersistentVolumes; see RUN_BYTES_MAX. */
#define ALIAS_SEARCH_BYTES 8192

void attachments_init(struct attachments *attachments)
{
    TAILQ_INIT(&attachments->list);
    attachments->due_boot_ms = BOOT_MS_NEVER;
    attachments->revision = 1;
}

void attachment_remove(struct attachments *attachments, struct attachment *attachment)
{
    TAILQ_REMOVE(&attachments->list, attachment, link);
    mem_free(attachment);
}

void attachments_fini(struct attachments *attachments)
{
    while (!TAILQ_EMPTY(&attachments->list))
        attachment_remove(attachments, TAILQ_FIRST(&attachments->list));
}

struct attachment *attachment_find(const struct control *control, const char *id)
{
    struct attachment *attachment = NULL;
    TAILQ_FOREACH (attachment, &control->attachments.list, link)
        if (string_equal(attachment->id, id))
            break;
    return attachment;
}

void attachment_schedule(struct control *control, struct attachment *attachment, boot_ms_t boot_ms)
{
    if (boot_ms < attachment->due_boot_ms)
        attachment->due_boot_ms = boot_ms;
    if (boot_ms < control->attachments.due_boot_ms)
        control->attachments.due_boot_ms = boot_ms;
}

void attachment_each_alias(const struct store *store, const struct store_object *pv,
                           void (*visit)(void *context, const struct store_object *alias),
                           void *context)
{
    const struct kube_csi_persistent_volume_source *source =
        KUBE_OF(persistent_volume, pv)->spec->csi;
    STORE_OBJECTS_FOREACH (alias, store, MODEL_KEY_PREFIX(&model_kind_persistentvolume, NULL))
        if (model_volume_sources_match(KUBE_OF(persistent_volume, alias)->spec->csi, source))
            visit(context, alias);
}

static void note_alias(void *context, const struct store_object *alias)
{
    struct attachment *attachment = context;
    const struct kube_persistent_volume *volume = KUBE_OF(persistent_volume, alias);
    attachment->has_aliases |= !string_equal(model_key_name(alias->key), attachment->volume);
    attachment->needs_lease |= model_volume_is_exclusive(volume);
}

/* Several PersistentVolumes, called *aliases*, can refer to the same storage. This finds those of
 * `pv`, and makes the attachment exclusive if any of them allows only one node. */
static void review_aliases(struct control *control, const struct control_view *view,
                           struct attachment *attachment, const struct store_object *pv)
{
    attachment->revision = control->attachments.revision;
    attachment->has_aliases = attachment->needs_lease = false;
    attachment_each_alias(view->store, pv, note_alias, attachment);
    control->run_bytes += ALIAS_SEARCH_BYTES;
    if (!attachment->needs_lease || attachment->is_exclusive)
        return;
    attachment->is_exclusive = true;
    attachment->is_ready = false;
    attachment->tracked_boot_ms = view->now.boot_ms;
    attachment_schedule(control, attachment, 0);
}

struct attachment *attachment_ensure(struct control *control, const struct control_view *view,
                                     const struct store_object *pv)
{
    const struct kube_persistent_volume *volume = KUBE_OF(persistent_volume, pv);
    char id[MODEL_VOLUME_ID_BYTES];
    struct model_key key;
    if (pv == NULL || !model_volume_is_external(volume))
        return NULL;
    model_volume_id(volume, id);
    struct attachment *attachment = attachment_find(control, id);
    if (attachment == NULL) {
        attachment = MEM_NEW(struct attachment);
        memcpy(attachment->id, id, sizeof(id));
        attachment->disk_sequence = view->disk_requested;
        TAILQ_INSERT_TAIL(&control->attachments.list, attachment, link);
        attachment_schedule(control, attachment, 0);
    }
    TEXT_COPY(attachment->volume, model_key_name(pv->key));
    if (model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM,
                      volume->spec->claim_ref->namespace_name, volume->spec->claim_ref->name))
        model_key_format(&key, attachment->claim_key);
    (void)model_uid_parse(volume->spec->claim_ref->uid, attachment->claim_uid);
    if (attachment->revision != control->attachments.revision)
        review_aliases(control, view, attachment, pv);
    return attachment;
}

void attachments_note_extension(struct control *control,
                                const struct control_lease_response *response,
                                boot_ms_t now_boot_ms)
{
    struct attachment *attachment = NULL;
    TAILQ_FOREACH (attachment, &control->attachments.list, link) {
        struct attachment_lease *lease = &attachment->lease;
        if (lease->ticket != response->ticket)
            continue;
        lease->ticket = 0;
        if (response->until_boot_ms > lease->until_boot_ms)
            lease->until_boot_ms = response->until_boot_ms;
        /* An extension without a result is retried with the same ballot, but only until the lease
         * ends. The voters may be receiving this node's requests while their responses are lost,
         * and further extensions would keep the lease from expiring although its pods have
         * stopped. */
        if (response->outcome != CONTROL_LEASE_UNDECIDED || now_boot_ms >= lease->until_boot_ms)
            lease->ballot = response->ballot;
        attachment_schedule(control, attachment, 0);
    }
}

bool attachment_is_in_use(const struct control *control, const struct attachment *attachment)
{
    return attachment->has_started_pods || attachment->is_mounted ||
           !control->attachments.knows_mounts;
}

bool attachment_serves(const struct attachment *attachment, const struct control_pod *pod)
{
    if (pod_is_finished(pod))
        return false;
    /* A pod whose template is no longer known may mount any PVC of its namespace. */
    if (!pod->knows_claims && pod->state != POD_ASSIGNED)
        return attachment->is_mounted &&
               keys_share_namespace(attachment->claim_key, pod->workload->key);
    for (size_t i = 0; i < pod->externals_count; i++)
        if (string_equal(pod->externals[i].volume_id, attachment->id))
            return true;
    return false;
}

boot_ms_t attachments_until(const struct control *control, const struct control_pod *pod)
{
    boot_ms_t until_boot_ms = BOOT_MS_NEVER;
    const struct attachment *attachment = NULL;
    if (pod->knows_claims && pod->externals_count == 0)
        return until_boot_ms;
    for (size_t i = 0; i < pod->externals_count; i++)
        if (pod->externals[i].volume_id[0] == '\0')
            return 0; /* The pod was adopted, and its PersistentVolume is hidden or gone. */
    TAILQ_FOREACH (attachment, &control->attachments.list, link)
        if (attachment->is_exclusive && attachment->lease.until_boot_ms < until_boot_ms &&
            attachment_serves(attachment, pod))
            until_boot_ms = attachment->lease.until_boot_ms;
    return until_boot_ms;
}
