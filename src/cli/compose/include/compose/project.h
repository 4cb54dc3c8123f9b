/* Loads a Compose project (compose-spec.io) and converts it to Kubernetes manifests.
 *
 * Loading yields the project model, which is what `docker compose config` prints. Converting turns
 * each service into a Deployment, DaemonSet or Job, plus the objects that it needs. Both stages
 * read files, print their errors as "FILE:LINE:COLUMN: FIELD: MESSAGE", and collect notes.
 *
 * The project owns every string and JSON value that is reachable from it. */
#ifndef SHOAL_COMPOSE_PROJECT_H
#define SHOAL_COMPOSE_PROJECT_H

#include <jansson.h>
#include <stdint.h>
#include <stdio.h>

/* The label of every object of a project. Its value is `compose_project.label`. */
#define COMPOSE_LABEL_PROJECT "shoal.dev/compose-project"
/* On a workload, JSON that maps each mount of a local path to that path, such as "./conf". */
#define COMPOSE_ANNOTATION_LOCAL_PATHS "compose.shoal.dev/local-paths"
/* Marks the PVC of an image's VOLUME. The value is "SERVICE:PATH". */
#define COMPOSE_ANNOTATION_IMAGE_VOLUME "compose.shoal.dev/image-volume"
/* On a pod template, a password hash of the contents of its ConfigMaps and Secrets. */
#define COMPOSE_ANNOTATION_CHECKSUM "shoal.dev/config-checksum"
/* On an Ingress, the name of the Secret with its token. */
#define COMPOSE_ANNOTATION_AUTH_SECRET "nginx.ingress.kubernetes.io/auth-secret"
/* The kind of the notes about published ports. */
#define COMPOSE_NOTE_PORTS                                                                         \
    "only the node that runs a service opens its ports on 127.0.0.1 (see `x-shoal.ingress`), and " \
    "only there does it see a client's address (see `mode: host`)"
/* How long a new container without a health check must run before it counts as started: after it
 * has opened its port, or without one. The latter is the default of Swarm's `monitor`. */
#define COMPOSE_SETTLE_S         2
#define COMPOSE_MONITOR_S        5
#define COMPOSE_UPLOAD_FILES_MAX 100000
#define COMPOSE_UPLOAD_GIB_MAX   30 /* Within what a node accepts in an image archive. */

struct compose_strings {
    const char *const *items;
    size_t count;
};

/* The options of the same names in Docker Compose. Only loading uses the strings. */
struct compose_options {
    struct compose_strings files; /* "-" is `in`. If empty, the usual files are searched for. */
    struct compose_strings env_files;
    struct compose_strings profiles;
    /* The command's operands. Naming a service activates its profiles; other words are ignored. */
    struct compose_strings named_services;
    const char *project_name;      /* May be NULL. */
    const char *project_directory; /* May be NULL. */
    const char *(*environment)(const char *name);
    /* A missing value that the cluster may have is reported only by compose_project_keep_stored().
     */
    bool awaits_stored;
    /* If not NULL, the Compose files and the files of variables are as this project has found them.
     * It must outlive the new one. */
    const struct compose_project *earlier;
    FILE *in;
    FILE *err; /* Receives errors and notes. */
};

/* How to build the image of a service. */
struct compose_build {
    const char *context;           /* An absolute path. */
    const char *dockerfile;        /* An absolute path, or NULL if `dockerfile_inline` is set. */
    const char *dockerfile_inline; /* The contents of the Dockerfile, or NULL. */
    const char *target;            /* NULL for the last stage. */
    json_t *tags;                  /* Image names. The first is the one that the workload uses. */
    json_t *args;                  /* Maps names to strings. */
    json_t *labels;                /* Maps names to strings. */
    json_t *secrets;               /* Maps IDs to their contents, in base64. */
    bool no_cache;
    bool pulls;  /* Looks for newer base images. */
    bool always; /* The service has `pull_policy: build`. */
};

enum compose_condition {
    COMPOSE_STARTED,   /* Its containers have started. */
    COMPOSE_HEALTHY,   /* Its pods are ready. */
    COMPOSE_COMPLETED, /* Its Job has succeeded. */
};

struct compose_dependency {
    size_t service; /* An index into `compose_project.services`, below that of the dependent. */
    enum compose_condition condition;
    bool required; /* If false, a dependency that fails deserves only a warning. */
    bool restart;  /* Restart the dependent service when the dependency is updated. */
};

/* A way to reach a service from outside the cluster. */
struct compose_endpoint {
    const char *host;    /* The host name of an Ingress, or NULL for a port on every node. */
    const char *path;    /* The path prefix of an Ingress, or NULL. */
    const char *model;   /* The model of an Ingress, or NULL. */
    const char *address; /* The loopback address of a port on the pod's node, or NULL. */
    uint16_t port;       /* 443 or 80 for an Ingress. */
    uint16_t container_port;
    bool udp;
    bool https;
};

struct compose_service {
    const char *name; /* As written in the Compose file. */
    /* The Deployment, DaemonSet, Job or CronJob: one of `compose_project.objects`. The pod template
     * of a Job is immutable, so a Job must be deleted before it is applied again. */
    json_t *workload;
    json_t *anonymous_claims; /* The names of the PVCs that only its own containers use. */
    /* Maps the target of each mount that gets local files to {"source", "path": the same on every
     * computer, "isFile", "isMissing", "hasFiles", "isBind", and a "problem" if it cannot be sent}.
     */
    json_t *local_mounts;
    json_t *values;              /* Where its secret values came from (compose/stored_values.h). */
    struct compose_build *build; /* NULL if the image is not built. */
    struct compose_dependency *dependencies;
    size_t dependencies_count;
    struct compose_endpoint *endpoints;
    size_t endpoints_count;
    const struct compose_project *project;
};

struct compose_project {
    const char *name;
    const char *label;       /* `name` as a valid label value. */
    const char *directory;   /* An absolute path. */
    bool has_directory_name; /* Nobody has chosen the name, so other projects may have it too. */
    json_t *model;

    /* The results of `compose_project_convert`. */
    json_t *objects; /* All manifests, without a namespace. Workloads follow what they use. */
    struct compose_service *services; /* Each service follows its dependencies. */
    size_t services_count;
    json_t *uploads; /* Maps the references of image volumes to {"path", "keepsModes"}. */

    struct compose_source *source; /* Private. */
};

/* Returns a new project, or NULL after printing the errors and notes. */
struct compose_project *compose_project_load(const struct compose_options *options);
/* Like compose_project_load(), but succeeds with NULL if there is no Compose file to be found. */
int compose_project_find(const struct compose_options *options,
                         struct compose_project **ret_project);
/* Loads the project with all profiles, as a command in the absolute `directory` would, but
 * silently. `file` is the value of -f, or NULL. Returns a new object whose keys are the files that
 * steer it, whether or not they exist. After an error, it has only those up to that point. */
json_t *compose_project_inputs(const char *directory, const char *file,
                               const char *(*environment)(const char *name));
void compose_project_free(struct compose_project *project); /* Accepts NULL. */
/* Returns a new copy of the model, with "$" escaped so that it is a valid Compose file. */
json_t *compose_project_public_model(const struct compose_project *project);
/* Prints that as JSON. */
void compose_project_print_model(const struct compose_project *project, FILE *out);

/* Returns true if a service of any profile would have a workload of this base name. */
bool compose_project_has_workload(const struct compose_project *project, const char *name);

/* Returns the base name of the workload of a service of any profile as a new string, or NULL.
 * `name` is the service's, or its `container_name`. */
json_t *compose_project_workload_name(const struct compose_project *project, const char *name);
/* Splits a command as the file's would be. Returns a new list, or NULL after printing an error,
 * which makes the conversion fail. */
json_t *compose_project_split_command(struct compose_project *project, const char *text);

/* Creates the manifests. Call it once. Returns 0, or -1 after printing all errors. The manifests do
 * not enforce `depends_on`: the caller applies the workloads in order and waits in between. */
int compose_project_convert(struct compose_project *project);
/* Prints each kind of note that changes behavior once, or all notes with `is_verbose`. */
void compose_project_print_notes(const struct compose_project *project, bool is_verbose);
/* Drops the notes of one kind. */
void compose_project_drop_notes(struct compose_project *project, const char *kind);
/* Converts the project again, with a volume at each VOLUME of its images that nothing else covers.
 * `volumes` maps the names of services to lists of paths. The services keep their addresses and
 * images, but all JSON in them is replaced. Returns like compose_project_convert(). */
int compose_project_add_image_volumes(struct compose_project *project, const json_t *volumes);
#define COMPOSE_ANY_SUB_PATH "/"
/* Converts the project again, so that each bind mount stays where its data is. `deployed` has:
 * - "claims", which maps the PVCs of bind mounts to whether a workload mounts them;
 * - "senders", which maps those PVCs, and then subPaths, to the checkout that last sent files. That
 *   is null for this one, and "" for an unknown one. COMPOSE_ANY_SUB_PATH stands for the rest;
 * - "mounted", which maps paths to the `hostPath` that a workload has for them;
 * - "recorded", whose keys are the paths that the project has ever used on a node.
 * Otherwise like compose_project_add_image_volumes(). */
int compose_project_keep_storage(struct compose_project *project, json_t *deployed);
/* Returns true if a workload has no storage at the absolute `path`, and needs some if that is a
 * VOLUME of its image. */
bool compose_workload_lacks_volume(const json_t *workload, const char *path);
/* Returns true if `service` is `builder`, or uses its image without building it. */
bool compose_service_runs_image_of(const struct compose_service *service,
                                   const struct compose_service *builder);
/* Replaces the image in the service's workload with the result of its build. Does the same for the
 * services that use that image without building it. */
void compose_service_set_image(struct compose_service *service, const char *reference);

/* ---- Snapshots, from which a converted project can be deployed again without its files */

/* Returns a new map from "KIND/NAME" to entries, each of which has the manifest as "object". It
 * omits PVCs, ConfigMaps and Secrets. Entries of several snapshots can be mixed. */
json_t *compose_project_snapshot(const struct compose_project *project);
/* Returns the key of an object's entry as a new string. */
json_t *compose_snapshot_key(const json_t *object);
/* Returns a new, converted project with the label `label`, or NULL if `snapshot` is malformed. It
 * has no model, directory or builds. Other users may have written the snapshot. */
struct compose_project *compose_project_restore(const char *label, const json_t *snapshot);

/* Returns a new string for a pod template: a slow hash of an array or object that has secrets. */
json_t *compose_password_hash(const char *project, const char *service, const json_t *value);

#endif
