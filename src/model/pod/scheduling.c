#include "model/pod/scheduling.h"

#include "base/array.h"
#include "model/encoding/json_slice.h"
#include "model/pod/sizes.h"

enum model_pod_hold model_pod_hold_of(struct bytes pod)
{
    const struct bytes spec = slice_from_member(pod, "spec");
    if (slice_member(spec, "schedulingGates").size_bytes > 0)
        return MODEL_HOLD_GATES;
    return slice_member(spec, "schedulerName").size_bytes > 0 &&
                   slice_member(spec, "nodeName").size_bytes == 0
               ? MODEL_HOLD_SCHEDULER
               : MODEL_HOLD_NONE;
}

bool model_pod_same_containers(struct bytes before, struct bytes after)
{
    static const char *const fields[] = {"activeDeadlineSeconds", "terminationGracePeriodSeconds",
                                         "tolerations"};
    json_auto_t *was = slice_parse(slice_member(before, "spec"));
    json_auto_t *is = slice_parse(slice_member(after, "spec"));
    for (size_t i = 0; i < ARRAY_LENGTH(fields); i++) {
        json_object_del(was, fields[i]);
        json_object_del(is, fields[i]);
    }
    model_pod_remove_sizes(was);
    model_pod_remove_sizes(is);
    return json_equal(was, is);
}
