/*
 * What pods take from ConfigMaps and Secrets. The caller has read the objects that spec_pod names
 * and hands them in as one JSON object, "configmaps/NAME" or "secrets/NAME" -> what
 * spec_config_put made of it; one that there is not is missing. Pure.
 */
#ifndef SHOAL_SPEC_CONFIG_H
#define SHOAL_SPEC_CONFIG_H

#include <jansson.h>

#include "spec/pod.h"
#include "spec/value.h"

/* The names of all objects that the pod refers to: a new JSON object with null for each. */
json_t *spec_config_names(const struct spec_pod *pod);
/* Finds the key of the object that a name means, in the pod's namespace. Returns false if it means
 * none, as for a token. */
bool spec_config_object(const struct spec_pod *pod, const char *name, struct spec_key *ret_key);

/* Adds an object as its kind has it, a Secret opened, to what the others take. */
void spec_config_put(json_t *configs, const char *name, const json_t *object);

/* It is there, but nobody can read it: `why` is what pods that need it are told. */
void spec_config_put_broken(json_t *configs, const char *name, const char *why);

/* A token of the pod's service account is taken from an object, too, that the caller makes: its
 * name is "tokens/SECONDS/AUDIENCE", and it has one key. */
#define SPEC_CONFIG_TOKENS    "tokens/"
#define SPEC_CONFIG_TOKEN_KEY "token"
struct spec_config_token {
    uint64_t ttl_s;
    const char *audience; /* "": the API; points into the name */
};
struct spec_config_token spec_config_token(const char *name);
/* Adds an object with one text. */
void spec_config_put_text(json_t *configs, const char *name, const char *key, const char *text);

/* ERROR_NOT_FOUND names the first object, or key of one, that is missing and not optional;
 * ERROR_INVALID one that cannot be a variable. */
int spec_config_check(const struct spec_pod *pod, const json_t *configs, struct error *error);

/* The same for the files of one volume. */
int spec_config_check_volume(const struct spec_volume *volume, const json_t *configs,
                             struct error *error);

/* The value of a key, which lives as long as `configs`; false: there is none. `binary`: also those
 * of a ConfigMap's binaryData, which are for files only. */
bool spec_config_key(const json_t *configs, const char *name, const char *key, bool binary,
                     struct bytes *ret_value);
/* What envFrom offers: key -> text; NULL: nothing. */
json_t *spec_config_texts(const json_t *configs, const char *name);

/* Of all files of one volume: items may name one key many times. */
#define SPEC_CONFIG_VOLUME_BYTES_MAX ((size_t)4 << 20)

struct spec_file {
    const char *path; /* relative, without ".." */
    uint32_t mode;
    struct bytes data;
};

/* Hands out the files of a volume of the kind SPEC_VOLUME_FILES, each valid during the call
 * only. `take` returns -1 with the error to stop. ERROR_LIMIT: all together are too large. */
int spec_config_each_file(const struct spec_volume *volume, const struct spec_pod *pod,
                          const struct spec_pod_facts *facts,
                          int (*take)(void *context, const struct spec_file *file,
                                      struct error *error),
                          void *context, struct error *error);

#endif
