/* The problem of an autoscaler that cannot work. */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kube/shoal.h"
#include "model/object/scale_decision.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/problems/scan.h"

/* The first value of a metric takes up to three periods of 15 s. */
#define METRIC_PATIENCE_MS 60000

static const struct problem_type autoscaler_inactive = {
    "AutoscalerInactive", PROBLEM_SEVERITY_WARNING, HOLD_LONG_S, HINT_AUTOSCALER_METRIC};

/* Returns HINT_NONE if the metric may still arrive. Unready pods are the workload's problem. */
static enum hint hint_of_metric(struct problem_scan *scan, const struct store_object *object,
                                const char *namespace_name)
{
    struct autoscaled target;
    json_auto_t *autoscaler = present_body(scan->api, object);
    if (!autoscaled_find(scan->api, namespace_name, field_at(autoscaler, "spec.scaleTargetRef"),
                         &target))
        return HINT_NONE;
    json_decref(target.scale);
    const struct store_object *decision = autoscaled_decision(scan->api, target.key);
    const struct kube_scale_decision_failure *failure =
        KUBE_OF(scale_decision, decision)->spec->failure;
    const char *cause = failure->cause;
    const wall_ms_t since_wall_ms =
        failure->since_wall_ms != 0 ? failure->since_wall_ms : object->created_wall_ms;
    if (string_equal(cause, MODEL_CAUSE_NO_REQUEST))
        return HINT_AUTOSCALER_REQUEST;
    return !string_equal(cause, MODEL_CAUSE_NO_READY_POD) &&
                   since_wall_ms + METRIC_PATIENCE_MS <= scan_now_wall_ms(scan)
               ? HINT_AUTOSCALER_METRIC
               : HINT_NONE;
}

void diagnose_autoscaler(struct problem_scan *scan, const struct store_object *object,
                         struct finding base)
{
    char title[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t message = BUF_INIT;
    json_auto_t *status = autoscaler_status(scan->api, object);
    const json_t *condition = field_find(field_at(status, "conditions"), "status", "False");
    const char *reason = field_text(condition, "reason");
    if (condition == NULL || string_equal(reason, "ScalingDisabled") ||
        string_equal(field_text(condition, "type"), "ScalingLimited"))
        return;
    base.hint = STRING_IS_ONE_OF(reason, "FailedGetScale", "AmbiguousSelector")
                    ? HINT_AUTOSCALER_TARGET
                    : hint_of_metric(scan, object, base.namespace_name);
    TEXT_FORMAT(title, "%s/%s", base.kind->singular, base.name);
    buf_printf(&message, "cannot scale: %s", field_text(condition, "message"));
    base.type = &autoscaler_inactive;
    base.label = title;
    base.message = buf_text(&message);
    base.quotes_tenant = true;
    if (base.hint != HINT_NONE)
        scan_add(scan, &base);
}
