/* Limits on pods, and the formats of strings that become names, paths and HTTP fields on a node.
 * Manifest validation and the runtime both use them, so every accepted pod can start. */
#ifndef SHOAL_BASE_POD_RULES_H
#define SHOAL_BASE_POD_RULES_H

#include <stddef.h>

/* Maximum containers, including init containers (proto/gossip.toml, containers). */
#define POD_CONTAINERS_MAX 32
/* Maximum volumes and mounts. Each mount holds a file descriptor while its container starts. */
#define POD_VOLUMES_MAX 512
#define POD_MOUNTS_MAX  512  /* Maximum mounts per container. */
#define POD_PORTS_MAX   1000 /* Maximum ports per container. */
#define POD_GROUPS_MAX  256  /* Supplementary groups. Three stack arrays have this size. */
#define POD_CAPS_MAX    64 /* Maximum entries in `capabilities.add`, and in `capabilities.drop`. */
#define POD_HEADERS_MAX 64 /* Maximum headers per HTTP probe. */
#define POD_GRPC_SERVICE_BYTES_MAX 1024 /* The service name in a gRPC probe. */
#define POD_SYSCTLS_MAX            16
/* Maximum image pull secrets. Their names must fit in one request between nodes. */
#define POD_PULL_SECRETS_MAX 16
/* The name of an AppArmor profile. The kernel reads at most a page from /proc/PID/attr/exec. */
#define POD_APP_ARMOR_BYTES_MAX 4000
/* Maximum environment variables per container, not counting those of the image. */
#define POD_ENV_MAX       10000
#define POD_ARGUMENTS_MAX 30000 /* Maximum entries in `command`, and in `args`. */
/* Maximum entries in an image's entrypoint, command or environment. */
#define POD_IMAGE_STRINGS_MAX 4096

/* Minimum memory limit. With less, a container is killed before its program runs. */
#define POD_MEMORY_BYTES_MIN ((size_t)256 << 10)

/* The execve(2) limit for one string (MAX_ARG_STRLEN, 32 pages), including the NUL and a variable's
 * name. */
#define POD_ARGUMENT_BYTES_MAX ((size_t)32 * 4096)
/* Maximum size of a container's arguments and environment, including one pointer per string. The
 * kernel allows 2 MiB (a quarter of the stack limit); half is reserved for the image's
 * variables. */
#define POD_PROCESS_BYTES_MAX ((size_t)1 << 20)
/* Maximum size of the arguments and environments of a whole pod, which its node stores in one
 * file. */
#define POD_PROCESSES_BYTES_MAX ((size_t)4 << 20)

/* Returns true for an RFC 1123 label: at most 63 lowercase letters, digits or interior '-'. Returns
 * false for NULL. */
bool podrules_is_label(const char *text);
/* Returns true for an absolute path without ".." that is within the kernel's length limits. */
bool podrules_is_path(const char *text);
/* Like `podrules_is_path`, but rejects "/" and anything in /proc, which must not be mounted over
 * (CVE-2023-27561). */
bool podrules_is_mount_path(const char *text);
/* Returns true for a valid HTTP header name (RFC 9110 5.1). */
bool podrules_is_header_name(const char *text);
/* Returns true if `text` has no control characters except tabs (RFC 9110 5.5). */
bool podrules_is_header_value(const char *text);
/* Returns true for origin-form (RFC 9112 3.2.1): a leading '/' and only visible ASCII. */
bool podrules_is_request_target(const char *text);

#endif
