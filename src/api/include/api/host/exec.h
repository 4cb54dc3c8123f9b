/* Runs programs in this node's containers, and connects to the ports of its pods. */
#ifndef SHOAL_API_HOST_EXEC_H
#define SHOAL_API_HOST_EXEC_H

#include "api/host.h"

/* The operation to perform in a container. */
enum api_exec_kind {
    API_EXEC_RUN,      /* Runs the program in `argv`. */
    API_EXEC_ATTACH,   /* Attaches to the container's main process. */
    API_EXEC_COPY_OUT, /* Reads the path `argv[0]` as a tar stream. */
    API_EXEC_COPY_IN,  /* Extracts a tar stream to the path `argv[0]`. */
    API_EXEC_BUILD,    /* Builds an image. Only for `api_host.builds`. */
};

struct api_exec_options {
    enum api_exec_kind kind;
    const char *container; /* NULL selects the pod's only container. */
    const char *const *argv;
    size_t argv_count;
    /* With API_EXEC_RUN, these replace the container's settings. The strings may be NULL. */
    const char *user, *cwd;
    const char *const *env; /* "NAME=VALUE" */
    size_t env_count;
    bool terminal;
    bool input;               /* With API_EXEC_ATTACH, forwards writes to the process's stdin. */
    bool cluster_wide;        /* With API_EXEC_BUILD, the image belongs to no namespace. */
    bool reads_cluster_cache; /* With API_EXEC_BUILD, for the image of a namespace. */
};

/* These callbacks run from the event loop, never from inside a function of `struct api_host_exec`.
 */
struct api_exec_callbacks {
    void *user;
    void (*on_output)(void *user, bool is_error, struct bytes data);
    void (*on_input_sent)(void *user);
    /* The final callback. If `error` is NULL, the program exited with `exit_code`. */
    void (*on_ended)(void *user, int exit_code, const struct error *error);
};

struct api_dial_callbacks {
    void *user;
    void (*on_data)(void *user, struct bytes data);
    void (*on_sent)(void *user); /* The written data has been sent. */
    /* The final callback. If `error` is NULL, the pod closed the connection. */
    void (*on_ended)(void *user, const struct error *error);
};

struct api_host_exec {
    /* Runs a program in a container of a local pod. Fails with ERROR_NOT_FOUND or ERROR_INVALID if
     * the container is unknown or ambiguous. */
    int (*open)(void *context, const uint8_t pod_uid[static 16],
                const struct api_exec_options *options, const struct api_exec_callbacks *callbacks,
                void **ret_exec, struct error *error);
    void (*write)(void *context, void *exec, struct bytes data);
    size_t (*queued_bytes)(void *context, void *exec);
    void (*end_input)(void *context, void *exec);
    void (*pause)(void *context, void *exec, bool paused); /* Suspends `on_output`. */
    void (*resize)(void *context, void *exec, uint16_t rows, uint16_t columns);
    void (*close)(void *context, void *exec); /* No callbacks follow. */
    /* Adds an ephemeral container to a running local pod, after pulling its image. `body` is a Pod
     * that holds only that container and the running pod's volumes. `text` describes the container
     * in the pod's status. Calls `done` exactly once, possibly before returning. */
    void (*add_container)(void *context, const uint8_t pod_uid[static 16], const char *key,
                          struct bytes body, const char *target, const char *text,
                          void (*done)(void *user, const struct error *error), void *user);
};

struct api_host_dial {
    /* Connects to a port on the loopback interface of a local pod. */
    int (*open)(void *context, const uint8_t pod_uid[static 16], uint16_t port,
                const struct api_dial_callbacks *callbacks, void **ret_dial, struct error *error);
    /* Connects to a port at the IP address of a local pod, as another pod would. With `tls`, the
     * data is encrypted, but the pod's certificate is not verified. */
    int (*open_exposed)(void *context, const uint8_t pod_uid[static 16], uint16_t port, bool tls,
                        const struct api_dial_callbacks *callbacks, void **ret_dial,
                        struct error *error);
    void (*write)(void *context, void *dial, struct bytes data);
    size_t (*queued_bytes)(void *context, void *dial);
    void (*shutdown)(void *context, void *dial);
    void (*pause)(void *context, void *dial, bool paused); /* Suspends `on_data`. */
    void (*close)(void *context, void *dial);              /* No callbacks follow. */
};

#endif
