/* What the agent's subsystems share. Each subsystem keeps its own state behind an opaque member.
 *
 * `X_init` allocates that state and cannot fail. `X_open` starts the subsystem, unless startup
 * fails first. `X_close` stops it while the event loop can still run, and `X_free` follows
 * afterward. */
#ifndef SHOAL_AGENT_INTERNAL_H
#define SHOAL_AGENT_INTERNAL_H

#include <sys/queue.h>
#include <uv.h>

#include "agent/agent.h"
#include "api/host.h"
#include "base/hooks.h"
#include "base/tree.h"
#include "effect/secrets.h"
#include "model/decode/service_range.h"
#include "seal/identity.h"
#include "shoal/core.h"
#include "src/agent/loop_stats.h"

/* Work that a subsystem needs from one above it. */
enum agent_work {
    WORK_WAITING_PODS,  /* Something that pods may be waiting for is now available. */
    WORK_ENDED_PODS,    /* Pods have finished or are gone. */
    WORK_PULL_PROGRESS, /* Image pulls have advanced. */
    WORK_SAVED_FILES,   /* The output files of a finished pod have been saved. */
    WORK_DNS_ADDRESS,   /* The pod subnet has changed, and with it the DNS server's address. */
    WORK_API_ADDRESSES, /* The host's addresses may differ from those in the API's certificate. */
    WORK_API_PORT,      /* The API port's listeners or certificate are out of date. */
    WORK_CREDENTIALS,   /* The time has jumped, so tokens and certificates may be invalid. */
    WORK_API_DEADLINE,  /* `api_deadline` may have changed. */
    WORK_COUNT
};

RB_HEAD(agent_pods, agent_pod);

/* The longest wait for the peers before an agent replaces the rules for Services and the ingress
 * proxy's table. Until then, what the previous agent has left there is more complete. */
#define AGENT_CATCH_UP_MS 10000

struct agent {
    const struct agent_options *options;
    uv_loop_t *loop;
    struct iterations iterations;

    /* This node. */
    char name[254];
    char cluster_id[33];
    struct number_range service_range; /* Part of the cluster ID (addresses/service_range.h). */
    struct seal_identity identity;
    uint64_t generation;
    struct address advertise;             /* Where peers reach this node. */
    struct address local_address;         /* On this host. Differs from `advertise` behind NAT. */
    struct address seeds[CORE_SEEDS_MAX]; /* Through which it joins (cluster/seeds.h). */
    size_t seeds_count;
    /* Measured at startup, because sysfs can block the event loop. */
    struct wire_resources capacity;
    uint64_t pods_memory_bytes; /* Of the host, whatever --capacity says. */
    bool behind_nat;            /* Peers cannot connect to `advertise` (cluster/nat_detection.h). */
    bool serves_api;            /* The API accepts clients. */
    bool is_catching_up;        /* It leaves the rules for Services alone. */
    bool serves_http;           /* The cluster has Ingresses, which the ingress proxy serves. */

    /* The modules that the agent connects. Each is NULL until startup reaches it. */
    struct core *core;
    struct api *api;
    struct api_host api_host; /* Valid once `core` exists. */
    struct disk *disk;
    struct net *net;
    struct podnet *podnet;
    struct image_store *image_store;
    struct runtime *runtime;
    struct jobs *jobs;
    struct csi *csi;
    void *feature_states[FEATURES_MAX]; /* In the order of `features_agent` (hooks.h). */

    /* Startup and shutdown. */
    boot_ms_t opened_boot_ms;
    bool has_left;
    /* Another host has taken over this node's identity, so pods must stop when the agent does. */
    bool displaced;
    bool closing;
    bool shut_down;     /* Shutting down; the core is no longer stepped. */
    struct error fatal; /* The error that stopped the event loop, if any. */

    /* Private from here on: only one directory may use each member (scripts/checks/owners). */
    struct stepper *stepper;
    struct submits *submits;
    struct health *health;
    struct keys *keys;
    struct cluster *cluster;
    struct devices *devices;
    struct state *state;
    struct listeners *listeners;
    struct pods *pods;
    struct images *images;
    struct volumes *volumes;
    struct snapshots *snapshots;
    struct network *network;
    struct ingress_proxy *ingress_proxy; /* NULL in safe mode. */
    struct csi_node *csi_node;           /* NULL while `csi` is. */
    struct ingress_drain *ingress_drain; /* NULL unless ingress requests are draining. */
    struct scrapes *scrapes;             /* NULL unless pods are being scraped. */
    LIST_HEAD(, https_stream) https_streams;
    struct agent_pods pod_table;
    struct history_file *history_file;
    uint64_t state_copies_count; /* Numbers the files of online copies of the state. */
    bool stepping;
    bool leaves;             /* The Ingress ports are closing. */
    boot_ms_t usage_boot_ms; /* When pod usage was last reported. */

    /* Private to the files of this directory. */
    struct shutdown *shutdown;
    struct secrets_host secrets_host;
    uv_prepare_t dispatcher;
    uint32_t due; /* A bit for each `agent_work`. */
    uv_timer_t sweep_timer;
    uv_timer_t left_timer;         /* Stops the agent after it has left the cluster. */
    boot_ms_t device_scan_boot_ms; /* When the running scan began; 0 if there is none. */
    LIST_HEAD(, upload) uploads;   /* The image loads in progress. */
};

struct instant system_now(void);
/* Like `system_now`, but with the core's wall time if that is more reliable. Thread-safe. */
struct instant agent_now(void);
/* Sets the offset from the boot clock to that wall time, or 0 to use the system clock. */
void agent_set_clock_base(int64_t base_ms);
/* Has dispatch.c run the work once before the event loop next waits. */
void agent_due(struct agent *agent, enum agent_work work);
/* The values are those of syslog(3). An error means that something does not work now. */
enum agent_priority { AGENT_ERROR = 3, AGENT_WARNING = 4, AGENT_INFO = 6 };
/* Writes one line to stderr. Thread-safe. */
void agent_log_at(enum agent_priority priority, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
#define agent_log(...)  agent_log_at(AGENT_INFO, __VA_ARGS__)
#define agent_warn(...) agent_log_at(AGENT_WARNING, __VA_ARGS__)
/* Stops the event loop, which shuts the agent down. */
void agent_stop(struct agent *agent);
/* Initializes a timer and sets its `data` to the agent. Shutdown closes all such handles before it
 * frees the subsystems. */
void agent_timer_init(struct agent *agent, uv_timer_t *timer);
/* Initializes a timer that its owner closes. */
void loop_timer_init(struct agent *agent, uv_timer_t *timer, void *data);
/* Callbacks for `uv_close`. They free the handle's `data`, or the allocation that starts with it.
 */
void loop_free_data(uv_handle_t *handle);
void loop_free_handle(uv_handle_t *handle);

#endif
