/* The problems of Ingresses, Gateways, routes and Services. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "service/service.h"
#include "src/api/kinds/ingress_faults.h"
#include "src/api/kinds/kinds.h"
#include "src/api/problems/scan.h"

static const struct problem_type ingress_degraded = {"IngressDegraded", PROBLEM_SEVERITY_ERROR,
                                                     HOLD_LONG_S, HINT_INGRESS_SETTING};
static const struct problem_type certificate_expiring = {
    "CertificateExpiring", PROBLEM_SEVERITY_WARNING, HOLD_LONG_S, HINT_CERTIFICATE_EXPIRING};
static const struct problem_type service_degraded = {"ServiceDegraded", PROBLEM_SEVERITY_ERROR,
                                                     HOLD_SHORT_S, HINT_FLOATING_ADDRESS};
static const struct problem_type no_endpoints = {"NoEndpoints", PROBLEM_SEVERITY_NOTE, 0,
                                                 HINT_NO_ENDPOINTS};
static const struct problem_type target_port_closed = {"TargetPortClosed", PROBLEM_SEVERITY_WARNING,
                                                       HOLD_LONG_S, HINT_TARGET_PORT};
/* Charts often list a port for a feature that is turned off. */
static const struct problem_type some_ports_closed = {"SomePortsClosed", PROBLEM_SEVERITY_NOTE, 0,
                                                      HINT_TARGET_PORT};

/* Returns the key of a problem that may explain a lack of Ready pods in the namespace, or NULL. */
static const char *workload_problem(const struct problem_scan *scan, const char *namespace_name)
{
    return json_string_value(json_object_get(scan->workload_problems, namespace_name));
}

static enum hint hint_of_fault(enum ingress_fault fault)
{
    switch (fault) {
    case INGRESS_FAULT_SETTING:
        return HINT_INGRESS_SETTING;
    case INGRESS_FAULT_PORT_TAKEN:
        return HINT_INGRESS_PORT_TAKEN;
    case INGRESS_FAULT_FLOATING_ADDRESS:
        return HINT_FLOATING_ADDRESS;
    case INGRESS_FAULT_OVER_BUDGET:
        return HINT_OVER_BUDGET;
    case INGRESS_FAULT_HOST_TAKEN:
        return HINT_INGRESS_HOST_TAKEN;
    case INGRESS_FAULT_NOT_ENFORCED:
        return HINT_INGRESS_NOT_ENFORCED;
    case INGRESS_FAULT_BACKEND:
        return HINT_INGRESS_BACKEND;
    case INGRESS_FAULT_NO_PODS:
        return HINT_INGRESS_NO_PODS;
    case INGRESS_FAULT_USERS:
        return HINT_INGRESS_USERS;
    case INGRESS_FAULT_KEYS:
        return HINT_INGRESS_KEYS;
    case INGRESS_FAULT_CANARY_STOPPED:
        return HINT_CANARY_STOPPED;
    case INGRESS_FAULT_CANARY_WAITING:
        return HINT_CANARY_WAITING;
    case INGRESS_FAULT_CERTIFICATE_INVALID:
        return HINT_CERTIFICATE_INVALID;
    case INGRESS_FAULT_CERTIFICATE_FAILED:
        return HINT_CERTIFICATE_FAILED;
    case INGRESS_FAULT_CERTIFICATE_EXPIRING:
        return HINT_CERTIFICATE_EXPIRING;
    }
    UNREACHABLE();
}

void diagnose_ingress(struct problem_scan *scan, const struct store_object *object,
                      struct finding base)
{
    struct ingress_faults faults;
    char label[MODEL_KEY_TEXT_BYTES_MAX];
    if (scan_is_truncated(scan, base.namespace_name))
        return;
    (base.kind->is_custom ? gateway_faults_find : ingress_faults_find)(scan->api, object, &faults);
    TEXT_FORMAT(label, "%s/%s", base.kind->singular, base.name);
    base.label = label;
    base.quotes_tenant = true;
    for (size_t i = 0; i < faults.count && faults.is_served; i++) {
        const enum ingress_fault fault = faults.items[i].fault;
        base.type =
            fault == INGRESS_FAULT_CERTIFICATE_EXPIRING ? &certificate_expiring : &ingress_degraded;
        base.hint = hint_of_fault(fault);
        base.message = faults.items[i].message;
        base.other = faults.items[i].subject;
        base.cause =
            fault == INGRESS_FAULT_NO_PODS ? workload_problem(scan, base.namespace_name) : NULL;
        scan_add(scan, &base);
    }
    ingress_faults_fini(&faults);
}

/* Every Compose service has such a Service, also one that has finished or runs on a schedule. */
static bool is_only_a_name(const struct problem_scan *scan, const struct finding *base)
{
    const struct service *service =
        services_find(core_services(scan->api->host.core), base->namespace_name, base->name);
    return service != NULL && service->spec != NULL && service->spec->all_ports &&
           service->spec->ports_count == 0;
}

void diagnose_service(struct problem_scan *scan, const struct store_object *object,
                      struct finding base)
{
    if (scan_is_truncated(scan, base.namespace_name))
        return;
    json_auto_t *service =
        json_pack("{s:{s:s, s:s}, s:o}", "metadata", "namespace", base.namespace_name, "name",
                  base.name, "status", service_status(scan->api, object));
    char label[MODEL_KEY_TEXT_BYTES_MAX];
    service_diagnose(scan->api, object, service);
    const json_t *conditions = field_at(service, "status.conditions");
    TEXT_FORMAT(label, "service/%s in %s", base.name, base.namespace_name);
    base.label = label;
    JSON_ARRAY_FOREACH (condition, conditions) {
        const char *reason = field_text(condition, "reason");
        bool is_idle = string_equal(reason, no_endpoints.reason);
        base.hint = string_equal(reason, "PortTaken")    ? HINT_PORT_TAKEN
                    : string_equal(reason, "OverBudget") ? HINT_OVER_BUDGET
                                                         : HINT_NONE;
        base.type = is_idle                                           ? &no_endpoints
                    : string_equal(reason, target_port_closed.reason) ? &target_port_closed
                    : string_equal(reason, some_ports_closed.reason)  ? &some_ports_closed
                                                                      : &service_degraded;
        base.message = field_text(condition, "message");
        /* Missing endpoints may be intentional, or another problem may explain them. */
        if (!is_idle ||
            (workload_problem(scan, base.namespace_name) == NULL && !is_only_a_name(scan, &base)))
            scan_add(scan, &base);
    }
}
