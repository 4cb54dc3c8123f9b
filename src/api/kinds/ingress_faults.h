/* What is wrong with an Ingress, for its status and for `shoal status` (ingress_status.c). */
#ifndef SHOAL_API_KINDS_INGRESS_FAULTS_H
#define SHOAL_API_KINDS_INGRESS_FAULTS_H

#include <jansson.h>

#include "shoal/core.h"

struct api;

#define INGRESS_FAULTS_MAX 32 /* Further faults are not listed. */

enum ingress_fault {
    INGRESS_FAULT_SETTING,
    INGRESS_FAULT_PORT_TAKEN,
    INGRESS_FAULT_FLOATING_ADDRESS,
    INGRESS_FAULT_OVER_BUDGET,
    INGRESS_FAULT_HOST_TAKEN,
    INGRESS_FAULT_NOT_ENFORCED,
    INGRESS_FAULT_BACKEND,
    INGRESS_FAULT_NO_PODS,
    INGRESS_FAULT_USERS,
    INGRESS_FAULT_KEYS,
    INGRESS_FAULT_CANARY_STOPPED,
    INGRESS_FAULT_CANARY_WAITING,
    INGRESS_FAULT_CERTIFICATE_INVALID,
    INGRESS_FAULT_CERTIFICATE_FAILED,
    INGRESS_FAULT_CERTIFICATE_EXPIRING,
};

struct ingress_faults {
    struct {
        enum ingress_fault fault;
        char *message;
        char *subject; /* The name of the Service or Secret at fault, or "". */
    } items[INGRESS_FAULTS_MAX];
    size_t count;
    bool is_served;
    bool is_routed;    /* Nothing is wrong, except possibly with its certificates. */
    bool is_certified; /* Every TLS Secret has a usable certificate. */
    bool is_ordering;  /* A certificate is being ordered, so far without a problem. */
    json_t *canary;    /* The canary's status, or NULL if the Ingress is not a canary. */
};

/* Release the result with `ingress_faults_fini`. */
void ingress_faults_find(struct api *api, const struct store_object *object,
                         struct ingress_faults *ret_faults);
/* Finds the faults of a Gateway or a route, which counts as served if Shoal is its controller. */
void gateway_faults_find(struct api *api, const struct store_object *object,
                         struct ingress_faults *ret_faults);
void ingress_faults_fini(struct ingress_faults *faults);

/* Ignores an empty message, and one that `faults` has already. */
void ingress_fault_add(struct ingress_faults *faults, enum ingress_fault fault, const char *subject,
                       const char *format, ...) __attribute__((format(printf, 4, 5)));

#endif
