/* The converter, which turns the project model into manifests. The field table (spec/spec.h) calls
 * a `spec_converter` for each field of a service. */
#ifndef SHOAL_COMPOSE_CONVERT_H
#define SHOAL_COMPOSE_CONVERT_H

#include "src/cli/compose/spec/spec.h"

#define NAME_BYTES_MAX 64 /* A DNS label and a NUL. */

/* The reason for ignoring any field about addresses or name servers. They share one note. */
#define NO_ADDRESS                                                                                 \
    "the cluster chooses the one IPv4 address and the name servers of a pod; use the service's "   \
    "name"

struct conversion {
    struct compose_project *project;
    struct compose_source *source;
    json_t *services;  /* Borrowed from the model. */
    json_t *order;     /* Maps service names to their index in the project. */
    json_t *data;      /* ConfigMaps, Secrets, PVCs and NetworkPolicies, which come first. */
    json_t *workloads; /* Workloads, Services and Ingresses. */
    json_t *names;     /* Private to naming.c. */
    json_t *origins;   /* Maps the kind and then the base name of each object to its origin. */
    json_t *mounts;    /* Maps service names to their mounts, for `volumes_from`. */
    json_t *binds;     /* Maps the source of each bind mount to whether a service writes to it. */
    json_t *bind_settings;       /* Maps such sources to their `x-shoal.node`, if they have it. */
    const json_t *image_volumes; /* Maps service names to their images' VOLUMEs; may be NULL. */
};

enum service_kind { SERVICE_DEPLOYMENT, SERVICE_DAEMON_SET, SERVICE_JOB };

/* A service being converted. It owns all JSON but `model`. */
struct service {
    struct conversion *conversion;
    struct compose_source *source;
    struct compose_service *result;
    const json_t *model;
    char name[NAME_BYTES_MAX]; /* Its base name, which its container has too. */
    enum service_kind kind;
    bool is_scheduled;   /* Its Job is the template of a CronJob. */
    bool writes_data;    /* Writes to a volume that outlives its pod. */
    bool is_exclusive;   /* Uses something of its node that a second pod could not use. */
    json_t *workload;    /* The spec of the Deployment, DaemonSet or Job. */
    json_t *annotations; /* Of the workload. */
    json_t *pod_annotations;
    json_t *pod;            /* The pod spec. */
    json_t *container;      /* The pod's only container. */
    json_t *private_values; /* The data of the Secret for its environment. */
    json_t *inputs;         /* The ConfigMaps and Secrets whose changes must replace the pods. */
};

/* ---- convert.c */

/* Sets the project's objects and services. */
void convert_project(struct compose_project *project, const json_t *image_volumes);
/* Converts the fields that are honored, and reports the others. `service` is NULL at the top level,
 * where the fields have no converters. */
void convert_fields(struct compose_source *source, struct service *service,
                    const struct spec_field *fields, json_t *object, const struct model_path *path);
/* Returns an entry of a top-level section, and gets the base name of its object. */
json_t *convert_resource(const struct conversion *conversion, const char *section, const char *key,
                         char ret_name[static NAME_BYTES_MAX]);
/* Copies the labels that are valid annotations, and reports the others. */
void convert_labels(struct compose_source *source, json_t *labels, const struct model_path *path,
                    json_t *annotations);
/* Returns a size in the model as a new Kubernetes quantity, or NULL if it is not positive. */
json_t *convert_quantity(const json_t *size);
/* Returns a duration in the model in seconds, rounded up, or `otherwise_s` if it is missing or
 * zero. */
int64_t convert_seconds(const json_t *duration, int64_t otherwise_s);

struct manifest {
    const char *kind;
    const char *name; /* The base name. */
    const char *app;  /* The base name of the service that it belongs to, or NULL. */
    /* What the object stands for. One origin yields one object, and two must not share a name. */
    const char *origin;
    json_t *annotations; /* Borrowed; may be NULL. */
    json_t *body;        /* The fields besides the type and metadata. Ownership is taken. */
};

/* Validates an object and adds it to the project. Returns it, or NULL if it was not added. */
json_t *convert_emit(struct conversion *conversion, const struct manifest *manifest,
                     const struct model_path *path);
/* Returns what the object of that kind and base name stands for, or NULL if there is none. */
const char *convert_origin(const struct conversion *conversion, const char *kind, const char *name);

/* ---- naming.c. Each reference to another object needs one of these names, which last as long as
 * the conversion. */

/* Formats a name as a DNS label: lowercase, with "-" for all other characters. */
void convert_name(char ret_name[static NAME_BYTES_MAX], const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns the `name` of an entry of a top-level section, or NULL if it has the project's usual one.
 */
const char *convert_given_name(const struct conversion *conversion, const json_t *resource,
                               const char *key);
/* Sets `conversion->names`, which the caller releases. */
void naming_index(struct conversion *conversion);
/* Returns the name of the project's object with this kind and base name. */
const char *naming_object(const struct conversion *conversion, const char *kind, const char *base);
/* Returns the name of a service's workload, which is also the label "app" of its pods. */
const char *naming_workload(const struct conversion *conversion, const char *service_name);
/* Returns new labels that select the pods of a service. */
json_t *convert_selector(const struct conversion *conversion, const char *service_name);
/* Returns the name of the PVC of the volume `key` if the project only uses it, or NULL if the PVC
 * is the project's own. May return `base`. */
const char *naming_foreign_claim(const struct conversion *conversion, const char *key,
                                 const char *base);
/* Returns the group of the project's services that share the GPU with this name, as a new string.
 */
json_t *naming_gpu_group(const struct conversion *conversion, const char *gpu);
/* Returns the name of the image of a service without `image`, as a new string. */
json_t *naming_image(const struct conversion *conversion, const char *base);

/* ---- workload_kind_and_restart.c */

void service_convert(struct conversion *conversion, const char *name,
                     struct compose_service *ret_result);
spec_converter service_dependencies, service_labels, service_workload_labels;

/* ---- scheduled_service.c */

/* Returns true if the service has a schedule. Reports what conflicts with that. */
bool schedule_is_set(const struct service *service, const struct model_path *path);
/* Returns the new spec of a CronJob that runs the service's Job. */
json_t *schedule_spec(const struct service *service);

/* ---- build.c, hostname_dns_sysctls.c and resources_placement_updates.c */

spec_converter service_build;
spec_converter pod_dns_options, pod_dns_search, pod_extra_hosts, pod_grace_period, pod_groups,
    pod_hostname, pod_init, pod_namespace, pod_platform, pod_sysctls;
spec_converter deploy_constraints, deploy_cpu_limit, deploy_cpu_quota, deploy_cpu_request,
    deploy_gpus, deploy_memory_limit, deploy_memory_request, deploy_per_node, deploy_preferences,
    deploy_runtime, deploy_update;
/* Call it after the fields that request GPUs have been converted. */
void deploy_share_gpu(struct service *service, const struct model_path *path);

/* ---- user_privileges_healthcheck.c and environment_and_command.c */

spec_converter container_capabilities, container_health, container_hook, container_logging,
    container_privileged, container_pull_policy, container_read_only, container_security_options,
    container_stdin, container_stop_signal, container_terminal, container_ulimits, container_user,
    container_working_directory;
/* Applies the defaults in which Docker differs from Shoal: setuid programs work. */
void container_add_defaults(struct service *service);
/* Returns a user or group ID as a new integer, or NULL for a name that only the image knows. */
json_t *container_numeric_id(const char *text);
spec_converter container_environment;
/* Sets the container's command and arguments. */
void environment_add_command(struct service *service, const struct model_path *path);
/* Returns the command of a probe or hook as a new list, from `words` without its first `skip`. */
json_t *environment_exec(struct service *service, const json_t *words, size_t skip,
                         const struct model_path *path);
/* Returns a new command that runs a shell script. */
json_t *environment_script(struct service *service, const char *script);
/* Marks the Secret with this base name as a secret value (compose/stored_values.h). Takes ownership
 * of `entry`. */
void environment_describe_secret(struct service *service, const char *name, json_t *entry);
/* Emits the Secret with the values that came from variables. */
void environment_finish(struct service *service, const struct model_path *path);

/* ---- devices.c and swarm_templates.c */

spec_converter devices_convert;
bool templates_are_in(const char *text);
/* Has the node expand the service's templates, and rejects those that it cannot. */
void templates_convert(struct service *service, const struct model_path *path);

/* ---- published_ports_and_ingress.c and networks.c */

spec_converter ports_ingress, ports_publish;
/* Returns true if a port is published under a fixed number on all addresses. */
bool ports_is_public(const json_t *port);
/* Returns the protocol of a port as Kubernetes spells it. */
const char *ports_protocol(const json_t *port);
/* Emits the Services that give the project's services their names. */
void networks_add_names(struct conversion *conversion);
void networks_add_policies(struct conversion *conversion);
/* Adds the labels by which the NetworkPolicies of other projects admit the service's pods. */
void networks_label(const struct service *service, json_t *labels);
/* Returns true if the service has no network that leads outside the project. */
bool networks_are_internal(const struct conversion *conversion, const json_t *service);

/* ---- network_modes.c */

/* Call it after the service's fields have been converted. */
void network_modes_convert(struct service *service, const struct model_path *service_path);
/* Returns the spec of the pod whose network namespace a converted service joins, or NULL. */
json_t *network_modes_provider_pod(const struct conversion *conversion, const char *name);
/* Return true if that service, or any, is on the host's network. */
bool network_modes_is_host(const struct conversion *conversion, const char *name);
bool network_modes_have_host(const struct conversion *conversion);

/* ---- groups_sharing_storage.c */

/* Restricts each service whose network is shared to the nodes where the others can run. */
void groups_place_providers(const struct conversion *conversion);
/* Makes the PVCs that services mount together name each other. */
void groups_annotate(struct conversion *conversion);

/* ---- volumes.c, bind_mounts.c and configs_secrets_and_files.c */

/* Where and how a volume is mounted. */
struct mount {
    const char *target;
    const char *subpath;     /* May be NULL or empty. */
    const char *propagation; /* A `mountPropagation`, or NULL. */
    bool read_only;
    bool is_seeded; /* An empty volume gets the files that the image has at `target`. */
};

spec_converter volumes_inherit, volumes_mount, volumes_shared_memory, volumes_tmpfs, copies_shared;

/* Adds a volume to the pod without a mount, unless the pod has it. Gets its unique name. */
void volumes_declare(struct service *service, const char *wanted, const char *type,
                     json_t *settings, char ret_name[static NAME_BYTES_MAX]);
/* Mounts a volume of type `type`, such as "emptyDir". Takes ownership of `settings`. */
void volumes_add(struct service *service, const char *name, const char *type, json_t *settings,
                 const struct mount *mount);
/* Returns the new path that a global service has on each node in place of the PVC `name`. */
json_t *volumes_node_directory(const struct conversion *conversion, const char *name);
/* Mounts storage that outlives the pod. Uses the name, origin and annotations of `claim`. Without
 * an origin, the PVC must exist already. `size` is the value of `x-shoal.size`, or NULL. */
void volumes_add_storage(struct service *service, struct manifest claim, json_t *size,
                         const struct mount *mount, const struct model_path *path);

/* See compose_workload_lacks_volume(). */
bool volumes_lack(const json_t *pod, const char *path);
/* Mounts a volume at each VOLUME of the image that the other mounts leave uncovered. */
void volumes_add_from_image(struct service *service);

/* Returns true for a path such as /proc, whose contents are not data of one node. */
bool binds_is_on_every_host(const char *path);
/* Sets `binds` and `bind_settings`. */
void binds_index(struct conversion *conversion);
/* Adds an entry to the service's `local_mounts`, and returns it. */
json_t *binds_add_local(struct service *service, const char *from, const char *target);
/* Records the service's `local_mounts` on its workload. */
void binds_annotate(struct service *service);
/* Mounts the PVCs of the directories that are inside the service's other bind mounts. */
void binds_mount_nested(struct service *service);
/* Drops the notes about the storage of local paths, before that is chosen again. */
void binds_forget_notes(struct compose_source *source);
void binds_mount(struct service *service, const json_t *entry, struct mount mount,
                 const struct model_path *path);

/* Mounts a path of the node. `type` is that of a hostPath volume, or NULL to create a directory. */
void binds_mount_host(struct service *service, const char *from, const char *type,
                      const struct mount *mount, const struct model_path *path);

#define COPIES_UPLOAD_NOTE "`shoal up` uploads the paths that a Secret cannot hold as images"

/* A file or directory, with its contents if a Secret can hold them. */
struct files {
    json_t *items;      /* Objects with a relative `path`, `data` in base64, and a `mode`. */
    const char *upload; /* Its path if no Secret can, or else NULL. */
    size_t size_bytes, entries_count;
    size_t special_count; /* Sockets and the like, which are left out. */
    size_t files_count;   /* Files and links, except those that only keep a directory in Git. */
    bool is_directory;
    bool is_private; /* The mode of some entry does not let everyone read it. */
};

/* Fails if there is too much, or if it cannot be read. The caller releases `ret_files->items`, even
 * on failure. */
int copies_read(const char *path, struct files *ret_files, struct error *error);
/* Adds a note if a file or directory that is about to be copied is outside the project. */
void copies_note_foreign(const struct service *service, const char *from,
                         const struct model_path *path);
bool copies_are_empty(const struct files *files);
/* Mounts a copy of the files that does not outlive the pod. */
void copies_mount(struct service *service, const struct files *files, const char *target,
                  bool read_only, const struct model_path *path);
/* Makes the node copy the files into the PVC that is mounted at `target`. */
void copies_deliver(struct service *service, const struct files *files, const char *target,
                    const struct model_path *path);
/* Appends the contents of a config or secret. Returns false after reporting an error. */
bool copies_content(struct compose_source *source, const json_t *resource,
                    const struct model_path *path, struct buf *content);
/* Returns `data` as a new base64 string. */
json_t *copies_encode(struct bytes data);

/* ---- gpu_sharing.c */

/* Appends the GPUs that a service names, separated by commas. Returns true if a node can select
 * them, and the service requests no others. */
bool gpu_list_ids(const json_t *model, struct buf *ids);
/* Returns true if one of the services selects this GPU as its only one. */
bool gpu_is_named(json_t *services, const char *name);
/* Returns the name of the GPU that the service `own` shares with others of `services`, or NULL. */
const char *gpu_sharing_group(json_t *services, const json_t *own);

/* ---- model_serving.c */

#define SOURCE_DRIVER "source.shoal.dev"

spec_converter serving_priority, serving_require_route, serving_sources, serving_toleration;
const char *serving_route_path(const json_t *route);
/* `settings` has the attributes of a source volume, and may name a `secret`. */
void serving_mount_source(struct service *service, const json_t *settings, struct mount mount);
/* Adds to the annotations of a route's Ingress, and emits the Secret with its token. */
void serving_annotate_route(struct service *service, const json_t *route,
                            const struct manifest *ingress, const struct model_path *path);
/* Emits the autoscaler, if there is one. The workload's spec must be complete. */
void serving_autoscale(struct service *service, const struct model_path *path);

#endif
