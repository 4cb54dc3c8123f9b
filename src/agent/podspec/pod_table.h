/* The table of this node's pods, and the names under which their images are pinned. */
#ifndef SHOAL_AGENT_PODSPEC_POD_TABLE_H
#define SHOAL_AGENT_PODSPEC_POD_TABLE_H

#include <bsd/sys/queue.h>

#include "base/tree.h"
#include "model/kind.h"
#include "src/agent/images/pulls.h"

/* The transitions are in pod_table.c. A pod can leave the table in any state. */
enum agent_pod_state {
    AGENT_POD_WAITING,  /* Not passed to the runtime yet, as during an image pull. */
    AGENT_POD_STARTED,  /* In the runtime, where it may also have finished. */
    AGENT_POD_STOPPING, /* The runtime was asked to remove it, so that is no failure. */
    /* Lost in a reboot or cut off, and its remains are being removed. The core is not notified. */
    AGENT_POD_LEFTOVER,
    AGENT_POD_RESTARTING, /* A leftover pod that the core has since asked to start. */
};

/* A stop that the runtime has not been asked for yet (see `pods_stop`). */
struct delayed_stop {
    boot_ms_t since_boot_ms; /* 0 if there is none. */
    uint64_t delay_ms;
    uint32_t grace_ms;
    char reason[RUNTIME_REASON_BYTES_MAX];
};

/* The ports to which Services forward. Any further ones are not checked. */
#define TARGET_PORTS_MAX 8
struct target_ports {
    uint16_t items[TARGET_PORTS_MAX]; /* Unused ones are 0. */
};

/* See pods/closed_ports.h. */
struct closed_ports {
    struct target_ports wanted, found_open;
    unsigned failures_count;
    char list[WIRE_CONTAINER_STATUS_CLOSED_PORTS_BYTES_MAX + 1]; /* Such as "80,443". */
    char message[RUNTIME_MESSAGE_BYTES_MAX];
};

/* A pod that the core has asked this node to run and that has not been retired or removed. */
struct agent_pod {
    RB_ENTRY(agent_pod) by_uid;
    TAILQ_ENTRY(agent_pod) in_queue; /* In the start queue if `is_queued`. */
    bool is_queued;
    bool is_misplaced; /* It cannot start here, because its data is now on another node. */
    uint8_t uid[16];
    enum agent_pod_state state;
    char *key;   /* "namespace/name" */
    uint32_t ip; /* The IPv4 address in host byte order, or 0. */
    struct buf tag;
    struct buf body;                       /* The workload's canonical JSON. */
    char reason[RUNTIME_REASON_BYTES_MAX]; /* The waiting reason last reported to the core. */
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    char
        warning[RUNTIME_MESSAGE_BYTES_MAX]; /* See compose_settings.h. Lost when the agent exits. */
    struct pull **pulls;                    /* Pulls that the pod is waiting for. */
    size_t pulls_count;
    /* The pod has its images, and waits or has waited for those of its gang (shoal/gangs.h). */
    enum { AGENT_GANG_UNCHECKED, AGENT_GANG_AWAITED, AGENT_GANG_READY } gang;
    boot_ms_t retry_boot_ms; /* Earliest retry after the runtime rejected the pod, or 0. */
    uint64_t retry_pause_ms;
    struct delayed_stop delayed_stop;
    struct closed_ports closed_ports;
    boot_ms_t release_boot_ms; /* If not 0, it waits for its CSI volumes, at most until then. */
    /* Result of the job that wrote the pod's files. Owned; may be NULL. */
    struct error *files_result;
    json_t *tokens;        /* The tokens in its files, so that a refresh keeps them. May be NULL. */
    json_t *inputs;        /* Its keys are those of `configs_note_inputs`. May be NULL. */
    bool configs_changed;  /* The next pass must update its files. */
    bool configs_stale;    /* The current pass must. */
    bool configs_failed;   /* The last update failed, so any change causes another. */
    uint64_t secret_bytes; /* Its usage of pods/secret_dir.h, as of its last update. */
    uint64_t secret_tenant;  /* Whose share that counts toward. An adopted pod has no `key`. */
    boot_ms_t until_boot_ms; /* Deadline for running the pod, or 0 for none. */
    bool is_saving_files;    /* The pod's output files are being saved as an image
                                (pipelines/step_files.h). */
    bool has_saved_files;    /* That has ended, and the status must be reported again. */
};

/* Returns the pod after `pod`, or the first if `pod` is NULL. Returns NULL at the end. */
struct agent_pod *pods_next(struct agent *agent, struct agent_pod *pod);
/* Returns NULL if there is no such pod. */
struct agent_pod *agent_pod_find(struct agent *agent, const uint8_t uid[static 16]);
void pod_id_format(const uint8_t uid[static 16], char id[static RUNTIME_POD_ID_CHARS + 1]);

#define PIN_NAME_BYTES 64
/* Formats the name that pins a container's image. `index` counts init containers first. */
void pin_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES]);
/* Formats the name that pins a volume's image. */
void pin_volume_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES]);

struct agent_pod *pods_add(struct agent *agent, const uint8_t uid[static 16]);
/* Frees a pod that is in no queue and holds no pulls. */
void pods_remove(struct agent *agent, struct agent_pod *pod);
void pod_id_parse(const char *id, uint8_t ret_uid[static 16]);
void agent_pod_set_state(struct agent_pod *pod, enum agent_pod_state state);
/* Has the runtime remove a pod without the core having asked. `id` may be unknown. */
void agent_pod_stop(struct agent *agent, const char *id, uint32_t grace_ms, const char *reason);

#endif
