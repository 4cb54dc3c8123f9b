/*
 * What a pod may ask for: how many of each thing, and the form of texts that become names, paths
 * and lines of HTTP on a node. The check of manifests (spec) and the runtime's own check both use
 * these, so that whatever is accepted also starts. Pure.
 */
#ifndef SHOAL_BASE_PODRULES_H
#define SHOAL_BASE_PODRULES_H

#include <stdbool.h>
#include <stddef.h>

/* Init containers included; what a claim can report about (proto/gossip.toml, containers). */
#define POD_CONTAINERS_MAX 32
/* Each mount holds a descriptor while its container starts. */
#define POD_VOLUMES_MAX            512
#define POD_MOUNTS_MAX             512  /* of a container */
#define POD_PORTS_MAX              1000 /* of a container */
#define POD_GROUPS_MAX             256  /* supplementary groups; in three arrays on the stack */
#define POD_CAPS_MAX               64   /* names to add, and names to drop */
#define POD_HEADERS_MAX            64   /* of one HTTP probe */
#define POD_GRPC_SERVICE_BYTES_MAX 1024 /* name of the service that a gRPC probe asks for */
#define POD_SYSCTLS_MAX            16   /* more than there are safe ones */
/* Secrets for registries. Their names travel in one request between members. */
#define POD_PULL_SECRETS_MAX 16
/* Of a container, in its manifest; those of the image come on top. */
#define POD_ENV_MAX       10000
#define POD_ARGUMENTS_MAX 30000 /* in command, and in args */
/* More than any image has. */
#define POD_IMAGE_WORDS_MAX 4096

/* A container with a smaller limit is killed before its program runs. */
#define POD_MEMORY_BYTES_MIN ((size_t)256 << 10)

/* What execve(2) takes: a text of 32 pages (MAX_ARG_STRLEN), its NUL and a variable's name
 * included. */
#define POD_ARGUMENT_BYTES_MAX ((size_t)32 * 4096)
/* Arguments and variables of one container together, with a pointer for each. The kernel takes a
 * quarter of the stack's limit (8 MiB): half of that is left to the image's own variables. */
#define POD_PROCESS_BYTES_MAX ((size_t)1 << 20)
/* The same for a whole pod, whose description is one file on its node. */
#define POD_PROCESSES_BYTES_MAX ((size_t)4 << 20)

/* RFC 1123 label: lower-case letters, digits and inner '-', at most 63. NULL is none. */
bool podrules_is_label(const char *text);
/* Absolute, no part is "..", and within the kernel's limits of a path and of its parts. */
bool podrules_is_path(const char *text);
/* The same below "/", and not in /proc, which nothing may cover (CVE-2023-27561). */
bool podrules_is_mount_path(const char *text);
/* RFC 9110 5.1, a token. */
bool podrules_is_header_name(const char *text);
/* RFC 9110 5.5: no control characters but tabs. */
bool podrules_is_header_value(const char *text);
/* RFC 9112 3.2.1, origin-form: begins with '/', visible ASCII only. */
bool podrules_is_request_target(const char *text);

#endif
