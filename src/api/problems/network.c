/* The problems of Ingresses and Services. */
#include <stdio.h>
#include <string.h>

#include "base/json_text.h"
#include "kinds/kinds.h"
#include "model/encoding/json_field.h"
#include "scan.h"

static const struct problem_type ingress_degraded = {"IngressDegraded", PROBLEM_SEVERITY_ERROR,
                                                     HOLD_LONG_S, "See `shoal describe ingress`."};
static const struct problem_type service_degraded = {"ServiceDegraded", PROBLEM_SEVERITY_ERROR,
                                                     HOLD_SHORT_S, "See `shoal describe service`."};
static const struct problem_type no_endpoints = {
    "NoEndpoints", PROBLEM_SEVERITY_NOTE, 0,
    "Compare the Service's selector with its pods' labels."};

/* Returns the key of a problem that may explain a lack of Ready pods in the namespace, or NULL. */
static const char *workload_problem(const struct problem_scan *scan, const char *namespace_name)
{
    return json_string_value(json_object_get(scan->workload_problems, namespace_name));
}

void diagnose_ingress(struct problem_scan *scan, const struct core_object *object,
                      struct finding base)
{
    json_t *ingress = json_pack("{s:{}}", "status");
    const char *cause = workload_problem(scan, base.namespace_name);
    char label[MODEL_KEY_TEXT_BYTES_MAX];
    ingress_diagnose(scan->api, object, ingress);
    const json_t *messages = field_at(ingress, "status.shoal.problems");
    bool is_served = field_true(ingress, "status.shoal.served");
    (void)snprintf(label, sizeof(label), "ingress/%s", base.name);
    base.type = &ingress_degraded;
    base.label = label;
    for (size_t i = 0; i < json_array_size(messages) && is_served; i++) {
        base.message = json_text(json_array_get(messages, i));
        base.cause = strstr(base.message, "has no ready pods") != NULL ? cause : NULL;
        scan_add(scan, &base);
    }
    json_decref(ingress);
}

void diagnose_service(struct problem_scan *scan, const struct core_object *object,
                      struct finding base)
{
    json_t *service = json_pack("{s:{s:s, s:s}, s:o}", "metadata", "namespace", base.namespace_name,
                                "name", base.name, "status", service_status(scan->api, object));
    char label[MODEL_KEY_TEXT_BYTES_MAX];
    service_diagnose(scan->api, object, service);
    const json_t *conditions = field_at(service, "status.conditions");
    (void)snprintf(label, sizeof(label), "service/%s in %s", base.name, base.namespace_name);
    base.label = label;
    for (size_t i = 0; i < json_array_size(conditions); i++) {
        const json_t *condition = json_array_get(conditions, i);
        bool is_idle = strcmp(field_text(condition, "reason"), no_endpoints.reason) == 0;
        base.type = is_idle ? &no_endpoints : &service_degraded;
        base.message = field_text(condition, "message");
        /* Missing endpoints may be intentional, or another problem may explain them. */
        if (!is_idle || workload_problem(scan, base.namespace_name) == NULL)
            scan_add(scan, &base);
    }
    json_decref(service);
}
