/* An image in the store: its parsed configuration and the directories to mount. See store.h. */
#ifndef SHOAL_IMAGE_H
#define SHOAL_IMAGE_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

/* An ordered list of strings. Owns both the array and the strings. */
struct image_strings {
    char **items; /* NULL if empty; otherwise NULL-terminated like argv. */
    size_t count;
};

void image_strings_add(struct image_strings *strings, const char *text);
void image_strings_fini(struct image_strings *strings); /* Leaves an empty list. */
bool image_strings_contain(const struct image_strings *strings, const char *text);
void image_strings_sort(struct image_strings *strings);

/* A HEALTHCHECK instruction (Docker's image specification). A number is 0 if it is not set. */
struct image_health_check {
    struct image_strings command; /* Includes the shell, if any. Empty if there is no check. */
    uint64_t interval_ms, timeout_ms, start_period_ms, retries;
};

/* The parts of an image configuration (OCI image-spec 1.1, config.md) that Shoal uses. Absent
 * strings are "", never NULL. */
struct image_config {
    struct image_strings entrypoint;
    struct image_strings command; /* `Cmd` */
    struct image_strings env;     /* "KEY=value" */
    struct image_strings volumes; /* The paths of VOLUME instructions. */
    struct image_health_check health_check;
    char *working_dir;  /* "" means "/" */
    char *user;         /* "user[:group]", as names or numbers */
    char *stop_signal;  /* "SIGTERM", "15" or "" */
    char *architecture; /* "amd64" */
    char *os;           /* "linux" */
};

struct image {
    char *id;                        /* Digest of the configuration ("sha256:..."). */
    char *manifest_digest;           /* The digest by which registries identify the image. */
    struct image_strings references; /* Normalized; empty for an untagged image. */
    struct image_config config;
    size_t config_bytes; /* Size of the configuration document. */
    /* Absolute, distinct, read-only directories, topmost first as overlayfs's `lowerdir=` expects.
     * An image without layers has one empty directory. */
    struct image_strings lowerdirs;
    /* Directory that holds the layers: every lowerdir is "<layers_dir>/<name>/fs". Mount options
     * use paths relative to it, so that 60 layers fit in the 4,096-byte limit of mount(2). */
    char *layers_dir;
    uint64_t size_bytes; /* Unpacked size. */
    bool is_pulled;      /* Pulled from a registry or peer, not loaded manually. */
};

void image_free(struct image *image); /* Accepts NULL. */

/* Returns the signal number for "SIGTERM", "term", "SIGRTMIN+3" or "15", or 0 if `text` is empty or
 * unknown. */
int image_stop_signal(const char *text);

struct image_user {
    uint32_t uid;
    uint32_t gid;
};

/* Resolves "", "name", "uid", "name:group" or "uid:gid", as in `COPY --chown`, against /etc/passwd
 * and /etc/group of the merged layers. Follows Docker's rules: "" is UID 0, a name must exist, and
 * an unknown number gets group 0.
 *
 * The files are resolved inside the image as overlayfs would, and must be regular files of at most
 * 1 MiB. Fails with ERROR_NOT_FOUND for an unknown user or group, ERROR_INVALID for bad syntax, and
 * ERROR_LIMIT for an oversized file. Blocks on file I/O for about 50 us. */
int image_resolve_user(const struct image *image, const char *text, struct image_user *ret_user,
                       struct error *error);

#endif
