/* Decides whether the reservation of an existing PersistentVolume still holds (docs/adr/0193). */
#ifndef SHOAL_MODEL_OBJECT_RESERVATION_H
#define SHOAL_MODEL_OBJECT_RESERVATION_H

#include "model/kube/kubernetes.h"

/* Returns false if the claimRef or the class of `volume` no longer admits the PVC that has reserved
 * it. A volume that was provisioned for the PVC always does. */
bool model_reservation_holds(const struct kube_persistent_volume *volume,
                             const struct kube_persistent_volume_claim *claim,
                             const char *claim_key, const uint8_t claim_uid[static 16]);

#endif
