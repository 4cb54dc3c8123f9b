/* Tracks the labels, ports and names of each workload's pods, per pod template. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/pod/compose_settings.h"
#include "model/pod/identity.h"
#include "src/core/service/policy_tenants.h"
#include "store/loops.h"

uint64_t services_filter(const struct model_pair *pair)
{
    return hash64_pair(hash64_string(pair->key, 0), hash64_string(pair->value, 0));
}

static bool is_label(const char *label, const char *key)
{
    return label != NULL && string_equal(label, key);
}

/* Returns true if the selector uses a label whose value differs for each pod. */
static bool selects_single_pods(const struct entry *entry, const struct pod_template *pod_template)
{
    const struct model_pairs *selector = &entry->spec.selector;
    for (size_t i = 0; i < selector->count; i++)
        if (is_label(pod_template->spec.name_label, selector->items[i].key) ||
            is_label(pod_template->spec.index_label, selector->items[i].key))
            return true;
    return false;
}

/* Returns true if the selector's remaining labels match the template. */
static bool others_match(const struct entry *entry, const struct pod_template *pod_template)
{
    const struct model_pairs *selector = &entry->spec.selector;
    for (size_t i = 0; i < selector->count; i++) {
        const struct model_pair *pair = &selector->items[i];
        const char *value = model_pairs_get(&pod_template->spec.labels, pair->key);
        if (!is_label(pod_template->spec.name_label, pair->key) &&
            !is_label(pod_template->spec.index_label, pair->key) &&
            (value == NULL || !string_equal(value, pair->value)))
            return false;
    }
    return true;
}

bool services_pod_selected(const struct entry *entry, const struct pod_template *pod_template,
                           const struct wire_assignment *assignment)
{
    const struct model_pairs *selector = &entry->spec.selector;
    char index[12] = "";
    if (pod_template->spec.index_label != NULL)
        TEXT_FORMAT(index, "%u", assignment->slot.ordinal);
    for (size_t i = 0; i < selector->count; i++) {
        const struct model_pair *pair = &selector->items[i];
        if (is_label(pod_template->spec.name_label, pair->key) &&
            (strlen(pair->value) != assignment->pod_name.size_bytes ||
             memcmp(pair->value, assignment->pod_name.data, assignment->pod_name.size_bytes) != 0))
            return false;
        if (is_label(pod_template->spec.index_label, pair->key) &&
            !string_equal(pair->value, index))
            return false;
    }
    return services_template_selected(entry, pod_template) &&
           model_pairs_get(&pod_template->spec.labels, MODEL_LABEL_COMPOSE_ONE_OFF) == NULL;
}

bool services_template_selected(const struct entry *entry, const struct pod_template *pod_template)
{
    if (entry->spec.selector.count == 0 || pod_template->is_deleted)
        return false;
    if (selects_single_pods(entry, pod_template))
        return others_match(entry, pod_template);
    for (size_t i = 0; i < pod_template->spec.labels.count; i++)
        if (pod_template->filters[i] == entry->filter)
            return model_pairs_contain(&pod_template->spec.labels, &entry->spec.selector);
    return false;
}

struct workload *services_workload(const struct services *services, const uint8_t uid[static 16],
                                   size_t *ret_place)
{
    struct workload **workloads = services->workloads;
    size_t at;
    BISECT(at, services->workloads_count, memcmp(workloads[at]->uid, uid, 16) < 0);
    *ret_place = at;
    return at < services->workloads_count && memcmp(workloads[at]->uid, uid, 16) == 0
               ? workloads[at]
               : NULL;
}

bool services_may_route_to(const struct services *services,
                           const struct wire_assignment *assignment)
{
    size_t i;
    bool found;
    const struct workload *workload =
        services_workload(services, assignment->slot.workload_uid, &i);
    const struct pod_template *pod_template =
        workload != NULL ? services_template(workload, assignment) : NULL;
    if (services->all || services->keys_count > 0)
        return true;
    if (pod_template == NULL)
        return services->dirty_count > 0;
    for (i = services_index_of(services, workload->namespace_name, "", &found);
         i < services->entries_count &&
         string_equal(services->entries[i]->namespace_name, workload->namespace_name);
         i++)
        if (services_pod_selected(services->entries[i], pod_template, assignment))
            return true;
    return false;
}

static void mark_selecting(struct services *services, const struct workload *workload)
{
    bool found;
    size_t i = services_index_of(services, workload->namespace_name, "", &found);
    /* Names are ASCII, so this one sorts after all of them. */
    size_t end = services_index_of(services, workload->namespace_name, "\x7f", &found);
    for (; i < end; i++) {
        struct entry *entry = services->entries[i];
        if (!services_may_select(entry, workload))
            continue;
        for (size_t j = 0; j < workload->templates_count && !entry->stale; j++)
            if (services_template_selected(entry, &workload->templates[j]))
                services_mark_entry(services, entry);
    }
}

static uint64_t label_bits_of(const struct workload *workload)
{
    uint64_t bits = 0;
    for (size_t i = 0; i < workload->templates_count; i++) {
        const struct pod_template *pod_template = &workload->templates[i];
        if (pod_template->spec.name_label != NULL || pod_template->spec.index_label != NULL)
            return UINT64_MAX; /* These labels have another value in each pod. */
        for (size_t j = 0; j < pod_template->spec.labels.count; j++)
            bits |= services_filter_bits(pod_template->filters[j]);
    }
    return bits;
}

/* ---- Reloading a workload */

/* Looking up the objects of this many pods costs as much as one search by key. */
#define POD_LOOKUPS_MAX 8
/* Visiting a pod takes as long as decoding this many bytes; see SERVICES_STEP_BYTES. */
#define POD_BYTES 64

struct reading {
    struct services *services;
    const struct services_source *source;
    struct workload *workload; /* NULL if not known yet. */
    size_t place;
    size_t ready_count;
    bool reload;          /* The templates may have changed. */
    bool has_pod_objects; /* False if the workload's namespace is known to have none. */
};

static char *namespace_of(struct bytes key)
{
    const uint8_t *end = key.data + key.size_bytes;
    const uint8_t *begin = memchr(key.data, '/', key.size_bytes);
    begin = begin != NULL ? begin + 1 : end;
    const uint8_t *slash = memchr(begin, '/', (size_t)(end - begin));
    return mem_strndup((const char *)begin, (size_t)((slash != NULL ? slash : end) - begin));
}

static void add_workload(struct reading *reading, const struct wire_assignment *assignment)
{
    struct services *services = reading->services;
    struct workload *workload = MEM_NEW(struct workload);
    workload->namespace_name = namespace_of(assignment->workload_key);
    ARRAY_COPY(workload->uid, assignment->slot.workload_uid);
    SORTED_INSERT(services->workloads, reading->place, workload);
    pod_index_add(services, reading->source->store, workload);
    reading->workload = workload;
}

/* Returns the Pod object of a workload's pod, or NULL if it has none. */
static const struct store_object *object_of(const struct reading *reading,
                                            const struct wire_assignment *assignment)
{
    if (memcmp(assignment->pod_uid, assignment->slot.workload_uid, 16) == 0)
        return NULL;
    const struct store_object *object =
        store_object_by_uid(reading->source->store, assignment->pod_uid);
    const struct model_kind_info *kind = object != NULL ? model_key_kind(object->key) : NULL;
    return kind != NULL && kind->standalone ? object : NULL;
}

/* Reads the pod's template. Returns false if its workload version is not available; the pod is not
 * an endpoint until then. */
static bool read_template(const struct reading *reading, const struct wire_assignment *assignment,
                          bool is_of_one_pod, struct pod_template *ret_template)
{
    struct error ignored = ERROR_INIT;
    struct pod_template pod_template = {.template_hash =
                                            assignment->template_hash ^ assignment->mutation,
                                        .serial = ++reading->services->templates_read_count,
                                        .is_of_one_pod = is_of_one_pod};
    const struct store_object *object = is_of_one_pod ? object_of(reading, assignment) : NULL;
    struct bytes body = object != NULL ? object->body : (struct bytes){.data = NULL};
    if (!is_of_one_pod)
        body = reading->source->assignment_body(reading->source->context, assignment);
    ARRAY_COPY(pod_template.pod_uid, assignment->pod_uid);
    reading->services->work_bytes += body.size_bytes;
    const struct model_pod_origin origin = {assignment->slot.workload_uid,
                                            assignment->template_hash};
    if (body.size_bytes == 0 ||
        model_pod_template_decode(body, &origin, &pod_template.spec, &ignored) < 0)
        return false;
    pod_template.filters = MEM_NEW_ARRAY(uint64_t, pod_template.spec.labels.count + 1);
    for (size_t i = 0; i < pod_template.spec.labels.count; i++)
        pod_template.filters[i] = services_filter(&pod_template.spec.labels.items[i]);
    *ret_template = pod_template;
    return true;
}

static void free_template(struct pod_template *pod_template)
{
    model_pod_template_fini(&pod_template->spec);
    mem_free(pod_template->filters);
}

/* Returns true if the pod shares a template that this pass has already read. */
static bool is_covered(const struct reading *reading, const struct store_assignment_brief *pod)
{
    bool is_read = false;
    for (size_t i = 0; reading->workload != NULL && i < reading->workload->templates_count; i++) {
        const struct pod_template *each = &reading->workload->templates[i];
        if (each->is_of_one_pod)
            return false;
        is_read |= each->used && each->template_hash == (pod->template_hash ^ pod->mutation);
    }
    return is_read && (!reading->has_pod_objects ||
                       store_object_by_uid(reading->source->store, pod->pod_uid) == NULL);
}

static bool has_pod_objects(const struct store *store, const char *namespace_name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    model_key_prefix(model_kind_info(MODEL_KIND_POD), namespace_name, prefix);
    STORE_OBJECTS_FOREACH (object, store, prefix, .is_raw = true)
        return true;
    return false;
}

static void read_pod(struct reading *reading, const struct wire_assignment *assignment)
{
    struct pod_template read;
    if (reading->workload == NULL)
        add_workload(reading, assignment);
    struct workload *workload = reading->workload;
    struct pod_template *pod_template = services_template(workload, assignment);
    /* A pod keeps its own labels while it terminates after the deletion of its object. */
    bool is_of_one_pod = (pod_template != NULL && pod_template->is_of_one_pod) ||
                         object_of(reading, assignment) != NULL;
    if (pod_template != NULL && pod_template->is_of_one_pod != is_of_one_pod)
        pod_template = NULL;
    if (pod_template == NULL || (reading->reload && !pod_template->used)) {
        bool known = read_template(reading, assignment, is_of_one_pod, &read);
        if (pod_template != NULL)
            pod_template->is_deleted = !known;
        if (known && pod_template != NULL) {
            free_template(pod_template);
            *pod_template = read;
        } else if (known) {
            MEM_GROW(workload->templates, workload->templates_count, workload->templates_capacity);
            pod_template = &workload->templates[workload->templates_count++];
            *pod_template = read;
        }
    }
    if (pod_template != NULL)
        pod_template->used = true;
}

static void drop_unused(struct workload *workload)
{
    size_t kept = 0;
    for (size_t i = 0; i < workload->templates_count; i++) {
        struct pod_template pod_template = workload->templates[i];
        if (pod_template.used) {
            pod_template.used = false;
            workload->templates[kept++] = pod_template;
            continue;
        }
        free_template(&pod_template);
    }
    workload->templates_count = kept;
}

static void regroup(struct services *services, const struct store *store, struct workload *workload)
{
    struct pod_groups before = workload->groups;
    workload->groups = services->policies_count > 0 ? pod_groups_read(workload, store)
                                                    : (struct pod_groups){.count = 0};
    policy_tenants_pods_changed(services, workload, &before);
    pod_groups_fini(&before);
}

void services_read_workload(struct services *services, const struct services_source *source,
                            const uint8_t uid[static 16])
{
    struct reading reading = {.services = services, .source = source};
    reading.workload = services_workload(services, uid, &reading.place);
    reading.has_pod_objects = reading.workload == NULL ||
                              reading.workload->ready_count < POD_LOOKUPS_MAX ||
                              has_pod_objects(source->store, reading.workload->namespace_name);
    if (reading.workload != NULL && reading.workload->changed) {
        mark_selecting(services, reading.workload);
        reading.reload = true;
        reading.workload->changed = false;
    }
    STORE_BRIEFS_FOREACH (pod, source->store, .workload_uid = uid, .with_presumed = true) {
        if (pod->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
            pod->state == WIRE_ASSIGNMENT_STATE_FAILED)
            continue; /* A finished pod has no address. */
        reading.ready_count += pod->ready && pod->presumption == STORE_PRESUMED_NOTHING;
        services->work_bytes += POD_BYTES;
        if (!is_covered(&reading, pod))
            read_pod(&reading, store_assignment(source->store, pod->node, pod->pod_uid));
    }
    if (reading.workload == NULL)
        return;
    reading.workload->ready_count = reading.ready_count;
    reading.workload->label_bits = label_bits_of(reading.workload);
    /* Do this before dropping the templates that no pod runs anymore. */
    mark_selecting(services, reading.workload);
    drop_unused(reading.workload);
    regroup(services, source->store, reading.workload);
    if (reading.workload->templates_count > 0)
        return;
    pod_index_remove(services, reading.workload);
    SORTED_REMOVE(services->workloads, reading.place);
    services_free_workload(reading.workload);
}
