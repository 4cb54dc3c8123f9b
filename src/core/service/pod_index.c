/* Lists the workloads of each namespace, and groups their pods by labels, so that a selector is
 * matched once for a group instead of once for each pod. */
#include "src/core/service/pod_index.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/kube/shoal.h"
#include "src/core/service/services_internal.h"
#include "store/loops.h"

static const char *copy_string(struct arena *arena, const char *text)
{
    return (const char *)arena_copy(arena, text, strlen(text)).data;
}

static struct model_pairs copy_labels(struct arena *arena, const struct model_pairs *labels)
{
    struct model_pair *items = arena_alloc(arena, labels->count, sizeof(*items));
    for (size_t i = 0; i < labels->count; i++)
        items[i] = (struct model_pair){copy_string(arena, labels->items[i].key),
                                       copy_string(arena, labels->items[i].value)};
    return (struct model_pairs){items, labels->count};
}

/* ---- The pods of one workload */

bool services_may_have_ip(enum wire_assignment_state state)
{
    return state >= WIRE_ASSIGNMENT_STATE_STARTING && state <= WIRE_ASSIGNMENT_STATE_STOPPING;
}

uint32_t services_ip_of(const struct wire_assignment *assignment)
{
    uint32_t ip = 0;
    if (!services_may_have_ip(assignment->state))
        return 0;
    for (size_t i = 12; i < 16 && assignment->ip.size_bytes == 16; i++)
        ip = ip << 8 | assignment->ip.data[i];
    return ip;
}

struct pod_template *services_find_template(const struct workload *workload,
                                            const uint8_t pod_uid[static 16], uint64_t hash)
{
    struct pod_template *shared = NULL;
    for (size_t i = 0; i < workload->templates_count; i++) {
        struct pod_template *each = &workload->templates[i];
        if (each->is_of_one_pod && ARRAY_EQUAL(each->pod_uid, pod_uid))
            return each;
        if (!each->is_of_one_pod && each->template_hash == hash)
            shared = each;
    }
    return shared;
}

struct pod_template *services_template(const struct workload *workload,
                                       const struct wire_assignment *assignment)
{
    return services_find_template(workload, assignment->pod_uid,
                                  assignment->template_hash ^ assignment->mutation);
}

uint16_t pod_group_port(const struct pod_group *group, const struct model_policy_port *port)
{
    const struct model_pod_template *pod_template = &group->pod_template->spec;
    for (size_t i = 0; i < pod_template->ports_count; i++)
        if (pod_template->ports[i].protocol == port->protocol &&
            string_equal(pod_template->ports[i].name, port->name))
            return pod_template->ports[i].port;
    return 0;
}

static void insert(struct model_pair *items, size_t *count, const char *key, struct bytes value)
{
    size_t place = *count;
    for (; place > 0 && strcmp(items[place - 1].key, key) > 0; place--)
        items[place] = items[place - 1];
    items[place] = (struct model_pair){key, (const char *)value.data};
    ++*count;
}

/* Returns one pod's labels: those of its template, plus its per-pod labels. */
static struct model_pairs own_labels(struct arena *arena,
                                     const struct model_pod_template *pod_template,
                                     const struct model_pairs *shared,
                                     const struct wire_assignment *assignment)
{
    char ordinal[12];
    int ordinal_chars = snprintf(ordinal, sizeof(ordinal), "%u", assignment->slot.ordinal);
    struct model_pair *items = arena_alloc(arena, shared->count + 2, sizeof(*items));
    size_t count = shared->count;
    if (count > 0)
        memcpy(items, shared->items, count * sizeof(*items));
    if (pod_template->name_label != NULL)
        insert(items, &count, copy_string(arena, pod_template->name_label),
               arena_copy(arena, assignment->pod_name.data, assignment->pod_name.size_bytes));
    if (pod_template->index_label != NULL)
        insert(items, &count, copy_string(arena, pod_template->index_label),
               arena_copy(arena, ordinal, (size_t)ordinal_chars));
    return (struct model_pairs){items, count};
}

/* Adds the template to the hash of its pods. The last step is cryptographic, because a tenant could
 * otherwise choose labels that cancel a change of its pods' addresses. The policies of other
 * namespaces would then keep allowing the old ones. */
static uint64_t hash_template(const struct pod_template *pod_template, uint64_t pods_hash)
{
    const struct model_pod_template *spec = &pod_template->spec;
    uint64_t hash = hash64(pod_template->filters, spec->labels.count * sizeof(uint64_t), 0);
    for (size_t i = 0; i < spec->ports_count; i++)
        hash = hash64_pair(hash64_string(spec->ports[i].name, hash),
                           (uint64_t)spec->ports[i].protocol << 16 | spec->ports[i].port);
    hash = hash64_pair(hash, 2u * (spec->name_label != NULL) + (spec->index_label != NULL));
    return secure_hash64((struct bytes){(const uint8_t *)&hash, sizeof(hash)}, pods_hash);
}

/* Writes the template's pods at `pods`, and returns their number. */
static size_t add_groups(struct pod_groups *groups, const struct store *store,
                         const struct workload *workload, const struct pod_template *pod_template,
                         struct indexed_pod *pods)
{
    const struct model_pod_template *spec = &pod_template->spec;
    const bool is_single = spec->name_label != NULL || spec->index_label != NULL;
    const struct model_pairs labels = copy_labels(&groups->arena, &spec->labels);
    size_t count = 0;
    struct wire_assignment space;
    STORE_BRIEFS_FOREACH (pod, store, .workload_uid = workload->uid, .with_presumed = true) {
        if (services_find_template(workload, pod->pod_uid, pod->template_hash ^ pod->mutation) !=
            pod_template)
            continue;
        const struct wire_assignment *assignment = store_assignment_of_brief(store, pod, &space);
        const uint32_t ip = services_ip_of(assignment);
        if (ip == 0)
            continue;
        if (is_single || count == 0) {
            MEM_GROW(groups->items, groups->count, groups->capacity);
            groups->items[groups->count++] = (struct pod_group){
                .pod_template = pod_template,
                .labels =
                    is_single ? own_labels(&groups->arena, spec, &labels, assignment) : labels,
                .pods = pods + count};
        }
        pods[count++] = (struct indexed_pod){.ip = ip, .node = assignment->node};
        groups->items[groups->count - 1].pods_count++;
        groups->hash = hash64_pair(hash64_pair(groups->hash, assignment->node),
                                   (uint64_t)assignment->slot.ordinal << 32 | ip);
        if (is_single)
            groups->hash =
                hash64(assignment->pod_name.data, assignment->pod_name.size_bytes, groups->hash);
    }
    if (count > 0)
        groups->hash = hash_template(pod_template, groups->hash);
    return count;
}

struct pod_groups pod_groups_read(const struct workload *workload, const struct store *store)
{
    struct pod_groups groups = {.count = 0};
    size_t count = 0;
    arena_init(&groups.arena, SIZE_MAX);
    STORE_BRIEFS_FOREACH (pod, store, .workload_uid = workload->uid, .with_presumed = true)
        count += services_may_have_ip(pod->state);
    struct indexed_pod *pods = arena_alloc(&groups.arena, count, sizeof(*pods));
    for (size_t i = 0; i < workload->templates_count; i++)
        pods += add_groups(&groups, store, workload, &workload->templates[i], pods);
    return groups;
}

void pod_groups_fini(struct pod_groups *groups)
{
    arena_fini(&groups->arena);
    mem_free(groups->items);
}

/* ---- Namespaces */

bool pod_namespace_read(struct pod_namespace *space, const struct store *store, const char *name)
{
    struct model_key key;
    struct arena old = space->arena; /* Freed last, because `name` may point into it. */
    const struct store_object *object = model_key_set(&key, MODEL_KIND_NAMESPACE, NULL, name)
                                            ? store_object(store, MODEL_KEY_TEXT(&key))
                                            : NULL;
    /* Built-in namespaces are not stored, but every namespace has this label. */
    const struct model_pair own = {"kubernetes.io/metadata.name", name};
    const struct model_pairs labels =
        object != NULL ? KUBE_METADATA(object)->labels : (struct model_pairs){&own, 1};
    const bool has_changed =
        labels.count != space->labels.count || !model_pairs_contain(&labels, &space->labels);
    arena_init(&space->arena, SIZE_MAX);
    space->name = copy_string(&space->arena, name);
    space->labels = copy_labels(&space->arena, &labels);
    arena_fini(&old);
    return has_changed;
}

void pod_namespace_fini(struct pod_namespace *space)
{
    arena_fini(&space->arena);
    mem_free(space->workloads);
}

static struct pod_namespace *find_namespace(const struct services *services, const char *name,
                                            size_t *ret_place)
{
    struct pod_namespace *all = services->namespaces;
    size_t at;
    BISECT(at, services->namespaces_count, strcmp(all[at].name, name) < 0);
    *ret_place = at;
    return at < services->namespaces_count && string_equal(all[at].name, name) ? &all[at] : NULL;
}

const struct pod_namespace *pod_index_find(const struct services *services, const char *name)
{
    static const struct pod_namespace empty;
    size_t at;
    const struct pod_namespace *space = find_namespace(services, name, &at);
    return space != NULL ? space : &empty;
}

bool pod_index_relabel(struct services *services, const struct store *store, const char *name)
{
    size_t at;
    struct pod_namespace *space = find_namespace(services, name, &at);
    return space != NULL && pod_namespace_read(space, store, name);
}

static size_t place_in(const struct pod_namespace *space, const struct workload *workload)
{
    size_t at;
    BISECT(at, space->workloads_count, memcmp(space->workloads[at]->uid, workload->uid, 16) < 0);
    return at;
}

void pod_index_add(struct services *services, const struct store *store, struct workload *workload)
{
    size_t at;
    if (find_namespace(services, workload->namespace_name, &at) == NULL) {
        struct pod_namespace added = {.name = NULL};
        (void)pod_namespace_read(&added, store, workload->namespace_name);
        SORTED_INSERT(services->namespaces, at, added);
    }
    struct pod_namespace *space = &services->namespaces[at];
    at = place_in(space, workload);
    SORTED_INSERT(space->workloads, at, workload);
}

void pod_index_remove(struct services *services, const struct workload *workload)
{
    size_t at;
    (void)find_namespace(services, workload->namespace_name, &at);
    struct pod_namespace *space = &services->namespaces[at];
    const size_t place = place_in(space, workload);
    SORTED_REMOVE(space->workloads, place);
    if (space->workloads_count > 0)
        return;
    pod_namespace_fini(space);
    SORTED_REMOVE(services->namespaces, at);
}
