/* What placement needs to know about the pods that exist (docs/adr/0259). A *profile* describes the
 * pods of one template and mutation. It stays while one of them does, even if the workload is
 * edited or deleted. */
#ifndef SHOAL_CONTROLLERS_TEMPLATES_PROFILES_H
#define SHOAL_CONTROLLERS_TEMPLATES_PROFILES_H

#include "controllers/control.h"
#include "model/pod/labels.h"
#include "store/assignments.h"

struct control_workload;

struct pod_profile {
    uint64_t template_hash, mutation;
    struct model_pod_labels labels; /* For MODEL_ORDINAL_ANY. Owns its pairs. */
    /* NULL unless the pods have required inter-pod rules or host ports. */
    struct model_workload *spec;
    int32_t priority;
    uint32_t toleration_s;
    bool is_used;
    char priority_class[];
};

struct profiles {
    struct pod_profile **items; /* Sorted by template hash and mutation. */
    size_t count;
    /* A hash of the Pod objects whose labels clients have changed; 0 if there are none. */
    uint64_t relabeled;
};

/* One pod, which exists or is to be placed. It borrows from its workload. */
struct pod_traits {
    const struct control_workload *workload;
    const struct pod_profile *profile; /* NULL if the pod is new, or its version is unknown. */
    const struct model_workload *spec; /* May be NULL, as in a profile. */
    struct model_pod_labels admitted;  /* The labels that the pod was created with. */
    struct model_pod_labels labels;    /* Its labels now. */
};

/* Returns NULL if the version has not arrived. O(log profiles). */
const struct pod_profile *profile_find(const struct control_workload *workload,
                                       uint64_t template_hash, uint64_t mutation);
/* A pod without a profile is taken for one of the current template. */
struct pod_traits pod_traits_of(const struct control *control,
                                const struct control_workload *workload,
                                const struct store_assignment_brief *assignment);
struct pod_traits pod_traits_of_assignment(const struct control *control,
                                           const struct control_workload *workload,
                                           const struct wire_assignment *assignment);
/* Returns false if the rule of the pod `owner` selects no present or future pod of the workload,
 * regardless of their namespaces. `owner` may be NULL if the rule has no label keys. O(1). */
bool profiles_may_match(const struct control_workload *workload, const struct model_pod_rule *rule,
                        const struct model_pod_labels *owner);
bool spec_has_required_rule(const struct model_workload *spec); /* Accepts NULL. */

/* Returns the `silence_toleration_s` of a pod. */
uint32_t pod_toleration_s(const struct control_workload *workload, uint64_t template_hash,
                          uint64_t mutation);
/* Returns false if no pod of the workload has one. O(profiles). */
bool profiles_have_toleration(const struct control_workload *workload);

/* Adds the missing profiles, marks those in use, and computes `ret_relabeled`. Returns true if a
 * profile is new or unused. O(assignments of the workload). */
bool profiles_update(struct control *control, const struct control_view *view,
                     struct control_workload *workload, uint64_t *ret_relabeled);
void profiles_set_relabeled(struct control_workload *workload, uint64_t relabeled);
/* Frees the profiles that `profiles_update` found unused. */
void profiles_sweep(struct control *control, struct control_workload *workload);
/* Call this after decoding the workload's spec, which also follows a change of a PriorityClass. */
void profiles_note_spec(struct control *control, const struct store *store,
                        struct control_workload *workload);
/* Updates `has_rules`. Call this after freeing the spec. */
void profiles_note_rules(struct control *control, struct control_workload *workload);
void profiles_free(struct control *control, struct control_workload *workload);

#endif
