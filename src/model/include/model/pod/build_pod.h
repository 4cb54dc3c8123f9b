/* A build runs in a Pod that the client creates, through its subresource "build" (docs/adr/0094).
 * The subresource is a WebSocket like "exec":
 *
 * - stdin: the size of the request as MODEL_BUILD_SIZE_CHARS hex digits, the request, and the build
 *   context as a tar stream. The request is a JSON object with "dockerfile" and "ignore" (the
 *   contents of those files), "file" and "directory" (their names, for messages), "tags", "target",
 *   "arguments", "labels", "secrets", "noCache", "pull" and "quiet".
 * - stderr: the progress.
 * - stdout: the manifest digest of the image, if it has a tag. */
#ifndef SHOAL_MODEL_POD_BUILD_POD_H
#define SHOAL_MODEL_POD_BUILD_POD_H

#include <stdint.h>

/* The image of the pod's only container, which sleeps. Each node creates it when it is needed. */
#define MODEL_BUILD_IMAGE "builder.shoal.dev/pause:1"

/* Where the builds for the whole cluster run. Whoever can edit a namespace can redirect the traffic
 * of its pods, and so change an image that every namespace trusts. */
#define MODEL_BUILD_CLUSTER_NAMESPACE "kube-system"

/* The variables that a build gets without an ARG (Dockerfile reference, "Predefined ARGs"). */
#define MODEL_BUILD_PROXY_VARIABLES                                                                \
    "HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy", "FTP_PROXY", "ftp_proxy",            \
        "NO_PROXY", "no_proxy", "ALL_PROXY", "all_proxy"

#define MODEL_BUILD_SIZE_CHARS        8
#define MODEL_BUILD_REQUEST_BYTES_MAX (8u << 20)
#define MODEL_BUILD_INPUT_BYTES_MAX   ((uint64_t)16 << 30) /* All of stdin. */

#endif
