/* One agent: `shoal agent`. Runs until SIGTERM or SIGINT; pods and keeper live on. */
#ifndef SHOAL_LOOP_AGENT_H
#define SHOAL_LOOP_AGENT_H

#include <stdbool.h>
#include <stddef.h>

#include "base/cidr.h"
#include "base/error.h"
#include "shoal/brain.h"

#define AGENT_DATA_DIR_DEFAULT        "/var/lib/shoal"
#define AGENT_RUN_DIR_DEFAULT         "/run/shoal"
#define AGENT_REGISTRIES_FILE_DEFAULT "/etc/shoal/registries.yaml"
#define AGENT_API_PORT_DEFAULT        6443
#define AGENT_HTTP_PORT_DEFAULT       80
#define AGENT_HTTPS_PORT_DEFAULT      443
#define AGENT_JOIN_MAX                BRAIN_SEEDS_MAX
#define AGENT_TRUSTED_PROXIES_MAX     64
#define AGENT_LABELS_MAX              48

struct agent_label {
    const char *name;
    const char *value;
};

/* NULL or 0 means the default in brackets. */
struct agent_options {
    const char *name;      /* [host name] */
    const char *data_dir;  /* [AGENT_DATA_DIR_DEFAULT] */
    const char *run_dir;   /* [AGENT_RUN_DIR_DEFAULT] */
    const char *listen;    /* IP[:PORT] [every address, port 7600] */
    const char *advertise; /* IP[:PORT] [the address that reaches the first seed, else the first of
                              the host] */
    const char
        *token_file; /* the cluster's join token; needed at the first start of a joining node */
    const char *cgroup_parent;      /* ["shoal"] */
    const char *pod_cidr;           /* [a /24 of 10.128.0.0/9 chosen by node id] */
    const char *registries_file;    /* mirrors, passwords, CAs [AGENT_REGISTRIES_FILE_DEFAULT] */
    uint16_t api_port;              /* for Kubernetes clients; 0: none */
    uint16_t http_port, https_port; /* of Ingresses; 0: none */
    struct cidr trusted_proxies[AGENT_TRUSTED_PROXIES_MAX]; /* their X-Forwarded-Proto counts */
    size_t trusted_proxies_count;
    const char *zone;
    const char *capacity; /* "cpu=4,memory=8Gi,pods=110" [what the machine has] */
    bool encrypts;        /* pods reach those of other machines by WireGuard or not at all */
    const char *forbid;   /* "privileged,hostPath" [nothing] */
    const char *join[AGENT_JOIN_MAX]; /* host[:port] */
    size_t join_count;
    struct agent_label labels[AGENT_LABELS_MAX];
    size_t labels_count;
    enum brain_profile profile;
    size_t objects_max; /* 0: the default */
    bool safe_mode;     /* only gossip and the API run; pods are left as they are */
    bool take_over;     /* start even if the data directory is known to be an outdated copy */
    bool verbose;
};

/* Returns when the agent has ended in order; -1 with the reason when it could not start or go on.
 */
int agent_run(const struct agent_options *options, struct error *error);

#endif
