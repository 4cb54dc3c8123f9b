/* Resolves a pod's references to ConfigMaps and Secrets. The caller reads the referenced objects
 * and adds them with `model_config_put` to `configs`, a JSON object keyed by "configmaps/NAME" or
 * "secrets/NAME". Objects that do not exist are omitted. */
#ifndef SHOAL_MODEL_POD_CONFIG_REFS_H
#define SHOAL_MODEL_POD_CONFIG_REFS_H

#include <jansson.h>

#include "model/decode/pod.h"
#include "model/pod/downward_api.h"

/* Exists implicitly in every namespace. */
#define MODEL_CONFIG_ROOT_CA "configmaps/kube-root-ca.crt"

/* Returns a new JSON object that maps the name of each referenced object to null. */
json_t *model_config_names(const struct model_pod *pod);
/* Builds the store key of the ConfigMap or Secret `name` in the pod's namespace. Returns false if
 * `name` is not a stored object, such as a token. */
bool model_config_object(const struct model_pod *pod, const char *name, struct model_key *ret_key);

/* Adds a ConfigMap or an unsealed Secret to `configs`. */
void model_config_put(json_t *configs, const char *name, const json_t *object);

/* Records that the object exists but is unreadable. Pods that need it report `why`. */
void model_config_put_broken(json_t *configs, const char *name, const char *why);

/* The caller passes a service account token in `configs` as a synthetic object. The object is named
 * "tokens/SECONDS/AUDIENCE" and has one key. */
#define MODEL_CONFIG_TOKENS    "tokens/"
#define MODEL_CONFIG_TOKEN_KEY "token"
struct model_config_token {
    uint64_t ttl_s;
    const char *audience; /* Points into the object's name. "" means the API server. */
};
struct model_config_token model_config_token(const char *name);
/* Adds an object with a single key. */
void model_config_put_text(json_t *configs, const char *name, const char *key, const char *text);

/* Checks the pod's references. Fails with ERROR_NOT_FOUND for the first missing object or key that
 * is not optional, or with ERROR_INVALID for a value that cannot be an environment variable. */
int model_config_check(const struct model_pod *pod, const json_t *configs, struct error *error);

/* Like `model_config_check`, but for the files of one volume. */
int model_config_check_volume(const struct model_volume *volume, const json_t *configs,
                              struct error *error);

/* Looks up a key and returns false if it is missing. The value lives as long as `configs`. `binary`
 * also searches a ConfigMap's binaryData, which only files may use. */
bool model_config_key(const json_t *configs, const char *name, const char *key, bool binary,
                      struct bytes *ret_value);
/* Returns the keys and string values available to envFrom, or NULL. */
json_t *model_config_strings(const json_t *configs, const char *name);

/* Maximum total size of the files in one volume. A key that is mounted as several files counts each
 * time. */
#define MODEL_CONFIG_VOLUME_BYTES_MAX ((size_t)4 << 20)

struct model_file {
    const char *path; /* Relative, without "..". */
    uint32_t mode;    /* Before the pod's fsGroup is applied. */
    uint32_t user;    /* The owner's ID in the pod. */
    struct bytes data;
};

/* Calls `take` for each file of a MODEL_VOLUME_FILES volume. The file is valid only during the
 * call. `take` stops the iteration by returning -1 with an error. Fails with ERROR_LIMIT if the
 * total size is too large. */
int model_config_each_file(const struct model_volume *volume, const struct model_pod *pod,
                           const struct model_pod_facts *facts,
                           int (*take)(void *context, const struct model_file *file,
                                       struct error *error),
                           void *context, struct error *error);

#endif
