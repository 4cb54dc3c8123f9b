/* The steps of `shoal up` and `shoal rollback`. Unless stated otherwise, each returns 0, or -1 and
 * sets `error`. */
#ifndef SHOAL_CLI_PROJECT_UP_H
#define SHOAL_CLI_PROJECT_UP_H

#include "src/cli/project/project.h"
#include "src/cli/project/report/messages.h"

#define UP_MANAGER "shoal"
/* The Deployment's revision at which `shoal run` has sent other files to its volumes. */
#define UP_ANNOTATION_FILES_SENT "compose.shoal.dev/files-sent-at"
#define UP_ANNOTATION_RESTARTED  "kubectl.kubernetes.io/restartedAt"

enum up_stage {
    UP_SKIPPED, /* Not selected on the command line. */
    UP_WAITING, /* Its dependencies are not ready. */
    UP_APPLIED,
    UP_READY,
    UP_FAILED,
};

/* The worst outlook among the problems of a service (docs/reference/problems.md). */
enum up_health { UP_HEALTHY, UP_PROGRESSING, UP_FAILING, UP_GAVE_UP };

struct up_service {
    struct compose_service *compose;
    enum up_stage stage;
    bool must_complete;   /* Another service waits for its Job to succeed. */
    bool must_succeed;    /* Another service waits for this one to succeed or to be healthy. */
    bool gives_exit_code; /* The command waits for it to exit, so no exit is a failure. */
    bool is_one_off;      /* It only provides the pod of `shoal run`, and is not deployed. */
    json_t *live;         /* Its workload in the cluster, or NULL if there is none. */
    json_t *superseded; /* Its workloads of another kind or name, which stop when it is applied. */
    bool lacks_pull;    /* A dry run has not looked for the newer image that it would get. */
    bool is_new;        /* There was none before this run. */
    bool is_replaced;   /* This run replaces its pods. */
    bool may_be_replaced; /* That depends on a build, which a dry run has left out. */
    json_t *old_pods; /* Maps the UIDs of the pods that this run replaces to whether they ran. */
    json_t *routes;   /* Its Services and Ingresses that exist, and are updated once it is ready. */

    uint64_t applied_ms; /* When this run applied it, or 0. */

    /* What the polls have found. */
    enum up_health health;
    bool has_started;
    bool has_run;       /* A container of the new version has started. */
    bool has_completed; /* Its Job has succeeded, or a replica has exited with 0. */
    bool has_old_exit;  /* A replica that this run replaces has exited for good by itself. */
    bool is_assessed;
    bool was_failing; /* It had a problem before this run applied any service. */
    bool has_failed;  /* Since its last new pod became ready. */
    int64_t restarts_count;
    int64_t restarts_before_count; /* When a service last made progress. */
    size_t sound_count_max;        /* Of the new pods that have become ready without a restart. */
    uint64_t ready_since_ms;       /* 0 while its rollout is incomplete. */
    struct buf state;              /* Its worst problem, or else what it is doing. */
    struct buf hint;               /* The hint for the problem in `state`; may be empty. */
    struct buf crashed_pod; /* A pod that is down, and whose log may say why; may be empty. */
};

struct up_progress {
    struct project_wait wait;
    size_t rows_count; /* The number of rows that are currently on the terminal. */
};

struct up {
    struct project project;
    const struct cli_arguments *arguments;
    bool is_rollback;
    bool is_reversal;            /* It undoes a failed run, which prints no URLs. */
    bool is_named;               /* The project comes from an operand, not from its files. */
    const char *restored_commit; /* That of the revision which a rollback deploys, or "". */
    bool reverts;                /* Undoes its changes if it fails. */
    bool waits;         /* Also for the services that nothing depends on, and for the URLs. */
    bool recreates;     /* Replaces the pods even if nothing has changed. */
    bool has_lost_name; /* Someone else has taken a name since this run chose it. */
    struct up_service *services; /* In the order of `compose_project.services`. */
    size_t services_count;
    uint64_t published_ms; /* When this run last changed a published port or a route, or 0. */
    json_t *warnings;      /* The warnings and changes that were printed, as keys. */
    json_t *pulled; /* The services that `shoal compose pull` has listed, as keys; may be NULL. */
    json_t *new_objects; /* An array of the manifests whose objects did not exist when validated. */
    json_t *nodes;  /* The Nodes, if a service mounts a path of one and the user may list them. */
    json_t *stored; /* The secret values that this run has found (sharing/values.h), or NULL. */
    /* Maps the PVCs of bind mounts, and then subPaths, to another checkout that has last sent files
     * there. NULL before up_keep_storage(). */
    json_t *other_senders;
    json_t *removed; /* The last recorded workloads of the services that `shoal rm` has deleted. */
};

/* Entries for the option table of a command that calls up_prepare(). */
/* clang-format off */
#define UP_OPTION_BUILD_ARG \
    {.name = "build-arg", .value = "NAME=VALUE", .repeatable = true, \
     .help = "Value for ARG NAME in every build; without =VALUE, taken from the environment"}
#define UP_IMAGE_OPTIONS \
    {.name = "build", .help = "Build images, reusing unchanged steps (default: true)"}, \
    {.name = "no-build", .help = "Keep the images that the services run now"}, \
    UP_OPTION_BUILD_ARG, \
    {.name = "quiet-build", .help = "Do not print the progress of builds"}, \
    {.name = "pull", .value = "always|missing", \
     .help = "When to look for newer images (default: each service's pull_policy)"}
/* clang-format on */

/* up.c: checks the options, and initializes `project`. Returns an exit code. */
int up_init(struct up *up, struct cli *cli);
/* Creates the services of the converted project. Selects those that the first `names_count`
 * operands name, with their dependencies, or all if that is 0. */
int up_select(struct up *up, size_t names_count, struct error *error);
/* Validates the selected services, gets their images, and completes their manifests. */
int up_prepare(struct up *up, struct error *error);

/* up_model_overrides.c: applies --scale and --exit-code-from to the loaded project's model. */
int up_override_model(const struct up *up, struct error *error);

/* up_revision_and_orphans.c: creates the services from `project.compose`, which up_fini() frees. */
void up_add_services(struct up *up, enum up_stage stage);
void up_remove_services(struct up *up); /* Undoes that. */
void up_fini(struct up *up);
/* Returns a new array of the `objects` that are not in `manifests`. ConfigMaps and Secrets are
 * never orphans, because earlier revisions need them. */
json_t *up_orphans(const json_t *objects, const json_t *manifests);
/* Returns a new set with the label `app` of each selected service. */
json_t *up_selected_apps(const struct up *up);
/* Fits the selected services in with those that stay as they are (networks/neighbors.h). Call it
 * before the selected ones start, and again once they are ready. `orphans` may be NULL. */
int up_update_neighbors(const struct up *up, const json_t *objects, const json_t *orphans,
                        bool is_ready, struct error *error);
/* Applies the project, deletes the `orphans` and prints the URLs. `objects` is from project_list().
 */
int up_replace_objects(struct up *up, const json_t *objects, const json_t *orphans,
                       struct error *error);
/* Does the same for a validated project as a new revision, and reverts it if it fails. */
int up_deploy(struct up *up, const json_t *objects, const json_t *orphans, const char *cause,
              struct error *error);

/* up_revert_on_failure.c: undoes what a failed up_replace_objects() did to the objects `before`,
 * unless no service was ready. `revision` is the one that had deployed them, or NULL. Prints its
 * errors. Returns true if everything but Jobs is as it was. */
bool up_revert(const struct up *up, const json_t *revision, const json_t *before,
               const json_t *orphans);

/* up_object_names.c: gives the objects names that are free in the namespace, or that they have
 * there. Replaces all manifests. */
int up_name_objects(struct up *up, struct error *error);
/* The same, with the `objects` from project_list_namespace(). */
int up_name_objects_among(struct up *up, json_t *objects, struct error *error);
/* Renames the ConfigMaps and Secrets of the selected services after their versions,
 * and drops the others from the project. */
int up_name_configs(struct up *up, struct error *error);
/* Fails if a ConfigMap, Secret or PVC that the selected services use does not exist. */
int up_check_references(const struct up *up, struct error *error);
/* The same for the PVCs that the project does not create. */
int up_check_external_volumes(const struct up *up, struct error *error);
/* Protects the versions that the recorded `revision` uses from project_history_collect(). */
int up_reserve_configs(const struct up *up, long revision, struct error *error);

/* up_field_ownership.c: makes the next apply responsible for the fields of the `live` workload's
 * template that an undo has set, or for all of them in a rollback. Does not change the template. */
int up_reclaim_template(const struct up *up, const json_t *live, struct error *error);
/* Gives the workload exactly the template of `manifest`. An apply would keep other fields. */
int up_replace_template(const struct project *project, const json_t *manifest, struct error *error);

/* up_apply.c: checks that no object belongs to someone else, and that the API accepts them all.
 * Changes nothing in the cluster but field managers. Fills in `live` and `routes`. */
int up_validate(struct up *up, struct error *error);
/* Returns the service whose workload is `manifest` or is named in its label, or NULL. */
struct up_service *up_service_of(const struct up *up, const json_t *manifest);
/* Returns true for a Service, an Ingress, or the autoscaler that counts their requests. */
bool up_is_route(const json_t *manifest);
/* Returns false if the manifest belongs to a service that is skipped. */
bool up_is_selected(const struct up *up, const json_t *manifest);
/* Returns true if the pod of a selected service other than `except` declares the PVC. */
bool up_is_declared(const struct up *up, const json_t *claim, const struct up_service *except);
/* Applies the objects that the selected services need, except workloads and `routes`. The
 * NetworkPolicies and Services among the live `objects` keep their rules and names too, until
 * up_apply_policies(). */
int up_apply_supporting(struct up *up, const json_t *objects, struct error *error);
int up_apply_quietly(const struct up *up, json_t *manifest, struct error *error);
int up_apply_policies(struct up *up, struct error *error);
int up_apply_routes(struct up *up, const struct up_service *service, struct error *error);
/* Applies the service's workload. `restarts` replaces its pods even if nothing has changed. */
int up_apply_service(struct up *up, struct up_service *service, bool restarts, struct error *error);

/* up_build.c: builds the images of the selected services, and puts them in their workloads. */
int up_build(struct up *up, struct error *error);
/* Returns false if the service has no `build`, or runs its `image` for lack of a Dockerfile. */
bool up_is_built(const struct up *up, const struct compose_service *service);
/* Returns what a dry run reports for a service whose manifest is unchanged, if a build that it has
 * left out may still replace the service, and otherwise NULL. Sets `may_be_replaced`. */
const char *up_explain_unbuilt(const struct up *up, struct up_service *service);
/* Returns the name of a privileged service's image, which belongs to the cluster, as a new string.
 */
json_t *up_cluster_image(const struct project *project, const struct compose_service *service);
/* Only builds, and fails if there is nothing to build. */
int up_build_selected(struct up *up, struct error *error);
/* Returns true if only a cluster administrator may create its pods. `workload` may be NULL. */
bool up_needs_administrator(const json_t *workload);

/* up_pull_and_pin.c: pulls the images that --pull, pull_policy or an earlier up_pull_selected() ask
 * for, and pins them in the workloads. The other services keep what an earlier run has pinned. */
int up_pull(struct up *up, struct error *error);
/* Changes the pod templates whose image was built or loaded again under the same name. A later
 * conversion, as in up_add_image_volumes(), would undo that. */
int up_mark_rebuilt(struct up *up, struct error *error);
/* Pulls the images of the selected services, and lists those for the next up_pull(). */
int up_pull_selected(struct up *up, struct error *error);
/* Takes the services that this run has deployed off that list. A failure is only a warning. */
void up_forget_pulled(const struct up *up);

/* up_image_volumes.c: gives the services a volume for each VOLUME of their images. That may replace
 * all manifests, which are then named and validated again. Call it after up_build(). */
int up_add_image_volumes(struct up *up, struct error *error);
/* Asks before a rollback takes such a volume from a service. */
int up_check_image_volumes(struct up *up, struct error *error);

/* up_shared_storage_node.c: decides where the services that share storage run, and records that in
 * their manifests. Moves volumes that are apart. */
int up_place(struct up *up, struct error *error);

/* up_depends_on.c: applies each service once its dependencies allow it, and waits until all are
 * ready. Explains each failure. */
int up_start(struct up *up, struct error *error);
/* Notes which of the `pods` belong to the version that the service is about to replace. */
void up_note_old_pods(struct up_service *service, const json_t *pods);
/* Returns true for a Job that has failed in a rollback, although other services wait for it. Many
 * migration tools reject a schema that is newer than their own, so that must not stop a rollback.
 */
bool up_is_excused(const struct up *up, const struct up_service *service);

/* await_changed_services.c: appends the present pods of a service's workload. Call it before
 * replacing them. */
int up_await_note_pods(const struct project *project, const json_t *object, json_t *old_pods,
                       struct error *error);
/* Waits until the `objects` are ready without the `old_pods`, and prints the results. For a
 * workload of no project, only follows its rollout. Skips the objects that have no rollouts. */
int up_await(const struct project *project, const struct cli_arguments *arguments,
             const json_t *objects, const json_t *old_pods, struct error *error);

/* report/up_report.c: prints that this run has written or deleted an object. A setting is printed
 * once, and only if its `service`, which may be NULL, exists before and after this run. */
void up_print_change(const struct up *up, const struct up_service *service, const json_t *object,
                     const char *result);
/* Prints what the polls have shown about a service that needs no more waiting. */
void up_print_outcome(const struct up *up, const struct up_service *service);
/* Appends the arguments by which a command such as `shoal logs` finds the service. */
void up_append_operand(const struct up *up, const struct up_service *service, struct buf *command);

/* report/up_progress.c: shows the state of the unfinished services. Hide it before other output. */
void up_progress_show(const struct up *up, struct up_progress *progress);
void up_progress_hide(const struct up *up, struct up_progress *progress);
/* Appends the names of the services in that stage, and returns their number. */
size_t up_list_stage(const struct up *up, enum up_stage stage, struct buf *names);

/* up_health.c: updates the services from the cluster, except for their stages. Replaces `*pods`
 * with a new array of the namespace's pods. */
int up_poll(const struct up *up, json_t **pods, struct error *error);
/* Prints why the service is not ready, with the end of a crashed container's log. */
void up_explain(const struct up *up, const struct up_service *service);

/* binds/up_binds.c: keeps each bind mount in its PVC or on its node. That may replace all
 * manifests. */
int up_keep_storage(struct up *up, struct error *error);
/* Fails if a selected service mounts a local path that cannot be sent. */
int up_check_local_files(const struct up *up, struct error *error);
/* Call it before a one-off pod of the service sends its files. If the local files then return to
 * what the service has deployed, its template is unchanged, but its volume is not. */
int up_note_sent_files(const struct up *up, const struct up_service *service, struct error *error);
/* Records that the volumes of a live workload have received other files than its template names. */
int up_note_other_files(const struct project *project, const json_t *live, struct error *error);
/* Uploads what the selected services mount, and puts the digests in their final manifests. A
 * service keeps its copy of a path that is missing here. */
int up_upload(struct up *up, struct error *error);
/* Returns true if the service may get the copies of local files that its live workload has. */
bool up_may_keep_files(const struct up_service *service);
/* Returns the live workload, or the one that `shoal rm` has deleted, or NULL. */
const json_t *up_last_workload(const struct up *up, const struct up_service *service);
/* Records in the existing PVCs of the selected services that this checkout sends their files. Only
 * that checkout can then delete them all. Calls up_note_other_files() for the skipped services
 * whose files that changes. */
int up_record_sender(const struct up *up, struct error *error);

/* up_data_guard.c: fails if a path at which the `live` workload writes data would show other
 * storage. `live` may be NULL. */
int up_check_storage(const json_t *live, const json_t *manifest, struct error *error);
/* Fails if a restored revision mounts a PVC of another project that the project does not mount now,
 * or the PVC of another local directory. `objects` is from project_list(). */
int up_check_claim_owners(const struct up *up, const json_t *objects, struct error *error);
/* Returns true if the workload can write to storage that outlives its pods. */
bool up_writes_data(const json_t *workload);
/* Returns true if the service needs new pods because of up_note_other_files(). */
bool up_has_other_files(const struct up_service *service);
/* Raises the request of a PVC's `manifest` to that of the `live` one, which cannot shrink. */
void up_keep_size(const struct up *up, const json_t *live, json_t *manifest);
/* Prints the nodes' warnings about files that were not updated, for the pods of one workload. */
void up_warn_kept_files(const struct project *project, const json_t *workload);
/* Prints the nodes' warnings about VOLUMEs without a mount, and files that were not updated. */
void up_warn_volumes(const struct up *up);

/* report/up_urls.c: whether any selected service has a URL. */
bool up_has_urls(const struct up *up);
/* Prints how to reach the selected services. Fails if a URL does not work in time. */
int up_print_urls(const struct up *up, struct error *error);
/* Updates the health of a service whose pods are ready, if they do not serve its URLs. */
void up_check_listening(const struct up *up, struct up_service *service, const json_t *pods);

#endif
