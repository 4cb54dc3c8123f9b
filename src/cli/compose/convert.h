/* Private declarations of the Compose converter. */
#ifndef SHOAL_COMPOSE_CONVERT_H
#define SHOAL_COMPOSE_CONVERT_H

#include <stdint.h>

#include "compose/composefile.h"

#define NAME_BYTES_MAX 64 /* A DNS label and a NUL. */

/* The state of one `composefile_convert` call. */
struct conversion {
    const struct composefile_options *options;
    const struct composefile_io *io;
    const struct model_documents *documents;
    const struct model_document *document;
    json_t *file; /* The Compose file, with variables expanded. */
    const char *project;
    json_t *data;      /* ConfigMaps, Secrets and PVCs, which are emitted first. */
    json_t *workloads; /* Workloads and their Services. */
    json_t *claims;    /* Maps each PVC name to its Compose volume. */
    size_t errors_count;
};

enum service_kind { SERVICE_DEPLOYMENT, SERVICE_DAEMON_SET, SERVICE_JOB };

/* A service being converted. It owns all of its JSON until `service_convert` emits it. */
struct service {
    struct conversion *conversion;
    const char *name; /* The service's name as written in the Compose file. */
    char object_name[NAME_BYTES_MAX];
    enum service_kind kind;
    bool is_built;    /* Has a `build` section. */
    bool writes_data; /* Writes to a volume that outlives its pod. */
    bool rolls_back;  /* Rolls back a failed update. */
    int64_t replicas;
    json_t *workload;       /* The spec of the Deployment, DaemonSet or Job. */
    json_t *annotations;    /* Pod annotations. */
    json_t *pod;            /* The pod spec. */
    json_t *container;      /* The pod's only container. */
    json_t *names;          /* Network aliases. */
    json_t *internal_ports; /* Service ports for other pods. */
    json_t *public_ports;   /* Service ports published on all nodes. */
};

/* A Compose field. A field with neither `read` nor `note` is handled elsewhere or silently
 * ignored. */
struct convert_field {
    const char *name;
    void (*read)(struct service *service, json_t *value, const struct model_path *path);
    const char *note; /* Why the field is ignored, and what to use instead. */
    bool is_list;     /* The value must be a list. */
};

/* --- scalars.c --- */

/* Reports an error, which makes the conversion fail. */
void convert_error(struct conversion *conversion, const struct model_path *path, const char *format,
                   ...) __attribute__((format(printf, 3, 4)));
void convert_note(struct conversion *conversion, const struct model_path *path, const char *format,
                  ...) __attribute__((format(printf, 3, 4)));
/* Converts the fields of a map. Unknown fields are rejected unless they start with "x-". */
void convert_fields(struct service *service, json_t *object, const struct model_path *path,
                    const struct convert_field *fields);
/* Returns the text of a string, number or boolean. Returns NULL after reporting an error. */
const char *convert_text(struct conversion *conversion, json_t *value,
                         const struct model_path *path);
/* Returns `otherwise` if the value is missing or invalid. */
int64_t convert_number(struct conversion *conversion, json_t *value, const struct model_path *path,
                       int64_t otherwise);
bool convert_bool(struct conversion *conversion, json_t *value, const struct model_path *path);
/* Parses a duration such as "1m30s" into seconds, rounded up. Returns 0 after reporting an
 * error. */
int64_t convert_seconds(struct conversion *conversion, json_t *value,
                        const struct model_path *path);
/* Converts a size such as "512m", "1gb" or 1024 to a new Kubernetes quantity. Returns NULL after
 * reporting an error. */
json_t *convert_size(struct conversion *conversion, json_t *value, const struct model_path *path);
/* Converts a string or a list of strings to a new list. */
json_t *convert_list(struct conversion *conversion, json_t *value, const struct model_path *path);
/* Converts a command to a new list. A string is split by shell quoting rules. */
json_t *convert_words(struct conversion *conversion, json_t *value, const struct model_path *path);
/* Converts a map or a list of "NAME=VALUE" to a new map of strings. Missing values are null. */
json_t *convert_map(struct conversion *conversion, json_t *value, const struct model_path *path,
                    char separator);
/* Returns an owned copy of the part before `separator`, or NULL if there is no separator.
 * `ret_rest` receives the part after it. */
char *convert_split(const char *text, char separator, const char **ret_rest);
/* Converts a name to a valid Kubernetes name: lowercase, with "-" for "_" and ".". */
void convert_name(const char *name, char ret_name[static NAME_BYTES_MAX]);
/* Appends `value` to the list at `key`, creating the list if necessary. Takes ownership of
 * `value`. */
void convert_push(json_t *object, const char *key, json_t *value);

/* --- variables.c --- */

/* Returns a new tree with ${VARIABLE} expanded in all strings. */
json_t *variables_expand(struct conversion *conversion, json_t *value,
                         const struct model_path *path);

/* --- convert.c --- */

/* Returns a new labeled manifest. Takes ownership of `body`, which has all fields except
 * metadata. */
json_t *convert_object(const struct conversion *conversion, const char *api_version,
                       const char *kind, const char *name, const char *app, json_t *body);
/* Returns an entry of a top-level section, such as volumes.data, or NULL. */
json_t *convert_section(const struct conversion *conversion, const char *section, const char *name);

/* --- service.c --- */

void service_convert(struct conversion *conversion, const char *name, json_t *source,
                     const struct model_path *path);

/* --- field converters in container.c, deploy.c, mounts.c, ports.c and volumes.c --- */

typedef void service_reader(struct service *service, json_t *value, const struct model_path *path);

service_reader container_command, container_entrypoint, container_environment, container_env_file,
    container_user, container_working_directory, container_terminal, container_standard_input,
    container_read_only, container_privileged, container_capabilities_add,
    container_capabilities_drop, container_security_options, container_health,
    container_pull_policy, container_image, container_stop_signal;
service_reader deploy_read, deploy_replicas, deploy_cpus, deploy_memory, deploy_memory_requested,
    deploy_gpus;
/* Returns the workload kind for deploy.mode. */
enum service_kind deploy_kind(struct conversion *conversion, json_t *mode,
                              const struct model_path *path, enum service_kind otherwise);
service_reader volumes_read, volumes_inherit, volumes_check_extends;
service_reader mounts_tmpfs, mounts_configs, mounts_secrets, mounts_shared_memory;
service_reader ports_published, ports_exposed, ports_links, ports_networks;

/* Mounts `volume` at `target`, adding it to the pod if necessary. `field` is the volume type and
 * `source` its settings. Takes ownership of `source`. */
void mounts_add(struct service *service, const char *volume, const char *field, json_t *source,
                const char *target, const char *subpath, bool read_only);
/* Mounts a tmpfs. Takes ownership of `size`, which may be NULL. */
void mounts_memory(struct service *service, const char *target, json_t *size);
/* Mounts project files, such as ./nginx.conf, from a ConfigMap. */
void mounts_files(struct service *service, const char *target, bool is_directory, json_t *files);
/* Returns true if the resource is declared external. Older files use {external: {name: ...}}. */
bool convert_is_external(json_t *declared);

/* Emits the Kubernetes Services for the service. */
void ports_finish(struct service *service);

#endif
