/* Between the files of this module. */
#ifndef SHOAL_COMPOSEFILE_CONVERT_H
#define SHOAL_COMPOSEFILE_CONVERT_H

#include <stdint.h>

#include "composefile/composefile.h"

#define NAME_BYTES_MAX 64 /* a DNS label and its end */

/* One run of composefile_convert. */
struct conversion {
    const struct composefile_options *options;
    const struct composefile_world *world;
    const struct spec_documents *documents;
    const struct spec_document *document;
    json_t *file; /* with the values of variables */
    const char *project;
    json_t *data;      /* ConfigMaps, Secrets and claims, which pods wait for */
    json_t *workloads; /* and their Services */
    json_t *claims;    /* the volume that each claim stands for, by the name of the claim */
    size_t errors_count;
};

enum service_kind { SERVICE_DEPLOYMENT, SERVICE_DAEMON_SET, SERVICE_JOB };

/* One service on its way. All JSON is owned by the service until service_convert hands it on. */
struct service {
    struct conversion *conversion;
    const char *name; /* in the file */
    char object_name[NAME_BYTES_MAX];
    enum service_kind kind;
    bool is_built;    /* the project has its Dockerfile */
    bool writes_data; /* to something that outlives its pod */
    bool undoes;      /* an update that fails */
    int64_t replicas;
    json_t *workload;     /* the spec of the Deployment, DaemonSet or Job */
    json_t *annotations;  /* of the pods */
    json_t *pod;          /* its spec */
    json_t *container;    /* its only one */
    json_t *names;        /* by which others reach it, besides its own */
    json_t *inside_ports; /* Service ports for the other pods */
    json_t *public_ports; /* Service ports of all machines */
};

/* A field of the file. Neither `read` nor `note`: it has no meaning in a cluster, and nobody misses
 * it. */
struct convert_field {
    const char *name;
    void (*read)(struct service *service, json_t *value, const struct spec_path *path);
    const char *note; /* says why it is left out, and what there is instead */
    bool is_list;     /* anything else is refused */
};

/* --- scalars.c --- */

/* The file is wrong: there will be no result. */
void convert_refuse(struct conversion *conversion, const struct spec_path *path, const char *format,
                    ...) __attribute__((format(printf, 3, 4)));
void convert_note(struct conversion *conversion, const struct spec_path *path, const char *format,
                  ...) __attribute__((format(printf, 3, 4)));
/* Reads the fields of a map; unknown ones are refused, but for "x-...". */
void convert_fields(struct service *service, json_t *object, const struct spec_path *path,
                    const struct convert_field *fields);
/* Text, or a number or truth value as the file has it; NULL after convert_refuse. */
const char *convert_text(struct conversion *conversion, json_t *value,
                         const struct spec_path *path);
/* `otherwise` after convert_refuse, and when there is no value. */
int64_t convert_number(struct conversion *conversion, json_t *value, const struct spec_path *path,
                       int64_t otherwise);
bool convert_truth(struct conversion *conversion, json_t *value, const struct spec_path *path);
/* "1m30s", "500ms": seconds, rounded up; 0 after convert_refuse. */
int64_t convert_seconds(struct conversion *conversion, json_t *value, const struct spec_path *path);
/* "512m", "1gb", 1024: a quantity of Kubernetes (new reference); NULL after convert_refuse. */
json_t *convert_size(struct conversion *conversion, json_t *value, const struct spec_path *path);
/* A text or a list of texts as a list (new reference). */
json_t *convert_list(struct conversion *conversion, json_t *value, const struct spec_path *path);
/* A command: a list as it is, a text by the rules of a shell's quotes (new reference). */
json_t *convert_words(struct conversion *conversion, json_t *value, const struct spec_path *path);
/* A map, or a list of "NAME=VALUE", as a map of texts; null where there is no value (new
 * reference). */
json_t *convert_map(struct conversion *conversion, json_t *value, const struct spec_path *path,
                    char separator);
/* What is between the text's beginning and the separator, as an owned copy; NULL: there is no
 * separator. `ret_rest` is what follows it. */
char *convert_cut(const char *text, char separator, const char **ret_rest);
/* A name that Kubernetes takes: lower case, "-" for "_" and ".". */
void convert_name(const char *name, char ret_name[static NAME_BYTES_MAX]);
/* Appends to the list `key` of the object, and makes it if there is none. Takes `value`. */
void convert_push(json_t *object, const char *key, json_t *value);

/* --- variables.c --- */

/* The same tree with ${VARIABLE} replaced in all texts (new reference). */
json_t *variables_expand(struct conversion *conversion, json_t *value,
                         const struct spec_path *path);

/* --- convert.c --- */

/* A manifest with its labels (new reference). Takes `body`: the fields besides metadata. */
json_t *convert_object(const struct conversion *conversion, const char *api_version,
                       const char *kind, const char *name, const char *app, json_t *body);
/* Of a top-level section, such as volumes.data; NULL: there is none. */
json_t *convert_section(const struct conversion *conversion, const char *section, const char *name);

/* --- service.c --- */

void service_convert(struct conversion *conversion, const char *name, json_t *source,
                     const struct spec_path *path);

/* --- container.c, deploy.c, mounts.c, ports.c, volumes.c: the readers of fields --- */

typedef void service_reader(struct service *service, json_t *value, const struct spec_path *path);

service_reader container_command, container_entrypoint, container_environment, container_env_file,
    container_user, container_working_directory, container_terminal, container_standard_input,
    container_read_only, container_privileged, container_capabilities_add,
    container_capabilities_drop, container_security_options, container_health,
    container_pull_policy, container_image, container_stop_signal;
service_reader deploy_read, deploy_replicas, deploy_processors, deploy_memory,
    deploy_memory_requested, deploy_gpus;
/* What deploy.mode makes of the service. */
enum service_kind deploy_kind(struct conversion *conversion, json_t *mode,
                              const struct spec_path *path, enum service_kind otherwise);
service_reader volumes_read, volumes_inherit, volumes_check_extends;
service_reader mounts_tmpfs, mounts_configs, mounts_secrets, mounts_shared_memory;
service_reader ports_published, ports_exposed, ports_links, ports_networks;

/* Mounts a volume, and adds it to the pod unless it is there. Takes `source`, which is the value of
 * the volume's `field`. The volume is named after `volume`. */
void mounts_add(struct service *service, const char *volume, const char *field, json_t *source,
                const char *target, const char *subpath, bool read_only);
/* Takes `size`, which may be NULL. */
void mounts_memory(struct service *service, const char *target, json_t *size);
/* Mounts files of the project, such as ./nginx.conf, from a ConfigMap. */
void mounts_files(struct service *service, const char *target, bool folder, json_t *files);
/* Whether somebody else creates it. Older files say {external: {name: ...}}. */
bool convert_is_external(json_t *declared);

/* Adds the Services of the service to the workloads. */
void ports_finish(struct service *service);

#endif
