/* Builds Pod objects from assignments and the workload version that each one runs. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api_internal.h"
#include "base/memory.h"
#include "kinds.h"
#include "spec/deletion.h"
#include "spec/field.h"
#include "spec/owner.h"
#include "spec/revision.h"
#include "spec/stored.h"

static bool is_text(struct bytes bytes, const char *text)
{
    return bytes.size_bytes == strlen(text) && memcmp(bytes.data, text, bytes.size_bytes) == 0;
}

/* ---- Building a pod */

struct pod_listing {
    struct api *api;
    const char *namespace_name; /* "" for all namespaces. */
    struct list_place *place;
    list_item add;
    void *context;
    bool stopped;
    /* Cache of the current workload's versions by template hash. Assignments arrive grouped by
     * workload. */
    json_t *versions;
    uint8_t workload_uid[16];
};

bool pods_workload_key(const struct wire_claim *claim, struct spec_key *key)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    if (claim->workload_key.size_bytes >= sizeof(text))
        return false;
    memcpy(text, claim->workload_key.data, claim->workload_key.size_bytes);
    text[claim->workload_key.size_bytes] = '\0';
    return spec_key_parse(text, key);
}

/* Builds a minimal spec from the assignment, for a pod whose version is no longer stored. */
static json_t *spec_of_claim(const struct wire_claim *claim)
{
    json_t *containers = json_array();
    json_t *init_containers = json_array();
    for (size_t i = 0; i < claim->containers_count; i++) {
        const struct wire_container_status *status = &claim->containers[i];
        if (status->ephemeral.size_bytes > 0)
            continue;
        (void)json_array_append_new(status->init ? init_containers : containers,
                                    json_pack("{s:o, s:o}", "name", present_text(status->name),
                                              "image", present_text(status->image_id)));
    }
    json_t *spec = json_pack("{s:o}", "containers", containers);
    if (json_array_size(init_containers) > 0)
        (void)json_object_set(spec, "initContainers", init_containers);
    json_decref(init_containers);
    return spec;
}

/* Returns the workload version that the pod runs, or JSON null if it is no longer stored. */
static const json_t *version_of(struct pod_listing *listing, const struct wire_claim *claim)
{
    const struct api_host *host = &listing->api->host;
    char hash[17];
    if (memcmp(listing->workload_uid, claim->slot.workload_uid, sizeof(listing->workload_uid)) != 0)
        (void)json_object_clear(listing->versions);
    memcpy(listing->workload_uid, claim->slot.workload_uid, sizeof(listing->workload_uid));
    (void)snprintf(hash, sizeof(hash), "%016" PRIx64, claim->template_hash);
    if (json_object_get(listing->versions, hash) == NULL) {
        struct bytes body = brain_claim_body(host->brain(host->context), claim);
        json_t *json = body.size_bytes > 0 ? spec_stored_parse(body.data, body.size_bytes) : NULL;
        (void)json_object_set_new(listing->versions, hash, json != NULL ? json : json_null());
    }
    return json_object_get(listing->versions, hash);
}

static const json_t *template_of(const json_t *version)
{
    const json_t *template = json_object_get(json_object_get(version, "spec"), "template");
    return template != NULL || json_is_null(version) ? template : version;
}

json_t *pods_spec(struct api *api, const struct wire_claim *claim)
{
    struct pod_listing listing = {.api = api, .versions = json_object()};
    json_t *spec = json_incref(json_object_get(template_of(version_of(&listing, claim)), "spec"));
    json_decref(listing.versions);
    return spec;
}

/* Adds the fields that differ between pods of the same template. */
static void individualize(const json_t *version, const struct wire_claim *claim,
                          const struct spec_kind_info *kind, json_t *pod)
{
    struct buf name = BUF_INIT;
    json_t *metadata = json_object_get(pod, "metadata");
    if (kind->individualize == NULL || !json_is_object(version))
        return;
    json_t *labels = json_copy(json_object_get(metadata, "labels"));
    json_t *spec = json_deep_copy(json_object_get(pod, "spec"));
    (void)json_object_set_new(metadata, "labels", labels != NULL ? labels : json_object());
    (void)json_object_set_new(pod, "spec", spec);
    buf_append(&name, claim->pod_name.data, claim->pod_name.size_bytes);
    kind->individualize(
        version, &(struct spec_pod_place){.name = buf_text(&name), .ordinal = claim->slot.ordinal},
        metadata, spec);
    buf_fini(&name);
}

/* A standalone Pod also changes when its object does. */
static json_t *revision_of(struct api *api, const struct wire_claim *claim,
                           const struct spec_key *key)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct brain_object object;
    if (key->kind == SPEC_KIND_POD &&
        brain_object(api->host.brain(api->host.context), spec_key_format(key, text), &object))
        return revision_of_object(api, &object);
    return revision_json(claim->seq);
}

/* Returns the pod's labels, plus the revision label that a ReplicaSet selects on, as a new
 * reference. Returns NULL if there are none. */
static json_t *labels_of(const struct wire_claim *claim, const struct spec_kind_info *kind,
                         const json_t *template_metadata)
{
    json_t *labels = json_object_get(template_metadata, "labels");
    char hash[SPEC_REVISION_HASH_BYTES];
    if (kind->revisions == NULL)
        return json_incref(labels);
    labels = labels != NULL ? json_copy(labels) : json_object();
    (void)json_object_set_new(labels, spec_revision_label(kind),
                              json_string(spec_revision_hash(kind, claim->template_hash, hash)));
    return labels;
}

const char *pods_uid(const struct wire_claim *claim, enum spec_kind kind,
                     char text[static SPEC_UID_TEXT_BYTES])
{
    return spec_uid_format(kind == SPEC_KIND_POD ? claim->slot.workload_uid : claim->pod_uid, text);
}

static json_t *metadata_of(struct api *api, const struct wire_claim *claim,
                           const struct spec_key *key, const json_t *template)
{
    char uid[SPEC_UID_TEXT_BYTES];
    json_t *template_metadata = json_object_get(template, "metadata");
    json_t *annotations = json_copy(json_object_get(template_metadata, "annotations"));
    json_t *metadata = json_pack(
        "{s:o, s:s, s:s, s:o, s:o}", "name", present_text(claim->pod_name), "namespace",
        key->namespace_name, "uid", pods_uid(claim, key->kind, uid), "resourceVersion",
        revision_of(api, claim, key), "creationTimestamp", present_time(claim->created_wall_ms));
    if (annotations == NULL)
        annotations = json_object();
    char slot[16];
    (void)snprintf(slot, sizeof(slot), "%" PRIu32, claim->slot.ordinal);
    (void)json_object_set_new(annotations, "shoal.dev/slot", json_string(slot));
    if (claim->adopted)
        (void)json_object_set_new(annotations, "shoal.dev/adopted", json_string("true"));
    (void)json_object_set_new(metadata, "annotations", annotations);
    json_t *labels = labels_of(claim, spec_kind_info(key->kind), template_metadata);
    if (labels != NULL)
        (void)json_object_set_new(metadata, "labels", labels);
    if (spec_kind_info(key->kind)->pod_keys[0] != NULL)
        (void)json_object_set_new(
            metadata, "ownerReferences",
            json_pack("[o]", spec_owner_reference(key, claim->slot.workload_uid)));
    if (claim->state == WIRE_CLAIM_STATE_STOPPING || claim->state == WIRE_CLAIM_STATE_RELEASED)
        (void)json_object_set_new(metadata, "deletionTimestamp",
                                  present_time(claim->created_wall_ms));
    return metadata;
}

/* Adds status that the assignment lacks: what the pod is waiting for while its node is unreachable,
 * and the failure of a run-once Pod. */
static void complete_status(struct api *api, const struct wire_claim *claim, enum spec_kind kind,
                            json_t *status)
{
    struct brain *brain = api->host.brain(api->host.context);
    const struct wire_slot slot = claim->slot;
    char why[512];
    bool is_lost = is_text(claim->reason, "NodeLost");
    const json_t *containers = json_object_get(status, "containerStatuses");
    for (size_t i = 0; i < json_array_size(containers) && is_lost; i++)
        (void)json_object_set_new(json_array_get(containers, i), "ready", json_false());
    if (is_lost &&
        brain_why_pending(brain, slot.workload_uid, slot.ordinal, why, sizeof(why))[0] != '\0')
        (void)json_object_set_new(status, "message", json_string(why));
    json_t *recorded =
        kind == SPEC_KIND_POD ? brain_workload_status(brain, slot.workload_uid) : NULL;
    if (strcmp(field_text(recorded, "phase"), "Failed") == 0 &&
        strcmp(field_text(status, "phase"), "Failed") != 0) {
        (void)json_object_del(recorded, "nodeName");
        (void)json_object_update(status, recorded);
    }
    json_decref(recorded);
}

static json_t *present(struct pod_listing *listing, const struct wire_claim *claim,
                       const struct spec_key *key)
{
    char node[256];
    const json_t *version = version_of(listing, claim);
    const json_t *template = template_of(version);
    /* A shallow copy; all pods share the contents. */
    json_t *spec = json_copy(json_object_get(template, "spec"));
    if (spec == NULL)
        spec = spec_of_claim(claim);
    (void)json_object_set_new(spec, "nodeName",
                              json_string(nodes_name(listing->api, claim->node, node)));
    if (json_object_get(spec, "securityContext") == NULL) /* kubectl debug requires this field. */
        (void)json_object_set_new(spec, "securityContext", json_object());
    ephemeral_show(claim, spec);
    json_t *status = pod_status(listing->api, claim, spec);
    json_t *pod =
        json_pack("{s:s, s:s, s:o, s:o, s:o}", "apiVersion", "v1", "kind", "Pod", "metadata",
                  metadata_of(listing->api, claim, key, template), "spec", spec, "status", status);
    individualize(version, claim, spec_kind_info(key->kind), pod);
    complete_status(listing->api, claim, key->kind, status);
    return pod;
}

json_t *pods_present(struct api *api, const struct wire_claim *claim)
{
    struct pod_listing listing = {.api = api};
    struct spec_key key;
    if (!pods_workload_key(claim, &key))
        return NULL;
    listing.versions = json_object();
    json_t *json = present(&listing, claim, &key);
    json_decref(listing.versions);
    return json;
}

/* ---- Lists: assigned pods first, then unscheduled Pod objects */

/* Encodes the assignment's position in hex, for the continue token. */
static void put_place(const struct wire_claim *claim, struct list_place *place)
{
    struct brain_claim_place at = {.ordinal = claim->slot.ordinal, .node = claim->node};
    char uids[2][33];
    for (int i = 0; i < 16; i++) {
        (void)snprintf(uids[0] + 2 * i, 3, "%02x", claim->slot.workload_uid[i]);
        (void)snprintf(uids[1] + 2 * i, 3, "%02x", claim->pod_uid[i]);
    }
    (void)snprintf(place->after, sizeof(place->after), "%s%08" PRIx32 "%016" PRIx64 "%s", uids[0],
                   at.ordinal, at.node, uids[1]);
}

/* Parses `digits_count` hex digits, at most 16. */
static uint64_t take_number(const char **at, int digits_count)
{
    char digits[17];
    (void)snprintf(digits, sizeof(digits), "%.*s", digits_count, *at);
    *at += strlen(digits);
    return strtoull(digits, NULL, 16);
}

/* Decodes a cursor. A malformed one is harmless, because it yields an arbitrary position. */
static struct brain_claim_place take_place(const struct list_place *place)
{
    struct brain_claim_place at = {.node = 0};
    const char *text = place->after;
    for (int i = 0; i < 16; i++)
        at.workload_uid[i] = (uint8_t)take_number(&text, 2);
    at.ordinal = (uint32_t)take_number(&text, 8);
    at.node = take_number(&text, 16);
    for (int i = 0; i < 16; i++)
        at.pod_uid[i] = (uint8_t)take_number(&text, 2);
    return at;
}

static bool add_pod(void *context, const struct wire_claim *claim)
{
    struct pod_listing *listing = context;
    struct spec_key key;
    bool here = pods_workload_key(claim, &key) &&
                (listing->namespace_name[0] == '\0' ||
                 strcmp(key.namespace_name, listing->namespace_name) == 0);
    struct wire_claim taken = *claim; /* Its data is valid until the next access to the store. */
    if (listing->add(listing->context, here ? present(listing, &taken, &key) : NULL))
        put_place(&taken, listing->place);
    else
        listing->stopped = true;
    return !listing->stopped;
}

static bool note_claim(void *context, const struct wire_claim *claim)
{
    (void)claim;
    *(bool *)context = true;
    return false;
}

/* Returns the recorded state of a run-once Pod whose node is gone, or NULL for other Pods. */
static json_t *present_recorded(struct api *api, const struct brain_object *object)
{
    json_t *status = brain_workload_status(api->host.brain(api->host.context), object->uid);
    if (json_object_size(status) == 0) {
        json_decref(status);
        return NULL;
    }
    json_t *json = present_object(api, object, &spec_kind_pod);
    json_t *spec = json_copy(json_object_get(json, "spec"));
    (void)json_object_set(spec, "nodeName", json_object_get(status, "nodeName"));
    (void)json_object_del(status, "nodeName");
    (void)json_object_set_new(json, "spec", spec);
    (void)json_object_set_new(json, "status", status);
    return json;
}

/* Presents a Pod that has no assignment, with the reason why it is pending. */
static json_t *present_pending(struct api *api, const struct brain_object *object)
{
    char why[512];
    json_t *recorded = present_recorded(api, object);
    if (recorded != NULL)
        return recorded;
    if (spec_deletion_of(object->body).marked) {
        json_t *ended = present_object(api, object, &spec_kind_pod);
        (void)json_object_set_new(ended, "status",
                                  json_pack("{s:s, s:s}", "phase", "Unknown", "message",
                                            "the containers have terminated; the pod remains until "
                                            "its finalizers are removed"));
        return ended;
    }
    (void)brain_why_pending(api->host.brain(api->host.context), object->uid, 0, why, sizeof(why));
    json_t *json = present_object(api, object, &spec_kind_pod);
    (void)json_object_set_new(json, "status",
                              json_pack("{s:s, s:s, s:[{s:s, s:s, s:s, s:s}]}", "phase", "Pending",
                                        "message", why, "conditions", "type", "PodScheduled",
                                        "status", "False", "reason", "Unschedulable", "message",
                                        why));
    return json;
}

static bool add_pending(void *context, const struct brain_object *object)
{
    struct pod_listing *listing = context;
    struct brain_object pod = *object;
    bool claimed = false;
    brain_each_claim_of(listing->api->host.brain(listing->api->host.context), pod.uid, note_claim,
                        &claimed);
    if (listing->add(listing->context, claimed ? NULL : present_pending(listing->api, &pod)))
        (void)snprintf(listing->place->after, sizeof(listing->place->after), "%s", pod.key);
    else
        listing->stopped = true;
    return !listing->stopped;
}

bool pods_each(struct api *api, const char *namespace_name, struct list_place *place, list_item add,
               void *context)
{
    char prefix[SPEC_KEY_TEXT_BYTES_MAX], after[SPEC_KEY_TEXT_BYTES_MAX];
    const struct brain *brain = api->host.brain(api->host.context);
    struct pod_listing listing = {.api = api,
                                  .namespace_name = namespace_name,
                                  .place = place,
                                  .add = add,
                                  .context = context,
                                  .versions = json_object()};
    if (place->part == 0) {
        struct brain_claim_place at = take_place(place);
        brain_each_claim_after(brain, &at, add_pod, &listing);
        if (!listing.stopped)
            *place = (struct list_place){.part = 1};
    }
    if (!listing.stopped) {
        memcpy(after, place->after, sizeof(after));
        (void)spec_key_prefix(&spec_kind_pod, namespace_name[0] != '\0' ? namespace_name : NULL,
                              prefix);
        brain_each_object_after(brain, prefix, after, add_pending, &listing);
    }
    json_decref(listing.versions);
    return !listing.stopped;
}

/* ---- Lookup by name */

struct claim_search {
    const char *name;
    bool found;
    struct wire_claim *claim;
};

static bool match_claim(void *context, const struct wire_claim *claim)
{
    struct claim_search *search = context;
    if (!is_text(claim->pod_name, search->name))
        return true;
    if (!search->found || claim->ready)
        *search->claim = *claim;
    search->found = true;
    return !claim->ready;
}

bool pods_in_slot(struct api *api, const struct wire_slot *slot, const char *name,
                  struct wire_claim *ret_claim)
{
    struct claim_search search = {.name = name, .claim = ret_claim};
    brain_each_claim_of_slot(api->host.brain(api->host.context), slot, match_claim, &search);
    return search.found;
}

bool pods_claim(struct api *api, const char *namespace_name, const char *name,
                struct wire_claim *ret_claim)
{
    struct claim_search search = {.name = name, .claim = ret_claim};
    struct spec_key key;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    if (!spec_key_set(&key, SPEC_KIND_POD, namespace_name, name))
        return false;
    const struct journal_entry *entry = journal_find(api->journal, spec_key_format(&key, text));
    struct wire_slot slot = {.ordinal = entry != NULL ? entry->ordinal : 0};
    if (entry != NULL)
        memcpy(slot.workload_uid, entry->workload_uid, sizeof(slot.workload_uid));
    if (entry != NULL && pods_in_slot(api, &slot, name, ret_claim))
        return true;
    brain_each_claim_like(api->host.brain(api->host.context), namespace_name, name, match_claim,
                          &search);
    return search.found;
}

struct uid_search {
    const char *name, *uid;
    bool found;
};

static bool match_uid(void *context, const struct wire_claim *claim)
{
    struct uid_search *search = context;
    char uid[SPEC_UID_TEXT_BYTES];
    search->found =
        is_text(claim->pod_name, search->name) &&
        (search->uid[0] == '\0' || strcmp(spec_uid_format(claim->pod_uid, uid), search->uid) == 0);
    return !search->found;
}

bool pods_exists(struct api *api, const char *namespace_name, const char *name, const char *uid)
{
    const struct brain *brain = api->host.brain(api->host.context);
    struct uid_search search = {.name = name, .uid = uid};
    struct wire_claim claim;
    struct spec_key key;
    struct brain_object object;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    /* Two pods share a name while one replaces the other. */
    if (pods_claim(api, namespace_name, name, &claim) && match_uid(&search, &claim))
        brain_each_claim_like(brain, namespace_name, name, match_uid, &search);
    /* Clients know a standalone Pod by the UID of its object. */
    return search.found ||
           (spec_key_set(&key, SPEC_KIND_POD, namespace_name, name) &&
            brain_object(brain, spec_key_format(&key, text), &object) &&
            (uid[0] == '\0' || strcmp(spec_uid_format(object.uid, text), uid) == 0));
}

json_t *pods_find(struct api *api, const char *namespace_name, const char *name)
{
    struct wire_claim claim;
    struct spec_key key;
    struct brain_object object;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    if (pods_claim(api, namespace_name, name, &claim))
        return pods_present(api, &claim);
    if (spec_key_set(&key, SPEC_KIND_POD, namespace_name, name) &&
        brain_object(api->host.brain(api->host.context), spec_key_format(&key, text), &object))
        return present_pending(api, &object);
    return NULL;
}
