/* Decides whether a webhook or policy may apply to an object that a controller creates. The answer
 * is the same on all nodes that have the same objects. It may be a false positive, because match
 * conditions are left to the driver. */
#ifndef SHOAL_CONTROLLERS_ADMISSION_WEBHOOK_MATCHING_H
#define SHOAL_CONTROLLERS_ADMISSION_WEBHOOK_MATCHING_H

#include "model/kind.h"
#include "model/kube/kubernetes.h"
#include "store/store.h"

#define HOOK_KINDS_COUNT 3

struct control;

/* A zeroed struct is ready for use. */
struct hooks {
    uint64_t epoch; /* Rises whenever an answer may change. */
    bool is_loaded;
    /* For each kind, the webhooks and policy bindings whose rules match its creation. */
    const struct hook *by_kind[HOOK_KINDS_COUNT];
    struct model_arena arena;
};

/* Reports a changed key. Cheap unless it configures admission. */
void hooks_key_changed(struct control *control, const char *key, boot_ms_t now_boot_ms);
/* Returns true if any rule matches the creation of this kind. O(1) unless the rules changed. */
bool hooks_exist(struct hooks *hooks, const struct store *store,
                 const struct model_kind_info *kind);
/* Returns true if a hook's rules and selectors match the creation of `object`. `sibling` is another
 * pod of the same workload, or is unset. A label in which the two differ varies from pod to pod, so
 * a selector that tests it counts as a match. */
bool hooks_match(struct hooks *hooks, const struct store *store, const struct model_kind_info *kind,
                 const struct kube_object_meta *object, const struct kube_object_meta *sibling);
void hooks_fini(struct hooks *hooks);

#endif
