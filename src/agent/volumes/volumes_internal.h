#ifndef SHOAL_AGENT_VOLUMES_INTERNAL_H
#define SHOAL_AGENT_VOLUMES_INTERNAL_H

#include <uv.h>

#include "base/time.h"
#include "model/kind.h"

struct volumes {
    struct nfs_servers *nfs_servers; /* NULL until the first lookup. */

    bool creating;
    /* The volume whose creation failed most recently. */
    char failed_name[MODEL_NAME_CHARS_MAX + 1];
    char failed_message[ERROR_MESSAGE_BYTES_MAX];

    struct volume_review *review; /* NULL until the pods are adopted. */
    uv_timer_t review_timer;
    bool reviewing;
    boot_ms_t synced_boot_ms; /* When this agent first reconciled its volumes. */

    bool copying; /* A volume is being received or cloned. */
    /* True once incomplete transfers from before the agent restarted have been removed. */
    bool cleaned;
    uv_timer_t clones_timer;
    boot_ms_t clones_boot_ms;                  /* Earliest time to clone a PVC. */
    char clone_last[MODEL_KEY_TEXT_BYTES_MAX]; /* The PVC that was processed last. */
};

#endif
