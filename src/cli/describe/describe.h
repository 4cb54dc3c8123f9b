/* Helpers for `describe`, which prints indented "Name: value" lines. Each kind has its own file. */
#ifndef SHOAL_CLI_DESCRIBE_H
#define SHOAL_CLI_DESCRIBE_H

#include <jansson.h>

#include "src/cli/client/client.h"
#include "src/cli/output/output.h"

struct describe {
    struct cli *cli;
    struct client *client;
    size_t depth; /* Indentation level. */
};

/* Prints "Name: text", unless `text` is empty. */
void describe_line(const struct describe *describe, const char *name, const char *text);
/* Like describe_line(), but shortens the image's digest. */
void describe_image(const struct describe *describe, const char *name, const char *image);
void describe_format(const struct describe *describe, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Prints "Name:" alone, to introduce indented lines. */
void describe_heading(const struct describe *describe, const char *name);
/* Prints one "key=value" per line, or "<none>". Skips keys that start with `without`, which may be
 * NULL. */
void describe_pairs(const struct describe *describe, const char *name, json_t *pairs,
                    const char *without);
/* Prints a line such as "Created: 2026-01-31T12:00:00Z (5m ago)". */
void describe_time(const struct describe *describe, const char *name, const char *time);
/* Prints the name, namespace, creation time, labels and annotations. */
void describe_metadata(const struct describe *describe, const json_t *object);
/* Prints the image, ports, command, resources, environment and mounts of a container spec. */
void describe_container(const struct describe *describe, const json_t *container);
/* Prints a table of pods, filtered by `node` and `owner_uid` unless they are NULL. */
int describe_pods(const struct describe *describe, const char *namespace_name, const char *node,
                  const char *owner_uid, struct error *error);

/* ---- Kinds */
int describe_pod(const struct describe *describe, const json_t *pod, struct error *error);
int describe_workload(const struct describe *describe, const json_t *workload, struct error *error);
int describe_node(const struct describe *describe, const json_t *node, struct error *error);
int describe_namespace(const struct describe *describe, const json_t *object, struct error *error);
int describe_ingress(const struct describe *describe, const json_t *object, struct error *error);
int describe_secret(const struct describe *describe, const json_t *object, struct error *error);
int describe_service(const struct describe *describe, const json_t *object, struct error *error);
/* Describes any kind: its metadata, then the remaining fields as YAML. */
int describe_plain(const struct describe *describe, const json_t *object, struct error *error);

#endif
