/* Tracks the labels, ports and names of each workload's pods, per pod template. */
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "services_internal.h"
#include "store/claims.h"

uint64_t services_filter(const struct spec_pair *pair)
{
    return hash64_pair(hash64(pair->key, strlen(pair->key), 0),
                       hash64(pair->value, strlen(pair->value), 0));
}

static bool is_label(const char *label, const char *key)
{
    return label != NULL && strcmp(label, key) == 0;
}

/* Returns true if the selector uses a label whose value differs for each pod. */
static bool selects_single_pods(const struct entry *entry, const struct face *face)
{
    const struct spec_pairs *selector = &entry->spec.selector;
    for (size_t i = 0; i < selector->count; i++)
        if (is_label(face->spec.name_label, selector->items[i].key) ||
            is_label(face->spec.index_label, selector->items[i].key))
            return true;
    return false;
}

/* Returns true if the selector's remaining labels match the template. */
static bool others_match(const struct entry *entry, const struct face *face)
{
    const struct spec_pairs *selector = &entry->spec.selector;
    for (size_t i = 0; i < selector->count; i++) {
        const struct spec_pair *pair = &selector->items[i];
        const char *value = spec_pairs_get(&face->spec.labels, pair->key);
        if (!is_label(face->spec.name_label, pair->key) &&
            !is_label(face->spec.index_label, pair->key) &&
            (value == NULL || strcmp(value, pair->value) != 0))
            return false;
    }
    return true;
}

bool services_pod_selected(const struct entry *entry, const struct face *face,
                           const struct wire_claim *claim)
{
    const struct spec_pairs *selector = &entry->spec.selector;
    char index[12];
    (void)snprintf(index, sizeof(index), "%u", claim->slot.ordinal);
    for (size_t i = 0; i < selector->count; i++) {
        const struct spec_pair *pair = &selector->items[i];
        if (is_label(face->spec.name_label, pair->key) &&
            (strlen(pair->value) != claim->pod_name.size_bytes ||
             memcmp(pair->value, claim->pod_name.data, claim->pod_name.size_bytes) != 0))
            return false;
        if (is_label(face->spec.index_label, pair->key) && strcmp(pair->value, index) != 0)
            return false;
    }
    return services_face_selected(entry, face);
}

bool services_face_selected(const struct entry *entry, const struct face *face)
{
    if (entry->spec.selector.count == 0 || face->over)
        return false;
    if (selects_single_pods(entry, face))
        return others_match(entry, face);
    for (size_t i = 0; i < face->spec.labels.count; i++)
        if (face->filters[i] == entry->filter)
            return spec_pairs_contain(&face->spec.labels, &entry->spec.selector);
    return false;
}

struct workload *services_workload(const struct services *services, const uint8_t uid[static 16],
                                   size_t *ret_place)
{
    size_t low = 0, high = services->workloads_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = memcmp(services->workloads[middle].uid, uid, 16);
        if (order == 0) {
            *ret_place = middle;
            return &services->workloads[middle];
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_place = low;
    return NULL;
}

static struct face *find_face(const struct workload *workload, uint64_t template_hash)
{
    for (size_t i = 0; i < workload->faces_count; i++)
        if (workload->faces[i].template_hash == template_hash)
            return &workload->faces[i];
    return NULL;
}

const struct face *services_face(const struct workload *workload, uint64_t template_hash)
{
    return find_face(workload, template_hash);
}

bool services_may_lead_to(const struct services *services, const struct wire_claim *claim)
{
    size_t i;
    bool found;
    const struct workload *workload = services_workload(services, claim->slot.workload_uid, &i);
    const struct face *face =
        workload != NULL ? services_face(workload, claim->template_hash) : NULL;
    if (services->all || services->keys_count > 0)
        return true;
    if (face == NULL)
        return services->marks_count > 0;
    for (i = services_place(services, workload->namespace_name, "", &found);
         i < services->entries_count &&
         strcmp(services->entries[i]->namespace_name, workload->namespace_name) == 0;
         i++)
        if (services_pod_selected(services->entries[i], face, claim))
            return true;
    return false;
}

static void mark_selecting(struct services *services, const struct workload *workload)
{
    bool found;
    size_t i = services_place(services, workload->namespace_name, "", &found);
    for (; i < services->entries_count &&
           strcmp(services->entries[i]->namespace_name, workload->namespace_name) == 0;
         i++)
        for (size_t j = 0; j < workload->faces_count; j++)
            if (services_face_selected(services->entries[i], &workload->faces[j])) {
                services_mark_entry(services, services->entries[i]);
                break;
            }
}

/* ---- reloading a workload */

struct reading {
    struct services *services;
    const struct services_source *source;
    struct workload *workload; /* NULL if not known yet. */
    size_t place;
    bool anew; /* The templates may have changed. */
};

/* Extracts the namespace from a key such as "deployments.apps/default/web". */
static char *namespace_of(struct bytes key)
{
    const uint8_t *end = key.data + key.size_bytes;
    const uint8_t *begin = memchr(key.data, '/', key.size_bytes);
    begin = begin != NULL ? begin + 1 : end;
    const uint8_t *slash = memchr(begin, '/', (size_t)(end - begin));
    return mem_strndup((const char *)begin, (size_t)((slash != NULL ? slash : end) - begin));
}

static void add_workload(struct reading *reading, const struct wire_claim *claim)
{
    struct services *services = reading->services;
    MEM_GROW(services->workloads, services->workloads_count, services->workloads_capacity);
    struct workload *workload = &services->workloads[reading->place];
    memmove(workload + 1, workload,
            (services->workloads_count - reading->place) * sizeof(*workload));
    services->workloads_count++;
    *workload = (struct workload){.namespace_name = namespace_of(claim->workload_key)};
    memcpy(workload->uid, claim->slot.workload_uid, sizeof(workload->uid));
    reading->workload = workload;
}

/* Returns false if the pod's version is not available. Until it is, the pod is not an endpoint. */
static bool read_face(const struct reading *reading, const struct wire_claim *claim,
                      struct face *ret_face)
{
    struct error ignored = ERROR_INIT;
    struct face face = {.template_hash = claim->template_hash};
    struct bytes body = reading->source->claim_body(reading->source->context, claim);
    reading->services->work_bytes += body.size_bytes;
    if (body.size_bytes == 0 || spec_pod_face_decode(body, &face.spec, &ignored) < 0)
        return false;
    face.filters = MEM_NEW_ARRAY(uint64_t, face.spec.labels.count + 1);
    for (size_t i = 0; i < face.spec.labels.count; i++)
        face.filters[i] = services_filter(&face.spec.labels.items[i]);
    *ret_face = face;
    return true;
}

static void free_face(struct face *face)
{
    spec_pod_face_fini(&face->spec);
    mem_free(face->filters);
}

static bool visit(void *context, const struct wire_claim *claim)
{
    struct reading *reading = context;
    struct face read;
    if (reading->workload == NULL)
        add_workload(reading, claim);
    struct workload *workload = reading->workload;
    struct face *face = find_face(workload, claim->template_hash);
    if (face == NULL || (reading->anew && !face->used)) {
        bool known = read_face(reading, claim, &read);
        if (face != NULL)
            face->over = !known;
        if (known && face != NULL) {
            free_face(face);
            *face = read;
        } else if (known) {
            MEM_GROW(workload->faces, workload->faces_count, workload->faces_capacity);
            face = &workload->faces[workload->faces_count++];
            *face = read;
        }
    }
    if (face != NULL)
        face->used = true;
    return true;
}

static void drop_unused(struct workload *workload)
{
    size_t kept = 0;
    for (size_t i = 0; i < workload->faces_count; i++) {
        struct face face = workload->faces[i];
        if (face.used) {
            face.used = false;
            workload->faces[kept++] = face;
            continue;
        }
        free_face(&face);
    }
    workload->faces_count = kept;
}

void services_read_workload(struct services *services, const struct services_source *source,
                            const uint8_t uid[static 16])
{
    struct reading reading = {.services = services, .source = source};
    reading.workload = services_workload(services, uid, &reading.place);
    if (reading.workload != NULL && reading.workload->changed) {
        mark_selecting(services, reading.workload);
        reading.anew = true;
        reading.workload->changed = false;
    }
    store_each_claim_of(source->store, uid, visit, &reading);
    if (reading.workload == NULL)
        return;
    mark_selecting(services, reading.workload); /* Includes templates that no pod runs anymore. */
    drop_unused(reading.workload);
    if (reading.workload->faces_count > 0)
        return;
    mem_free(reading.workload->faces);
    mem_free(reading.workload->namespace_name);
    services->workloads_count--;
    memmove(&services->workloads[reading.place], &services->workloads[reading.place + 1],
            (services->workloads_count - reading.place) * sizeof(services->workloads[0]));
}
