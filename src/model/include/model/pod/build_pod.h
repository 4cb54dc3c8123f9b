/* A build runs in a Pod that the client creates, through its subresource "build" (docs/adr/0094).
 * The subresource is a WebSocket like "exec":
 *
 * - stdin: the size of the request as MODEL_BUILD_SIZE_CHARS hex digits, the request, and the build
 *   context as a tar stream. The request is a JSON object with "dockerfile" and "ignore" (the
 *   contents of those files), "file" and "directory" (their names, for messages), "tags", "target",
 *   "arguments", "labels", "secrets", "noCache", "pull", "quiet" and "selects".
 * - stderr: the progress.
 * - stdout: with "selects", the sources. Then the manifest digest of the image, if it has a tag.
 *
 * The sources are a JSON array on one line, which the client awaits before it sends the context.
 * Each has a "path" with wildcards. Below its matches, the builder needs the files that match the
 * optional pattern "include", and none of the patterns in the array "exclude".
 *
 * The parameter "clusterWide" builds for the whole cluster, and "clusterCache" lets the build of a
 * namespace reuse the layers of the cluster's images. Both are for cluster administrators. */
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
#define MODEL_BUILD_SOURCES_BYTES_MAX (1u << 20)           /* With the newline. */
/* The sources that select the whole context. They also replace a list that is too long. */
#define MODEL_BUILD_ALL_SOURCES "[{\"path\":\".\"}]"

/* The builder of an older node ignores "selects", so each side would wait for the other. The list
 * of a namespace's images has "buildersAsk": true once all nodes have this schema. */
#define MODEL_BUILD_ASKS_SCHEMA 14

#endif
