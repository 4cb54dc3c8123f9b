#include "src/core/service/pod_index.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/kube/shoal.h"
#include "store/loops.h"

const struct model_pairs *pod_index_labels(struct pod_index *index, struct pod_namespace *space)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (space->has_labels)
        return &space->labels;
    space->has_labels = true;
    const struct store_object *object =
        model_key_set(&key, MODEL_KIND_NAMESPACE, NULL, space->name)
            ? store_object(index->store, model_key_format(&key, text))
            : NULL;
    if (object != NULL) {
        space->labels = KUBE_METADATA(object)->labels;
        return &space->labels;
    }
    /* Built-in namespaces are not stored, but every namespace has this label. */
    struct model_pair *own = arena_alloc(&index->arena, 1, sizeof(*own));
    *own = (struct model_pair){"kubernetes.io/metadata.name", space->name};
    space->labels = (struct model_pairs){own, 1};
    return &space->labels;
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
                                     const struct wire_assignment *assignment)
{
    char ordinal[12];
    int ordinal_chars = snprintf(ordinal, sizeof(ordinal), "%u", assignment->slot.ordinal);
    struct model_pair *items = arena_alloc(arena, pod_template->labels.count + 2, sizeof(*items));
    size_t count = pod_template->labels.count;
    if (count > 0)
        memcpy(items, pod_template->labels.items, count * sizeof(*items));
    if (pod_template->name_label != NULL)
        insert(items, &count, pod_template->name_label,
               arena_copy(arena, assignment->pod_name.data, assignment->pod_name.size_bytes));
    if (pod_template->index_label != NULL)
        insert(items, &count, pod_template->index_label,
               arena_copy(arena, ordinal, (size_t)ordinal_chars));
    return (struct model_pairs){items, count};
}

static void add_pod(struct pod_index *index, const struct workload *workload,
                    const struct pod_template *pod_template,
                    const struct wire_assignment *assignment)
{
    uint32_t ip = services_ip_of(assignment);
    if (!services_template_covers(pod_template, assignment) || ip == 0 ||
        services_template(workload, assignment) != pod_template)
        return;
    bool is_single =
        pod_template->spec.name_label != NULL || pod_template->spec.index_label != NULL;
    if (is_single || index->groups_count == 0 ||
        index->groups[index->groups_count - 1].pod_template != pod_template) {
        MEM_GROW(index->groups, index->groups_count, index->groups_capacity);
        index->groups[index->groups_count++] = (struct pod_group){
            .pod_template = pod_template,
            .labels = is_single ? own_labels(&index->arena, &pod_template->spec, assignment)
                                : pod_template->spec.labels,
            .pods_begin = index->pods_count};
    }
    MEM_GROW(index->pods, index->pods_count, index->pods_capacity);
    index->pods[index->pods_count++] = (struct indexed_pod){.ip = ip, .node = assignment->node};
    index->groups[index->groups_count - 1].pods_end = index->pods_count;
}

static int compare(const void *a, const void *b)
{
    const struct workload *x = *(const struct workload *const *)a;
    const struct workload *y = *(const struct workload *const *)b;
    int order = strcmp(x->namespace_name, y->namespace_name);
    return order != 0 ? order : memcmp(x->uid, y->uid, sizeof(x->uid));
}

void pod_index_init(struct pod_index *index, const struct services *services,
                    const struct store *store)
{
    size_t count = services->workloads_count;
    MEM_AUTO const struct workload **sorted = MEM_NEW_ARRAY(const struct workload *, count + 1);
    struct pod_namespace *space = NULL;
    *index = (struct pod_index){.store = store,
                                .namespaces = MEM_NEW_ARRAY(struct pod_namespace, count + 1)};
    arena_init(&index->arena, SIZE_MAX);
    for (size_t i = 0; i < count; i++)
        sorted[i] = &services->workloads[i];
    qsort(sorted, count, sizeof(sorted[0]), compare);
    for (size_t i = 0; i < count; i++) {
        const struct workload *workload = sorted[i];
        if (space == NULL || !string_equal(space->name, workload->namespace_name)) {
            space = &index->namespaces[index->namespaces_count++];
            *space = (struct pod_namespace){.name = workload->namespace_name,
                                            .groups_begin = index->groups_count};
        }
        for (size_t j = 0; j < workload->templates_count; j++)
            STORE_ASSIGNMENTS_FOREACH (assignment, store, .workload_uid = workload->uid)
                add_pod(index, workload, &workload->templates[j], assignment);
        space->groups_end = index->groups_count;
    }
}

void pod_index_fini(struct pod_index *index)
{
    mem_free(index->namespaces);
    mem_free(index->groups);
    mem_free(index->pods);
    arena_fini(&index->arena);
}
