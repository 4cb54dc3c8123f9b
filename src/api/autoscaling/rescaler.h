/* Applies the decisions of autoscalers to custom objects (docs/adr/0112). An operator reads the
 * replica count from its object, so the autoscaler's coordinator writes it through the scale
 * subresource. Validation, admission and the check for conflicts apply as for any client. */
#ifndef SHOAL_API_AUTOSCALING_RESCALER_H
#define SHOAL_API_AUTOSCALING_RESCALER_H

#include "src/api/api_internal.h"

/* The user of these writes, as in Kubernetes. Its permissions are those of an administrator, but a
 * tenant may have written the autoscaler, so admission does not treat it as one. */
#define RESCALER_USER "system:serviceaccount:kube-system:horizontal-pod-autoscaler"

struct rescaler *rescaler_new(struct api *api);
/* Cancels the writes in progress. */
void rescaler_free(struct rescaler *rescaler);
/* The `record_change` hook of ScaleDecisions. */
void rescaler_note_decision(struct api *api, const char *key);
boot_ms_t rescaler_deadline(const struct api *api);
void rescaler_tick(struct api *api);

#endif
