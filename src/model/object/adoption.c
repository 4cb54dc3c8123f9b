#include "model/object/adoption.h"

#include "base/bytes.h"
#include "model/decode/workload.h"
#include "model/encoding/json_slice.h"
#include "src/model/encoding/json/json.h"

static const struct {
    const struct model_kind_info *adopts;
    bool orphans_by_default;
    bool has_plain_selector; /* The selector is a map of labels, not a LabelSelector. */
} rules[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_DEPLOYMENT] = {.adopts = &model_kind_replicaset},
    [MODEL_KIND_REPLICASET] = {.adopts = &model_kind_pod},
    [MODEL_KIND_STATEFULSET] = {.adopts = &model_kind_pod},
    [MODEL_KIND_DAEMONSET] = {.adopts = &model_kind_pod},
    [MODEL_KIND_REPLICATIONCONTROLLER] = {.adopts = &model_kind_pod,
                                          .orphans_by_default = true,
                                          .has_plain_selector = true},
    [MODEL_KIND_JOB] = {.orphans_by_default = true},
};

const struct model_kind_info *model_adopted_kind(const struct model_kind_info *kind)
{
    return kind != NULL ? rules[kind->kind].adopts : NULL;
}

bool model_orphans_pods_by_default(const struct model_kind_info *kind)
{
    return rules[kind->kind].orphans_by_default;
}

bool model_controller_of(struct bytes object, struct model_owner *ret_owner)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(object, owners);
    if (count == 0)
        return false;
    struct bytes references =
        slice_member(slice_from_member(object, "metadata"), "ownerReferences");
    for (size_t i = 0; i < count; i++)
        if (bytes_equal_string(slice_member(slice_item(references, i), "controller"), "true")) {
            *ret_owner = owners[i];
            return true;
        }
    return false;
}

bool model_workload_selects(const struct model_kind_info *kind, struct bytes workload,
                            struct bytes object)
{
    const struct bytes given = slice_member(slice_from_member(workload, "spec"), "selector");
    buf_auto_t text = BUF_INIT;
    if (given.size_bytes <= 2)
        return false;
    buf_printf(&text, rules[kind->kind].has_plain_selector ? "{\"matchLabels\":%.*s}" : "%.*s",
               BYTES_ARGS(given));
    KUBE_LOCAL(label_selector, selector, bytes_of_buf(&text));
    KUBE_LOCAL(object_meta, metadata, slice_member(object, "metadata"));
    return kube_check(selector, &ERROR_INIT) == 0 &&
           model_selector_matches(selector, &metadata->labels);
}

int64_t model_replicas_of(struct bytes object)
{
    struct bytes text = slice_member(slice_from_member(object, "spec"), "replicas");
    int64_t replicas = -1;
    return model_number_parse((const char *)text.data, text.size_bytes, &replicas) && replicas >= 0
               ? (replicas < MODEL_REPLICAS_MAX ? replicas : MODEL_REPLICAS_MAX)
               : -1;
}
