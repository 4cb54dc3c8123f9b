#include "src/core/controllers/templates/profiles.h"

#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "controllers/priority.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* With more profiles than this, it is no cheaper to compare them than to visit the pods. */
#define PROFILES_COMPARED_MAX 8

/* ---- Reading */

static size_t profile_position(const struct profiles *profiles, uint64_t template_hash,
                               uint64_t mutation)
{
    size_t at;
    BISECT(at, profiles->count,
           profiles->items[at]->template_hash != template_hash
               ? profiles->items[at]->template_hash < template_hash
               : profiles->items[at]->mutation < mutation);
    return at;
}

static struct pod_profile *profile_in(const struct profiles *profiles, uint64_t template_hash,
                                      uint64_t mutation)
{
    const size_t at = profile_position(profiles, template_hash, mutation);
    struct pod_profile *profile = at < profiles->count ? profiles->items[at] : NULL;
    return profile != NULL && profile->template_hash == template_hash &&
                   profile->mutation == mutation
               ? profile
               : NULL;
}

const struct pod_profile *profile_find(const struct control_workload *workload,
                                       uint64_t template_hash, uint64_t mutation)
{
    return profile_in(&workload->profiles, template_hash, mutation);
}

static struct model_pod_labels current_template_labels(const struct control_workload *workload)
{
    return workload->spec != NULL
               ? model_pod_labels_of(workload->spec, workload->uid, MODEL_ORDINAL_ANY)
               : (struct model_pod_labels){.pairs = workload->labels};
}

/* Returns the pod's decoded Pod object, or NULL. */
static const struct control_workload *pod_object_of(const struct control *control,
                                                    const struct control_workload *workload,
                                                    const uint8_t *pod_uid)
{
    if (workload->controller->standalone)
        return workload;
    const struct control_workload *object = workload_find(control, pod_uid);
    return object != NULL && object->spec_valid ? object : NULL;
}

struct pod_traits pod_traits_of(const struct control *control,
                                const struct control_workload *workload,
                                const struct store_assignment_brief *assignment)
{
    const struct pod_profile *profile =
        profile_find(workload, assignment->template_hash, assignment->mutation);
    const struct control_workload *object =
        workload->profiles.relabeled != 0 ? pod_object_of(control, workload, assignment->pod_uid)
                                          : NULL;
    struct pod_traits pod = {.workload = workload,
                             .profile = profile,
                             .spec = profile != NULL ? profile->spec : workload->spec,
                             .admitted = profile != NULL ? profile->labels
                                                         : current_template_labels(workload)};
    pod.admitted.ordinal = assignment->ordinal;
    pod.labels = object != NULL ? (struct model_pod_labels){.pairs = object->labels} : pod.admitted;
    return pod;
}

struct pod_traits pod_traits_of_assignment(const struct control *control,
                                           const struct control_workload *workload,
                                           const struct wire_assignment *assignment)
{
    const struct store_assignment_brief brief = {.pod_uid = assignment->pod_uid,
                                                 .ordinal = assignment->slot.ordinal,
                                                 .template_hash = assignment->template_hash,
                                                 .mutation = assignment->mutation};
    return pod_traits_of(control, workload, &brief);
}

bool profiles_may_match(const struct control_workload *workload, const struct model_pod_rule *rule,
                        const struct model_pod_labels *owner)
{
    const struct profiles *profiles = &workload->profiles;
    if (workload->is_mirror)
        return false;
    if (profiles->relabeled != 0 || profiles->count > PROFILES_COMPARED_MAX ||
        (workload->admission != NULL && !workload->settled))
        return true;
    for (size_t i = 0; i < profiles->count; i++)
        if (model_rule_selects(rule, owner, &profiles->items[i]->labels))
            return true;
    const struct model_pod_labels next = current_template_labels(workload);
    return model_rule_selects(rule, owner, &next);
}

bool spec_has_required_rule(const struct model_workload *spec)
{
    for (size_t i = 0; spec != NULL && i < spec->pod_rules_count; i++)
        if (spec->pod_rules[i].required)
            return true;
    return false;
}

/* ---- Tolerations of an unreachable node */

uint32_t pod_toleration_s(const struct control_workload *workload, uint64_t template_hash,
                          uint64_t mutation)
{
    const struct pod_profile *profile = profile_find(workload, template_hash, mutation);
    return profile == NULL || workload->runs_once || workload->controller->standalone
               ? workload->toleration_s
               : profile->toleration_s;
}

bool profiles_have_toleration(const struct control_workload *workload)
{
    for (size_t i = 0; i < workload->profiles.count; i++)
        if (workload->profiles.items[i]->toleration_s != TOLERATION_UNSET)
            return true;
    return workload->toleration_s != TOLERATION_UNSET;
}

/* ---- Creating and freeing */

/* Copies the pairs and their strings into one allocation. */
static struct model_pairs copy_pairs(const struct model_pairs *pairs)
{
    size_t size_bytes = pairs->count * sizeof(struct model_pair);
    for (size_t i = 0; i < pairs->count; i++)
        size_bytes += strlen(pairs->items[i].key) + strlen(pairs->items[i].value) + 2;
    if (pairs->count == 0)
        return (struct model_pairs){.items = NULL};
    struct model_pair *items = mem_alloc(1, size_bytes);
    char *text = (char *)(items + pairs->count);
    for (size_t i = 0; i < pairs->count; i++) {
        size_t key_bytes = strlen(pairs->items[i].key) + 1;
        size_t value_bytes = strlen(pairs->items[i].value) + 1;
        items[i].key = memcpy(text, pairs->items[i].key, key_bytes);
        items[i].value = memcpy(text + key_bytes, pairs->items[i].value, value_bytes);
        text += key_bytes + value_bytes;
    }
    return (struct model_pairs){.items = items, .count = pairs->count};
}

static void free_pairs(struct model_pairs *pairs)
{
    void *items = NULL;
    memcpy(&items, &pairs->items, sizeof(items));
    mem_free(items);
    *pairs = (struct model_pairs){.items = NULL};
}

/* Updates the profile's priority from its PriorityClass. While the class does not exist, the
 * priority is never lowered. A class must be deleted and recreated to change its value, and its
 * pods must not become victims of preemption in between. */
static void profile_take_priority(struct control *control, const struct store *store,
                                  struct pod_profile *profile)
{
    const int32_t value = control_priority(store, profile->priority_class).value;
    if (value >= profile->priority || profile->priority_class[0] == '\0' ||
        object_named(store, MODEL_KIND_PRIORITYCLASS, NULL, profile->priority_class) != NULL)
        profile->priority = value;
    if (profile->priority < control->lowest_priority) {
        control->lowest_priority = profile->priority;
        /* Workloads with unplaced pods may now be able to preempt pods of this priority. */
        workloads_schedule_unsettled(control, 0);
    }
}

static struct pod_profile *profile_add(struct control_workload *workload,
                                       const struct version *version,
                                       const struct store_assignment_brief *assignment)
{
    const struct model_workload *spec = version->spec;
    const size_t class_bytes = strlen(spec->priority_class) + 1;
    struct pod_profile *profile = mem_alloc(1, sizeof(*profile) + class_bytes);
    struct version copy;
    *profile =
        (struct pod_profile){.template_hash = assignment->template_hash,
                             .mutation = assignment->mutation,
                             .priority = INT32_MIN,
                             .toleration_s = silence_toleration_s(spec),
                             .labels = model_pod_labels_of(spec, workload->uid, MODEL_ORDINAL_ANY)};
    profile->labels.pairs = copy_pairs(&spec->template_labels);
    profile->labels.workload_name = model_key_name(workload->key);
    memcpy(profile->priority_class, spec->priority_class, class_bytes);
    if ((spec_has_required_rule(spec) || spec->host_ports_count > 0) &&
        version_decode(version->body, 0, &copy)) {
        profile->spec = MEM_NEW(struct model_workload);
        *profile->spec = copy.decoded;
    }
    struct profiles *all = &workload->profiles;
    const size_t at = profile_position(all, profile->template_hash, profile->mutation);
    all->items = mem_realloc(all->items, all->count + 1, sizeof(*all->items));
    memmove(all->items + at + 1, all->items + at, (all->count++ - at) * sizeof(*all->items));
    return all->items[at] = profile;
}

struct profiling {
    struct control *control;
    const struct control_view *view;
    struct control_workload *workload;
    size_t run_bytes_before;
    uint64_t missing; /* Identifies the last version that was not found. */
    uint64_t relabeled;
    bool has_pod_objects; /* In the workload's namespace. */
    bool has_changed;
};

static struct pod_profile *profile_load(struct profiling *pass,
                                        const struct store_assignment_brief *pod)
{
    const struct reconcile_context ctx = {.control = pass->control, .view = pass->view};
    const uint64_t id = hash64_pair(pod->object_generation, pod->template_hash ^ pod->mutation);
    version_auto_t version = {.spec = NULL};
    if (id == pass->missing || pass->workload->frozen ||
        workload_must_pause(&ctx, pass->workload, pass->run_bytes_before))
        return NULL;
    if (pod->mutation != 0
            ? !version_of(pass->view, pass->workload,
                          store_assignment(pass->view->store, pod->node, pod->pod_uid), &version)
            : !version_newest_of(pass->view, pass->workload, pod->object_generation,
                                 pod->template_hash, &version)) {
        pass->missing = id;
        return NULL;
    }
    struct pod_profile *profile = profile_add(pass->workload, &version, pod);
    profile_take_priority(pass->control, pass->view->store, profile);
    if (profile->spec != NULL || version.spec == &version.decoded)
        pass->control->run_bytes += parse_cost_bytes(version.body);
    pass->has_changed = true;
    return profile;
}

static void profile_pod(struct profiling *pass, const struct store_assignment_brief *pod)
{
    /* A finished pod needs no profile, unless it is a rank of a gang, which still holds its
     * resources. */
    if (pod->state == WIRE_ASSIGNMENT_STATE_FAILED ||
        (pod->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED && pod->attempt == 0))
        return;
    const struct control_workload *object =
        pass->has_pod_objects ? pod_object_of(pass->control, pass->workload, pod->pod_uid) : NULL;
    struct pod_profile *profile =
        profile_in(&pass->workload->profiles, pod->template_hash, pod->mutation);
    profile = profile != NULL ? profile : profile_load(pass, pod);
    if (profile == NULL)
        return;
    profile->is_used = true;
    struct model_pod_labels admitted = profile->labels;
    admitted.ordinal = pod->ordinal;
    if (object != NULL &&
        (!model_pairs_contain(&object->labels, &admitted.pairs) ||
         !model_pod_labels_match(&(struct kube_label_selector){.match_labels = object->labels},
                                 &admitted)))
        pass->relabeled = hash64_pair(pass->relabeled, object->hlc) | 1;
}

/* Keeps a profile for an old template even if it has no pod. Its inter-pod rules determine which
 * changes in the cluster may let one of its missing pods be placed. */
static void profile_old_template(struct profiling *pass, uint64_t hash)
{
    struct pod_profile *profile = profile_in(&pass->workload->profiles, hash, 0);
    if (profile == NULL)
        profile = profile_load(pass, &(struct store_assignment_brief){.template_hash = hash});
    if (profile != NULL)
        profile->is_used = true;
}

/* Keeps a profile for each old template that the plan uses. One reconciliation may assign a pod of
 * such a template, and then consider another pod that the first one's rules exclude. */
static void profile_plan(struct profiling *pass, const struct replica_plan *plan)
{
    profile_old_template(pass, plan->stable_template);
    for (uint32_t i = 0; i < plan->templates_count; i++)
        if (plan->templates[i] != pass->workload->template_hash && plan_count(plan, i) > 0)
            profile_old_template(pass, plan->templates[i]);
}

bool profiles_update(struct control *control, const struct control_view *view,
                     struct control_workload *workload, uint64_t *ret_relabeled)
{
    const struct profiles *profiles = &workload->profiles;
    struct profiling pass = {control, view, workload, .run_bytes_before = control->run_bytes};
    pass.has_pod_objects = workload->slots_count <= 1 ||
                           namespace_has_workloads(control, &model_kind_pod, workload->key);
    for (size_t i = 0; i < profiles->count; i++)
        profiles->items[i]->is_used = false;
    STORE_BRIEFS_FOREACH (pod, view->store, .workload_uid = workload->uid)
        profile_pod(&pass, pod);
    for (struct pending_pod *pod = pending_from(control, workload->uid, 0); pod != NULL;
         pod = pending_after(pod))
        if (pod->mirror.template_hash != workload->template_hash)
            profile_old_template(&pass, pod->mirror.template_hash);
    if (workload_is_rolling(workload))
        profile_plan(&pass, &workload->recorded->plan);
    for (size_t i = 0; i < profiles->count; i++)
        pass.has_changed = pass.has_changed || !profiles->items[i]->is_used;
    profiles_note_rules(control, workload);
    *ret_relabeled = pass.relabeled;
    return pass.has_changed;
}

void profiles_set_relabeled(struct control_workload *workload, uint64_t relabeled)
{
    workload->profiles.relabeled = relabeled;
}

void profiles_sweep(struct control *control, struct control_workload *workload)
{
    struct profiles *profiles = &workload->profiles;
    size_t kept_count = 0;
    for (size_t i = 0; i < profiles->count; i++) {
        struct pod_profile *profile = profiles->items[i];
        if (profile->is_used) {
            profiles->items[kept_count++] = profile;
            continue;
        }
        if (profile->spec != NULL)
            model_workload_fini(profile->spec);
        free_pairs(&profile->labels.pairs);
        mem_free(profile->spec);
        mem_free(profile);
    }
    profiles->count = kept_count;
    profiles_note_rules(control, workload);
}

void profiles_note_rules(struct control *control, struct control_workload *workload)
{
    bool has_rules = !workload->is_mirror && spec_has_required_rule(workload->spec);
    for (size_t i = 0; i < workload->profiles.count && !has_rules; i++)
        has_rules = spec_has_required_rule(workload->profiles.items[i]->spec);
    has_rules = has_rules && !workload->is_finished;
    if (has_rules && !workload->has_rules)
        TAILQ_INSERT_TAIL(&control->with_rules, workload, with_rules);
    else if (!has_rules && workload->has_rules)
        TAILQ_REMOVE(&control->with_rules, workload, with_rules);
    workload->has_rules = has_rules;
}

void profiles_note_spec(struct control *control, const struct store *store,
                        struct control_workload *workload)
{
    free_pairs(&workload->labels);
    workload->labels = copy_pairs(&workload->spec->template_labels);
    for (size_t i = 0; i < workload->profiles.count && workload->is_outdated; i++)
        profile_take_priority(control, store, workload->profiles.items[i]);
    profiles_note_rules(control, workload);
}

void profiles_free(struct control *control, struct control_workload *workload)
{
    for (size_t i = 0; i < workload->profiles.count; i++)
        workload->profiles.items[i]->is_used = false;
    profiles_sweep(control, workload);
    mem_free(workload->profiles.items);
    free_pairs(&workload->labels);
}
