/* The state of this node's image builds, which the files of this directory share. */
#ifndef SHOAL_BUILDS_AGENT_BUILDS_INTERNAL_H
#define SHOAL_BUILDS_AGENT_BUILDS_INTERNAL_H

#include <limits.h>
#include <sys/queue.h>
#include <uv.h>

#include "api/host/exec.h"
#include "builder/builder.h"
#include "image/source.h"
#include "src/agent/podspec/podspec.h"

enum build_state {
    BUILD_QUEUED,
    BUILD_RUNNING, /* A job serves the builder. */
    BUILD_ENDED,
};

struct agent_build {
    TAILQ_ENTRY(agent_build) entry;
    struct agent *agent;
    enum build_state state;
    uint64_t started_ms; /* The event loop's time when the builder started. */

    /* Set when the build is opened. */
    uint8_t pod_uid[16];
    char pod_id[RUNTIME_POD_ID_CHARS + 1];
    struct podspec *podspec;
    const char *namespace_name; /* The owner of the images; NULL for the whole cluster. */
    struct buf pull_secrets;
    /* The namespace's users may not create the pod, so it uses neither their tags nor caches. */
    bool excludes_tenants;
    bool reads_cluster_cache;

    /* The client. */
    struct api_exec_callbacks callbacks;
    bool has_client;
    bool has_waited;  /* The client knows that the build is queued. */
    uv_pipe_t stream; /* The builder's stdin and stdout. */
    int builder_fd;   /* The other end of `stream`, until the builder starts. */
    uv_shutdown_t shutdown;
    uint64_t input_bytes;
    bool output_ended;
    bool is_line_open; /* A builder that is killed leaves its last line of output unfinished. */

    /* The builder. The job owns these fields while it runs, but anyone may signal `pidfd` and
     * cancel `progress`. */
    struct builder builder;
    int scratch_fd;
    char cache_dir[PATH_MAX];
    struct image_progress progress;
    bool has_reported_sandbox;
    size_t pins_count;
    size_t sources_bytes; /* Forwarded to the client so far. */
    int wait_status;
    struct error builder_error;
    char digest[IMAGE_DIGEST_BYTES_MAX];

    bool is_announcing;
    struct error error; /* Takes precedence over `builder_error`. */
};

struct builds {
    TAILQ_HEAD(, agent_build) list; /* Oldest first. */
    uv_timer_t start_timer;
};

/* ---- build_sessions_and_limit.c */
/* Receives the result of announcing the images. */
void build_on_announced(void *user, const struct error *error);

/* ---- builder_process.c */
/* Starts the builder in the build's pod. */
int builder_process_start(struct agent_build *build, struct error *error);
/* Serves the builder's requests until it exits. Runs in a job. */
void builder_process_serve(void *context);

/* ---- build_pods.c */
/* Gets the spec of a pod that was created for a build. */
struct podspec *build_pod_read(struct agent *agent, const uint8_t uid[static 16], bool cluster_wide,
                               struct error *error);
/* Returns true for a build pod that has been waiting for its client for too long. */
bool build_pod_is_abandoned(struct agent *agent, const uint8_t uid[static 16]);
void build_pod_delete(struct agent *agent, const uint8_t uid[static 16]);

/* ---- cache_mounts.c */
/* Moves the namespace's cache mounts into the scratch directory. There they count toward the pod's
 * disk usage, and no other build can see them. */
void cache_mounts_lend(struct agent_build *build);
/* Moves them back, unless they are too large or another build was first. Runs in a job. */
void cache_mounts_return(const struct agent_build *build);
void cache_mounts_expire(struct agent *agent);

#endif
