/* Creates the PersistentVolumeClaims of a StatefulSet, one per replica and volumeClaimTemplate
 * ("data-db-0"). They outlive their pod and the set, unless persistentVolumeClaimRetentionPolicy
 * specifies:
 *
 * - whenDeleted: Delete. The set owns the PVCs, which are deleted after it (garbage.c).
 * - whenScaled: Delete. The PVCs of a removed replica are deleted once its pod is gone. */
#include <string.h>

#include "../control_internal.h"
#include "../objects.h"
#include "base/memory.h"
#include "spec/field.h"
#include "spec/owner.h"
#include "spec/stored.h"
#include "spec/workload.h"

/* Maximum writes per reconciliation. A set may have thousands of replicas. */
#define WRITES_MAX    64
#define LOOK_AGAIN_MS 500
/* Users may supply PVCs with these names, and with data, in the same file as the set. Gossip does
 * not preserve order, so those PVCs get this long to arrive before the controller creates its
 * own. */
#define USERS_FIRST_MS 200
/* A longer wait means that the set was written on a node with a wrong clock, and is skipped. */
#define USERS_FIRST_MS_MAX 1000
/* Retry interval for a set whose namespace is deleted, because a new namespace may be in
 * transit. */
#define NAMESPACE_WAIT_MS 2000

struct members {
    const struct object_view *view;
    const struct object_writer *writer;
    struct spec_workload spec;
    json_t *json; /* The StatefulSet. */
    uint8_t uid[16];
    char (*keys)[SPEC_KEY_TEXT_BYTES_MAX]; /* Keys of unneeded PVCs; holds up to WRITES_MAX. */
    size_t keys_count;
    uint32_t writes_count;
    boot_ms_t again_boot_ms;
};

static void look_in(struct members *members, uint64_t ms)
{
    members->again_boot_ms = members->view->now.boot_ms + ms;
}

static bool has_written_enough(const struct members *members)
{
    return members->writes_count >= WRITES_MAX || object_writer_is_spent(members->writer);
}

static const json_t *template_of(const struct members *members, const char *name)
{
    const json_t *templates = field_at(members->json, "spec.volumeClaimTemplates");
    size_t i = 0;
    while (strcmp(field_text(json_array_get(templates, i), "metadata.name"), name) != 0)
        i++;
    return json_array_get(templates, i);
}

static bool deletes(const struct members *members, const char *when)
{
    const json_t *policy = field_at(members->json, "spec.persistentVolumeClaimRetentionPolicy");
    return strcmp(field_text(policy, when), "Delete") == 0;
}

/* ---- wanted replicas */

/* Builds a PVC from its template. As in Kubernetes, the PVC gets the set's selector labels. */
static json_t *claim_of(const struct members *members, const struct spec_claim_use *use,
                        const struct spec_key *key)
{
    json_t *claim = json_deep_copy(template_of(members, use->name));
    json_t *metadata = json_object_get(claim, "metadata");
    json_t *labels = json_object_get(metadata, "labels");
    labels = labels != NULL ? json_incref(labels) : json_object();
    (void)json_object_update(labels, field_at(members->json, "spec.selector.matchLabels"));
    (void)json_object_set_new(metadata, "labels", labels);
    (void)json_object_set_new(metadata, "name", json_string(key->name));
    (void)json_object_set_new(metadata, "namespace", json_string(key->namespace_name));
    return claim;
}

static bool owns(const struct members *members, const struct store_object *claim)
{
    struct spec_owner owners[SPEC_OWNERS_MAX];
    size_t count = spec_owners_of(claim->body, owners);
    for (size_t i = 0; i < count; i++)
        if (memcmp(owners[i].uid, members->uid, sizeof(members->uid)) == 0)
            return true;
    return false;
}

/* Creates one replica's missing PVCs and updates their ownership. */
static void furnish(struct members *members, uint32_t ordinal, bool owned)
{
    for (size_t i = 0; i < members->spec.claims_count && !has_written_enough(members); i++) {
        const struct spec_claim_use *use = &members->spec.claims[i];
        struct spec_key key;
        char text[SPEC_KEY_TEXT_BYTES_MAX];
        if (!use->of_slot || !spec_claim_of_slot(&members->spec, use, ordinal, &key))
            continue;
        const struct store_object *claim =
            store_object(members->view->store, spec_key_format(&key, text));
        if (claim != NULL && owns(members, claim) == owned)
            continue;
        if (claim == NULL)
            object_write_once(members->writer, claim_of(members, use, &key));
        else
            object_own(members->writer, text, owned);
        if (claim == NULL && owned)
            look_in(members, LOOK_AGAIN_MS); /* The next pass adds the owner. */
        members->writes_count++;
    }
}

/* ---- removed replicas */

static bool note_pod(void *context, const struct store_claim_brief *claim)
{
    const struct held held = held_of(claim);
    *(bool *)context = !held_finished(&held);
    return held_finished(&held);
}

static bool has_pod(const struct members *members, uint32_t ordinal)
{
    struct wire_slot slot = {.ordinal = ordinal};
    bool found = false;
    memcpy(slot.workload_uid, members->uid, sizeof(slot.workload_uid));
    store_each_claim_brief_of_slot(members->view->store, &slot, note_pod, &found);
    return found;
}

/* Collects unneeded PVCs. A PVC without the set's labels belongs to the user and is skipped. */
static bool note_surplus(void *context, const struct store_object *claim)
{
    struct members *members = context;
    const char *digits = strrchr(claim->key, '-') + 1;
    int64_t ordinal = 0;
    if (!spec_number_parse(digits, strlen(digits), &ordinal) || ordinal > UINT32_MAX ||
        (digits[0] == '0' && digits[1] != '\0') ||
        controller_wants(&controller_statefulset, &members->spec, (uint32_t)ordinal) ||
        !spec_selector_matches_object(&members->spec.selector, claim->body))
        return true;
    if (has_pod(members, (uint32_t)ordinal))
        look_in(members, LOOK_AGAIN_MS);
    else
        memcpy(members->keys[members->keys_count++], claim->key, strlen(claim->key) + 1);
    return members->keys_count < WRITES_MAX;
}

static void clear_out(struct members *members)
{
    members->keys = mem_alloc(WRITES_MAX, sizeof(members->keys[0]));
    for (size_t i = 0; i < members->spec.claims_count; i++) {
        struct spec_key key;
        char prefix[SPEC_KEY_TEXT_BYTES_MAX];
        if (!members->spec.claims[i].of_slot || members->keys_count == WRITES_MAX ||
            !spec_claim_of_slot(&members->spec, &members->spec.claims[i], 0, &key))
            continue;
        (void)spec_key_format(&key, prefix);
        prefix[strlen(prefix) - 1] = '\0'; /* Leaves "...data-db-". */
        store_each_object(members->view->store, prefix, note_surplus, members);
    }
    for (size_t i = 0; i < members->keys_count; i++)
        object_delete(members->writer, members->keys[i]);
    if (members->keys_count == WRITES_MAX)
        look_in(members, LOOK_AGAIN_MS);
    mem_free(members->keys);
}

/* ---- the controller */

static bool concerns(const struct object_view *view)
{
    return spec_key_kind(view->object->key) == &spec_kind_statefulset;
}

/* A PVC created after its namespace was deleted would never be collected (garbage.c). */
static bool is_namespace_deleted(const struct members *members)
{
    struct spec_key key;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    const struct store *store = members->view->store;
    return spec_key_set(&key, SPEC_KIND_NAMESPACE, "", members->spec.namespace_name) &&
           store_last_deletion(store, spec_key_format(&key, text)) != 0 &&
           store_object(store, text) == NULL;
}

static void tend(struct members *members)
{
    const struct spec_workload *spec = &members->spec;
    bool owned = deletes(members, "whenDeleted"), clears = deletes(members, "whenScaled");
    uint32_t end = controller_statefulset.slots(spec);
    for (uint32_t i = spec->first_ordinal; i < end && !has_written_enough(members); i++)
        furnish(members, i, owned);
    if (has_written_enough(members))
        look_in(members, LOOK_AGAIN_MS);
    if (clears)
        clear_out(members);
}

static bool has_templates(const struct spec_workload *spec)
{
    for (size_t i = 0; i < spec->claims_count; i++)
        if (spec->claims[i].of_slot)
            return true;
    return false;
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    struct members members = {.view = view, .writer = writer, .again_boot_ms = BOOT_MS_NEVER};
    struct error ignored = ERROR_INIT;
    wall_ms_t begin_wall_ms = view->object->created_wall_ms + USERS_FIRST_MS;
    if (spec_workload_decode(view->object->body, &members.spec, &ignored) < 0)
        return BOOT_MS_NEVER;
    bool waits = view->now.wall_ms < begin_wall_ms &&
                 begin_wall_ms - view->now.wall_ms <= USERS_FIRST_MS_MAX;
    if (has_templates(&members.spec) && waits) {
        look_in(&members, begin_wall_ms - view->now.wall_ms);
    } else if (has_templates(&members.spec) && is_namespace_deleted(&members)) {
        look_in(&members, NAMESPACE_WAIT_MS);
    } else if (has_templates(&members.spec)) {
        workload_join_decision(view->store, view->object->key, &members.spec);
        memcpy(members.uid, view->object->uid, sizeof(members.uid));
        members.json = spec_stored_parse(view->object->body.data, view->object->body.size_bytes);
        tend(&members);
        json_decref(members.json);
    }
    spec_workload_fini(&members.spec);
    return members.again_boot_ms;
}

void claim_templates_each_set(const char *claim_key, void (*visit)(void *context, const char *key),
                              void *context)
{
    struct spec_key claim, set;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    if (spec_key_kind(claim_key) != &spec_kind_persistentvolumeclaim ||
        !spec_key_parse(claim_key, &claim) || strrchr(claim.name, '-') == NULL)
        return;
    *strrchr(claim.name, '-') = '\0';
    for (const char *at = strchr(claim.name, '-'); at != NULL; at = strchr(at + 1, '-'))
        if (spec_key_set(&set, SPEC_KIND_STATEFULSET, claim.namespace_name, at + 1))
            visit(context, spec_key_format(&set, text));
}

const struct object_controller object_controller_claim_templates = {.concerns = concerns,
                                                                    .reconcile = reconcile};
