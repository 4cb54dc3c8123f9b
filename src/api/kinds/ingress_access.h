/* Checks the users and API keys of an Ingress, and its place in a model endpoint. */
#ifndef SHOAL_API_KINDS_INGRESS_ACCESS_H
#define SHOAL_API_KINDS_INGRESS_ACCESS_H

#include "model/decode/ingress.h"
#include "src/api/kinds/ingress_faults.h"

/* The Ingress must have an auth-secret. */
void ingress_check_users(struct api *api, const struct model_ingress *ingress,
                         struct ingress_faults *faults);
/* Adds a fault if another Ingress keeps the model of this one, which has `key`, from being
 * served. */
void ingress_check_endpoints(struct api *api, const char *key, const struct model_ingress *ingress,
                             struct ingress_faults *faults);

#endif
