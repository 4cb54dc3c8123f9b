#include "pod_index.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "store/claims.h"
#include "store/objects.h"

const struct spec_pairs *pod_index_labels(struct pod_index *index, struct pod_namespace *space)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    if (space->has_labels)
        return &space->labels;
    space->has_labels = true;
    const struct store_object *object =
        spec_key_set(&key, SPEC_KIND_NAMESPACE, NULL, space->name)
            ? store_object(index->store, spec_key_format(&key, text))
            : NULL;
    if (object != NULL) {
        space->labels = spec_labels_decode(object->body, &space->memory);
        return &space->labels;
    }
    /* Built-in namespaces are not stored, but every namespace has this label. */
    struct spec_pair *own = arena_alloc(&index->arena, 1, sizeof(*own));
    *own = (struct spec_pair){"kubernetes.io/metadata.name", space->name};
    space->labels = (struct spec_pairs){own, 1};
    return &space->labels;
}

uint16_t pod_group_port(const struct pod_group *group, const struct spec_policy_port *port)
{
    const struct spec_pod_face *face = &group->face->spec;
    for (size_t i = 0; i < face->ports_count; i++)
        if (face->ports[i].protocol == port->protocol &&
            strcmp(face->ports[i].name, port->name) == 0)
            return face->ports[i].port;
    return 0;
}

static void insert(struct spec_pair *items, size_t *count, const char *key, struct bytes value)
{
    size_t place = *count;
    for (; place > 0 && strcmp(items[place - 1].key, key) > 0; place--)
        items[place] = items[place - 1];
    items[place] = (struct spec_pair){key, (const char *)value.data};
    ++*count;
}

/* Returns the template's labels together with those that differ for each pod. */
static struct spec_pairs own_labels(struct arena *arena, const struct spec_pod_face *face,
                                    const struct wire_claim *claim)
{
    char ordinal[12];
    int ordinal_chars = snprintf(ordinal, sizeof(ordinal), "%u", claim->slot.ordinal);
    struct spec_pair *items = arena_alloc(arena, face->labels.count + 2, sizeof(*items));
    size_t count = face->labels.count;
    if (count > 0)
        memcpy(items, face->labels.items, count * sizeof(*items));
    if (face->name_label != NULL)
        insert(items, &count, face->name_label,
               arena_copy(arena, claim->pod_name.data, claim->pod_name.size_bytes));
    if (face->index_label != NULL)
        insert(items, &count, face->index_label, arena_copy(arena, ordinal, (size_t)ordinal_chars));
    return (struct spec_pairs){items, count};
}

struct gathering {
    struct pod_index *index;
    const struct workload *workload;
    const struct face *face; /* The template whose pods are being added. */
};

static bool add_pod(void *context, const struct wire_claim *claim)
{
    const struct gathering *gathering = context;
    struct pod_index *index = gathering->index;
    const struct face *face = gathering->face;
    uint32_t ip = services_ip_of(claim);
    if (claim->template_hash != face->template_hash || ip == 0)
        return true;
    bool is_single = face->spec.name_label != NULL || face->spec.index_label != NULL;
    if (is_single || index->groups_count == 0 ||
        index->groups[index->groups_count - 1].face != face) {
        MEM_GROW(index->groups, index->groups_count, index->groups_capacity);
        index->groups[index->groups_count++] = (struct pod_group){
            .face = face,
            .labels = is_single ? own_labels(&index->arena, &face->spec, claim) : face->spec.labels,
            .pods_begin = index->pods_count};
    }
    MEM_GROW(index->pods, index->pods_count, index->pods_capacity);
    index->pods[index->pods_count++] = (struct indexed_pod){.ip = ip, .node = claim->node};
    index->groups[index->groups_count - 1].pods_end = index->pods_count;
    return true;
}

static int compare(const void *a, const void *b)
{
    const struct workload *x = ((const struct gathering *)a)->workload;
    const struct workload *y = ((const struct gathering *)b)->workload;
    int order = strcmp(x->namespace_name, y->namespace_name);
    return order != 0 ? order : memcmp(x->uid, y->uid, sizeof(x->uid));
}

void pod_index_init(struct pod_index *index, const struct services *services,
                    const struct store *store)
{
    size_t count = services->workloads_count;
    struct gathering *sorted = MEM_NEW_ARRAY(struct gathering, count + 1);
    struct pod_namespace *space = NULL;
    *index = (struct pod_index){.store = store,
                                .namespaces = MEM_NEW_ARRAY(struct pod_namespace, count + 1)};
    arena_init(&index->arena, SIZE_MAX);
    for (size_t i = 0; i < count; i++)
        sorted[i] = (struct gathering){.index = index, .workload = &services->workloads[i]};
    qsort(sorted, count, sizeof(sorted[0]), compare);
    for (size_t i = 0; i < count; i++) {
        const struct workload *workload = sorted[i].workload;
        if (space == NULL || strcmp(space->name, workload->namespace_name) != 0) {
            space = &index->namespaces[index->namespaces_count++];
            *space = (struct pod_namespace){.name = workload->namespace_name,
                                            .groups_begin = index->groups_count};
        }
        for (size_t j = 0; j < workload->faces_count; j++) {
            sorted[i].face = &workload->faces[j];
            store_each_claim_of(store, workload->uid, add_pod, &sorted[i]);
        }
        space->groups_end = index->groups_count;
    }
    mem_free(sorted);
}

void pod_index_fini(struct pod_index *index)
{
    for (size_t i = 0; i < index->namespaces_count; i++)
        spec_labels_free(index->namespaces[i].memory);
    mem_free(index->namespaces);
    mem_free(index->groups);
    mem_free(index->pods);
    arena_fini(&index->arena);
}
