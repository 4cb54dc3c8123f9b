/* Decides whether a PVC's data gets a dedicated file system (docs/adr/0191). */
#ifndef SHOAL_AGENT_VOLUMES_FILESYSTEM_CHOICE_H
#define SHOAL_AGENT_VOLUMES_FILESYSTEM_CHOICE_H

#include "model/object/volume_policy.h"
#include "volume/volume.h"

struct agent;

struct pvc_storage {
    uint64_t size_bytes; /* The PVC's request. */
    struct model_volume_storage plan;
    uint32_t freeze_ms_max;
    bool is_temporary; /* The PVC has the class MODEL_DISCARD_CLASS. */
};

/* Returns false if the PVC does not exist. */
bool pvc_storage_read(const struct agent *agent, const char *claim_key,
                      struct pvc_storage *ret_storage);
/* Returns the sizing for new data of the PVC. The temporary PVC of
 * a restore gets the value of the PVC that is restored. */
struct volume_sizing pvc_sizing(const struct agent *agent, const char *claim_key);

#endif
