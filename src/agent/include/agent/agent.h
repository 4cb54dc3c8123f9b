/* Entry point of `shoal agent`. The agent runs until SIGTERM or SIGINT; pods and the shim keep
 * running. */
#ifndef SHOAL_AGENT_H
#define SHOAL_AGENT_H

#include <stddef.h>

#include "base/cidr.h"
#include "base/error.h"
#include "shoal/core.h"

#define AGENT_IPV4_ADVICE "add a private IPv4 network, or an overlay such as Tailscale or WireGuard"

#define AGENT_DATA_DIR_DEFAULT        "/var/lib/shoal"
#define AGENT_RUN_DIR_DEFAULT         "/run/shoal"
#define AGENT_LOG_DIR_DEFAULT         "/var/log"
#define AGENT_API_PORT_DEFAULT        6443
#define AGENT_HTTP_PORT_DEFAULT       80
#define AGENT_HTTPS_PORT_DEFAULT      443
#define AGENT_PREFETCH_BUDGET_DEFAULT "20%"
#define AGENT_JOIN_MAX                CORE_SEEDS_MAX
#define AGENT_RANGES_MAX              64
#define AGENT_LABELS_MAX              48
#define AGENT_SHARED_KINDS_MAX        8
#define AGENT_SHARES_MAX              64

/* Makes the agent stop its pods gracefully and then exit, before the host shuts down. */
#define AGENT_SHUTDOWN_SIGNAL SIGUSR1

/* A kind of device, each of which up to `shares` pods may use at once. */
struct agent_shared_kind {
    const char *name;
    uint32_t shares;
};

struct agent_ranges {
    struct cidr items[AGENT_RANGES_MAX];
    size_t count;
};

struct agent_label {
    const char *name;
    const char *value;
};

/* NULL or 0 selects an option's default. */
struct agent_options {
    const char *commit;   /* The commit that the binary was built from. Default: unknown. */
    const char *name;     /* Default: the host name. */
    const char *data_dir; /* Default: AGENT_DATA_DIR_DEFAULT. */
    const char *run_dir;  /* Default: AGENT_RUN_DIR_DEFAULT. */
    /* Container logs. The default is AGENT_LOG_DIR_DEFAULT with the default data directory, and
     * otherwise DATA_DIR/log, so that agents on one host do not share it. */
    const char *log_dir;
    uint64_t log_retention_ms, log_budget_bytes; /* Limits of the log history; 0 disables it. */
    uint64_t log_file_bytes, log_bytes_per_s;
    const char *audit_policy_file; /* Default: `audit_policy_default`. */
    uint64_t audit_budget_bytes;   /* Disk space for the audit log; 0 disables it. */
    const char *listen;            /* IP[:PORT] to listen on. Default: all addresses, port 7600. */
    /* IP[:PORT] that peers connect to. Default: the local address that reaches the first seed, or
     * else the host's first address. */
    const char *advertise;
    const char *interface;     /* The interface of the cluster's network. Default: detected. */
    const char *token_file;    /* Join token; required the first time a joining node starts. */
    const char *cgroup_parent; /* Default: "shoal". */
    const char *pod_cidr;      /* Default: a /24 of 10.128.0.0/9, chosen by node ID. */
    const char *service_cidr;  /* Of a new cluster. Default: 10.96.0.0/12, if it is unused. */
    /* File of registry mirrors, passwords and CAs. Default: REGISTRY_CONFIG_FILE. */
    const char *registries_file;
    /* Disk space for prefetched images, as a size or as a share of the disk. If both are 0, no
     * image is prefetched. */
    uint64_t prefetch_bytes;
    uint32_t prefetch_percent;
    uint16_t api_port;                   /* Kubernetes API port; 0 disables it. */
    uint16_t http_port, https_port;      /* Ingress ports; 0 disables a port. */
    struct agent_ranges trusted_proxies; /* Proxies that may set X-Forwarded-* fields. */
    struct agent_ranges proxy_protocol;  /* Load balancers that send a PROXY protocol header. */
    const char *zone;
    const char *capacity; /* For example "cpu=4,memory=8Gi,pods=110". Detected by default. */
    bool is_temporary;    /* The node may come and go, and counts toward no majority. */
    bool encrypts;        /* Pod traffic between nodes must use WireGuard. */
    const char *forbid; /* Forbidden pod features, such as "privileged,hostPath". Default: none. */
    const char *join[AGENT_JOIN_MAX]; /* host[:port] */
    size_t join_count;
    struct agent_label labels[AGENT_LABELS_MAX];
    size_t labels_count;
    struct agent_shared_kind shared_kinds[AGENT_SHARED_KINDS_MAX];
    size_t shared_kinds_count;
    size_t objects_max; /* 0 selects the default. */
    bool safe_mode;     /* Run only gossip and the API, and leave pods untouched. */
    bool take_over;     /* Start even if the data directory is a stale copy. */
    bool hides_devices;
};

/* Fails if an incompatible version has written the directory, which may be in use or missing. */
int agent_check_data_dir(const char *data_dir, struct error *error);
/* Runs the agent. Returns 0 after a clean shutdown, or -1 if it cannot start or continue. */
int agent_run(const struct agent_options *options, struct error *error);
/* Returns the prefix that gives the next line on stderr the priority of an error, or "" if stderr
 * is not systemd's journal. */
const char *agent_error_prefix(void);

struct json_t;
/* The `build` of `builder_main` (builder/builder.h). */
int agent_build(const struct json_t *setup, const struct error *why_root, struct error *error);

#endif
