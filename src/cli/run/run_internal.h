/* The steps of `shoal run` (docs/adr/0315). Unless stated otherwise, each returns 0, or -1 and sets
 * `error`. */
#ifndef SHOAL_CLI_RUN_INTERNAL_H
#define SHOAL_CLI_RUN_INTERNAL_H

#include <jansson.h>

#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"
#include "src/cli/run/workspace.h"

/* Exit code for a container that could not be run, as in `docker run`. */
#define RUN_CODE_NOT_RUN     125
#define RUN_CODE_INTERRUPTED 130 /* 128 + SIGINT */
#define RUN_CODE_STOPPED     143 /* 128 + SIGTERM */
#define RUN_GRACE_S          10  /* Time from SIGTERM to SIGKILL, as in `docker stop`. */

struct forwarder;

/* It owns all of its JSON values. */
struct run {
    struct cli *cli;
    const struct cli_arguments *arguments;
    struct client *client; /* NULL until something needs it. */
    const char *namespace_name;
    const char *owner; /* From author_run_owner(). run_create() sets it. */
    bool is_service;
    bool input, terminal; /* Whether to attach stdin and a TTY. */
    long nodes_count;
    int retries_count; /* After a failure of the command. */
    struct buf name, secret_name;
    struct forwarder *forwarder; /* NULL unless --publish listens on this computer. */
    json_t *pod;                 /* A manifest, which becomes the template of the Job. */
    json_t *secrets;             /* Maps the names of variables to the values for the Secret. */
    json_t *named;               /* The names of the PVCs that --volume mounts. */
    /* For each local path: {"path", "image": the settings of its volume, "isWorkspace"}. */
    json_t *uploads;
    bool has_workspace;
    struct buf directory; /* Where the results go. */
    json_t *sent;         /* What was uploaded from there (result_merge.h). */
    json_t *binds;        /* The mounts to which a service writes (project/binds/local_files.h). */
    json_t *job;          /* As it was created. */
    bool may_exist;       /* The outcome of the request that creates it is unknown. */
};

/* ---- run_docker_options.c */
/* Returns a new Pod for the image and the command, or NULL if they are not valid UTF-8. */
json_t *run_pod_of_image(const struct run *run);
/* Applies the options for variables, ports and resources to `run->pod`. */
int run_configure(struct run *run, struct error *error);
json_t *run_container(const struct run *run);
void run_default_variable(const struct run *run, const char *name, const char *value);
void run_annotate(const struct run *run, const char *key, json_t *value); /* Takes `value`. */
/* Returns a new quantity for a size such as "16g", whose units are binary in Docker. Accepts NULL.
 */
json_t *run_quantity_of_size(const char *text);
/* Returns a new Secret for `run->secrets`, or NULL if there are none. */
json_t *run_secret(const struct run *run, bool with_values);

/* ---- run_mounts.c */
/* Applies --volume, --mount and --shm-size, and gives a Job its workspace. */
int run_add_mounts(struct run *run, struct error *error);

/* ---- run_create.c */
/* Returns a new manifest of the Job. */
json_t *run_job_of(struct run *run);
/* Prints all that run_create() would create. */
int run_print(const struct run *run, json_t *manifest, struct error *error);
/* Uploads the files, and creates the Job or Pod with its PVCs and Secret. `ret_created` receives a
 * new reference. */
int run_create(struct run *run, json_t *manifest, json_t **ret_created, struct error *error);

/* ---- run_follow_pod.c and run_follow_job.c. The first two follow it to its end, and return the
 * exit code. */
int run_follow_pod(const struct run *run, bool deletes);
int run_follow_job(const struct run *run);
/* Returns the code that Docker has for the state of a terminated container. */
int run_exit_code(const json_t *ended);
struct workspace run_workspace(const struct run *run);
/* Prints how to follow the Job or pod, and fetch its results later. */
void run_print_commands(const struct run *run);
/* Prints how to delete a Job or pod that this command may leave running against the user's will. */
void run_print_deletion(const struct run *run);
/* Connects the terminal to the pod. Returns 1 if its container has exited already. */
int run_attach(const struct run *run, const char *pod, struct error *error);

#endif
