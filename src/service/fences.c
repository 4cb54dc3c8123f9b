/* What NetworkPolicies come to for the pods of one machine. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "services_internal.h"
#include "store/claims.h"
#include "store/objects.h"

/* ---- the cluster's pods */

struct space {
    const char *name;
    struct spec_pairs labels;
    void *memory;
};

struct pod {
    uint32_t ip;
    bool is_here;
    const struct space *space;
    const struct face *face;
    const struct spec_pairs
        *labels; /* one object for all that look alike: neighbours in the list */
};

struct view {
    const struct services *services;
    const struct services_source *source;
    uint64_t node;
    struct arena *arena;
    const struct workload *workload; /* the one that is looked at */
    struct space *spaces;            /* one for each workload at most */
    size_t spaces_count;
    const struct space *space;
    struct pod *pods;
    size_t pods_count, pods_capacity;
    uint32_t *ips; /* scratch, one for each pod */
};

static const struct space *space_of(struct view *view, const char *name)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    for (size_t i = 0; i < view->spaces_count; i++)
        if (strcmp(view->spaces[i].name, name) == 0)
            return &view->spaces[i];
    struct space *space = &view->spaces[view->spaces_count++];
    *space = (struct space){.name = name};
    const struct store_object *object =
        spec_key_set(&key, SPEC_KIND_NAMESPACE, NULL, name)
            ? store_object(view->source->store, spec_key_format(&key, text))
            : NULL;
    if (object != NULL) {
        space->labels = spec_labels_decode(object->body, &space->memory);
        return space;
    }
    /* As every one has it. */
    struct spec_pair *own = arena_alloc(view->arena, 1, sizeof(*own));
    *own = (struct spec_pair){"kubernetes.io/metadata.name", name};
    space->labels = (struct spec_pairs){own, 1};
    return space;
}

static void insert(struct spec_pair *items, size_t *count, const char *key, const char *value)
{
    size_t place = *count;
    for (; place > 0 && strcmp(items[place - 1].key, key) > 0; place--)
        items[place] = items[place - 1];
    items[place] = (struct spec_pair){key, value};
    ++*count;
}

/* With those that are different on each pod. */
static const struct spec_pairs *own_labels(struct view *view, const struct spec_pod_face *face,
                                           const struct wire_claim *claim)
{
    char index[12];
    int index_chars = snprintf(index, sizeof(index), "%u", claim->slot.ordinal);
    struct spec_pairs *labels = arena_alloc(view->arena, 1, sizeof(*labels));
    struct spec_pair *items = arena_alloc(view->arena, face->labels.count + 2, sizeof(*items));
    size_t count = face->labels.count;
    if (count > 0)
        memcpy(items, face->labels.items, count * sizeof(*items));
    if (face->name_label != NULL)
        insert(
            items, &count, face->name_label,
            (const char *)arena_copy(view->arena, claim->pod_name.data, claim->pod_name.size_bytes)
                .data);
    if (face->index_label != NULL)
        insert(items, &count, face->index_label,
               (const char *)arena_copy(view->arena, index, (size_t)index_chars).data);
    *labels = (struct spec_pairs){items, count};
    return labels;
}

static bool add_pod(void *context, const struct wire_claim *claim)
{
    struct view *view = context;
    const struct face *face = services_face(view->workload, claim->template_hash);
    uint32_t ip = services_ip_of(claim);
    if (face == NULL || ip == 0)
        return true;
    bool is_single = face->spec.name_label != NULL || face->spec.index_label != NULL;
    MEM_GROW(view->pods, view->pods_count, view->pods_capacity);
    view->pods[view->pods_count++] = (struct pod){
        .ip = ip,
        .is_here = claim->node == view->node,
        .space = view->space,
        .face = face,
        .labels = is_single ? own_labels(view, &face->spec, claim) : &face->spec.labels};
    return true;
}

static void gather(struct view *view)
{
    const struct services *services = view->services;
    view->spaces = MEM_NEW_ARRAY(struct space, services->workloads_count + 1);
    for (size_t i = 0; i < services->workloads_count; i++) {
        view->workload = &services->workloads[i];
        view->space = space_of(view, view->workload->namespace_name);
        store_each_claim_of(view->source->store, view->workload->uid, add_pod, view);
    }
    view->ips = MEM_NEW_ARRAY(uint32_t, view->pods_count + 1);
}

static void forget(struct view *view)
{
    for (size_t i = 0; i < view->spaces_count; i++)
        spec_labels_free(view->spaces[i].memory);
    mem_free(view->spaces);
    mem_free(view->pods);
    mem_free(view->ips);
}

/* ---- what one rule grants */

struct granting {
    struct view *view;
    const struct spec_network_policy *policy;
    enum spec_policy_direction direction;
    const struct face *face; /* of the pods that are fenced */
    struct policy_grant *grants;
    size_t count, capacity;
};

/* `face`: of those who are talked to; NULL: they are no pods. False: no port of that name. */
static bool put_ports(const struct granting *granting, const struct spec_policy_rule *rule,
                      const struct face *face, struct policy_grant *grant)
{
    struct policy_ports *ports =
        arena_alloc(granting->view->arena, rule->ports_count + 1, sizeof(*ports));
    grant->ports = ports;
    grant->ports_count = 0;
    for (size_t i = 0; i < rule->ports_count; i++) {
        const struct spec_policy_port *port = &rule->ports[i];
        struct policy_ports *ret = &ports[grant->ports_count];
        *ret = (struct policy_ports){port->protocol, port->first, port->last};
        if (port->name[0] == '\0') {
            grant->ports_count++;
            continue;
        }
        for (size_t j = 0; face != NULL && j < face->spec.ports_count; j++)
            if (face->spec.ports[j].protocol == port->protocol &&
                strcmp(face->spec.ports[j].name, port->name) == 0) {
                ret->first = ret->last = face->spec.ports[j].port;
                grant->ports_count++;
                break;
            }
    }
    return rule->ports_count == 0 || grant->ports_count > 0;
}

static void add_grant(struct granting *granting, const struct spec_policy_rule *rule,
                      const struct face *peer, struct policy_grant grant)
{
    bool is_inbound = granting->direction == SPEC_POLICY_INGRESS;
    if (!put_ports(granting, rule, is_inbound ? granting->face : peer, &grant))
        return;
    MEM_GROW(granting->grants, granting->count, granting->capacity);
    granting->grants[granting->count++] = grant;
}

static void add_ips(struct granting *granting, const struct spec_policy_rule *rule,
                    const struct face *peer, size_t count)
{
    if (count == 0)
        return;
    uint32_t *ips = arena_alloc(granting->view->arena, count, sizeof(*ips));
    memcpy(ips, granting->view->ips, count * sizeof(*ips));
    add_grant(granting, rule, peer, (struct policy_grant){.ips = ips, .ips_count = count});
}

static bool is_meant(const struct granting *granting, const struct spec_policy_rule *rule,
                     const struct pod *pod)
{
    for (size_t i = 0; i < rule->peers_count; i++) {
        const struct spec_policy_peer *peer = &rule->peers[i];
        if (!peer->is_block &&
            (peer->selects_namespaces
                 ? spec_selector_matches(&peer->namespaces, &pod->space->labels)
                 : strcmp(pod->space->name, granting->policy->namespace_name) == 0) &&
            spec_selector_matches(&peer->pods, pod->labels))
            return true;
    }
    return false;
}

static bool names_ports(const struct spec_policy_rule *rule)
{
    for (size_t i = 0; i < rule->ports_count; i++)
        if (rule->ports[i].name[0] != '\0')
            return true;
    return false;
}

/* A port's name may be another number in other pods: these are granted one after another then. */
static void grant_pods(struct granting *granting, const struct spec_policy_rule *rule)
{
    const struct view *view = granting->view;
    bool apart = granting->direction == SPEC_POLICY_EGRESS && names_ports(rule);
    const struct pod *last = NULL;
    bool last_meant = false;
    size_t count = 0;
    for (size_t i = 0; i < view->pods_count; i++) {
        const struct pod *pod = &view->pods[i];
        if (last == NULL || last->labels != pod->labels) {
            if (apart && last != NULL) {
                add_ips(granting, rule, last->face, count);
                count = 0;
            }
            last_meant = is_meant(granting, rule, pod);
            last = pod;
        }
        if (last_meant)
            view->ips[count++] = pod->ip;
    }
    add_ips(granting, rule, apart && last != NULL ? last->face : NULL, count);
}

static void grant_rule(struct granting *granting, const struct spec_policy_rule *rule)
{
    if (rule->everybody) {
        add_grant(granting, rule, NULL, (struct policy_grant){.ips = NULL});
        return;
    }
    grant_pods(granting, rule);
    for (size_t i = 0; i < rule->peers_count; i++) {
        const struct spec_policy_peer *peer = &rule->peers[i];
        if (!peer->is_block)
            continue;
        struct spec_subnet *parts =
            arena_alloc(granting->view->arena, peer->except_count + 1, sizeof(*parts));
        parts[0] = peer->block;
        if (peer->except_count > 0)
            memcpy(parts + 1, peer->except, peer->except_count * sizeof(*parts));
        add_grant(granting, rule, NULL,
                  (struct policy_grant){
                      .block = parts, .except = parts + 1, .except_count = peer->except_count});
    }
}

/* ---- the machine's own pods */

/* False: no policy is about these pods in that direction. */
static bool grant_all(struct granting *granting, const struct pod *pod)
{
    const struct services *services = granting->view->services;
    bool is_fenced = false;
    for (size_t i = 0; i < services->policies_count; i++) {
        const struct spec_network_policy *policy = &services->policies[i].spec;
        const struct spec_policy_side *side = &policy->sides[granting->direction];
        if (!side->concerned || strcmp(policy->namespace_name, pod->space->name) != 0 ||
            !spec_selector_matches(&policy->pods, pod->labels))
            continue;
        is_fenced = true;
        granting->policy = policy;
        for (size_t j = 0; j < side->rules_count; j++)
            grant_rule(granting, &side->rules[j]);
    }
    return is_fenced;
}

/* `ips`: of all that look like `pod`. */
static bool make_fence(struct view *view, const struct pod *pod, const uint32_t *ips,
                       size_t ips_count, enum spec_policy_direction direction,
                       struct policy_fence *ret_fence)
{
    struct granting granting = {.view = view, .direction = direction, .face = pod->face};
    bool is_fenced = grant_all(&granting, pod);
    struct policy_grant *grants =
        arena_alloc(view->arena, granting.count + 1, sizeof(granting.grants[0]));
    if (granting.count > 0)
        memcpy(grants, granting.grants, granting.count * sizeof(grants[0]));
    mem_free(granting.grants);
    *ret_fence = (struct policy_fence){.direction = direction,
                                       .ips = ips,
                                       .ips_count = ips_count,
                                       .grants = grants,
                                       .grants_count = granting.count};
    return is_fenced;
}

static size_t count_here(const struct view *view)
{
    size_t count = 0;
    for (size_t i = 0; i < view->pods_count; i++)
        count += view->pods[i].is_here;
    return count;
}

struct policy_result services_fences(const struct services *services,
                                     const struct services_source *source, uint64_t node,
                                     struct arena *arena)
{
    struct view view = {.services = services, .source = source, .node = node, .arena = arena};
    ASSERT(!services->policies_stale);
    if (services->policies_count == 0)
        return (struct policy_result){.fences_count = 0};
    gather(&view);
    size_t here_count = count_here(&view), ips_count = 0, fences_count = 0;
    uint32_t *ips = arena_alloc(arena, here_count + 1, sizeof(*ips));
    struct policy_fence *fences =
        arena_alloc(arena, SPEC_POLICY_DIRECTIONS * here_count + 1, sizeof(*fences));
    for (size_t i = 0; i < view.pods_count;) {
        const struct pod *first = &view.pods[i];
        size_t begin = ips_count;
        for (; i < view.pods_count && view.pods[i].labels == first->labels; i++)
            if (view.pods[i].is_here)
                ips[ips_count++] = view.pods[i].ip;
        for (int way = 0; way < SPEC_POLICY_DIRECTIONS && ips_count > begin; way++)
            fences_count += make_fence(&view, first, ips + begin, ips_count - begin,
                                       (enum spec_policy_direction)way, &fences[fences_count]);
    }
    forget(&view);
    return (struct policy_result){
        .fences = fences, .fences_count = fences_count, .ips = ips, .ips_count = ips_count};
}
