/* Matches selectors against the labels of one pod, without building that pod. These are the labels
 * that `model_pod_from_template` gives it. */
#ifndef SHOAL_MODEL_POD_LABELS_H
#define SHOAL_MODEL_POD_LABELS_H

#include "model/decode/workload.h"
#include "model/pod/identity.h"

/* Stands for all slots. A label that depends on the slot then meets every requirement. */
#define MODEL_ORDINAL_ANY UINT32_MAX

/* Borrows everything that it points to. */
struct model_pod_labels {
    struct model_pairs pairs;
    /* The kind whose controller adds labels, such as pod-template-hash. If it is NULL, `pairs` is
     * complete and the other fields are unused. */
    const struct model_kind_info *kind;
    const char *workload_name;
    struct model_pod_origin origin;
    uint32_t ordinal;
    bool is_indexed, has_manual_selector;
};

struct model_pod_labels model_pod_labels_of(const struct model_workload *spec,
                                            const uint8_t workload_uid[static 16],
                                            uint32_t ordinal);
bool model_pod_labels_match(const struct kube_label_selector *selector,
                            const struct model_pod_labels *pod);
/* Returns true if the rule of the pod `owner` selects `pod`, regardless of their namespaces. */
bool model_rule_selects(const struct model_pod_rule *rule, const struct model_pod_labels *owner,
                        const struct model_pod_labels *pod);
/* Returns true if the rule names a label that tells `pod` from the other pods of its template. */
bool model_rule_reads_slot(const struct model_pod_rule *rule, const struct model_pod_labels *pod);

#endif
