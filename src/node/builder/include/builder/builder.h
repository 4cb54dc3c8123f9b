/* The builder: the process in which one build runs (docs/adr/0094). The agent starts it as
 * `<argv0> builder`. Its stdin and stdout carry the client's request and the progress
 * (model/pod/build_pod.h). SIGTERM cancels the build.
 *
 * On BUILDER_FD_CONTROL, a SOCK_SEQPACKET socket, each message is a JSON object. The agent first
 * sends the setup:
 *
 *   "namespace"                     the owner of the images; absent for the whole cluster
 *   "images", "scratch", "etc"      the image store and the directories of runtime/join.h
 *   "cgroup", "unified", "v1"       the container's cgroup, as in runtime/join.h
 *   "nonRoot", "noNewPrivileges", "dropCapabilities"    the container's securityContext
 *   "needsUserNamespace"            true if the builder must fail rather than run as root
 *   "proxies"                       default values for the proxy variables
 *   "noCache"                       true if the build must not use cached layers
 *   "clusterCache"                  true if it may also use those of the cluster's images
 *
 * The builder then sends:
 *
 *   {"whyRoot": REASON}  First, with "" in a user namespace. The agent replies with {}.
 *   {"resolve": IMAGE}   The agent replies with {"digest"}, after {"pulling": true} if it pulls.
 *                        With "pull": true, it pulls a tag even if the node has it.
 *   {"sources": TEXT}    The agent sends TEXT to the client's stdout, and replies with {}.
 *   {"layer": DIGEST}    The agent calls image_store_mark_for_users() and replies with {}.
 *   {"load": true}       The agent loads BUILDER_ARCHIVE and replies with {}.
 *   {"error", "code"}    The build has failed. A reply can have this form too.
 *
 * If the setup has "source", the attributes of a source volume, and optionally "secret", the
 * builder downloads that source instead (docs/adr/0201). It needs no "images", serves the
 * client on stdin (source/download.h), and sends only an error that prevents this. */
#ifndef SHOAL_BUILDER_BUILDER_H
#define SHOAL_BUILDER_BUILDER_H

#include <jansson.h>
#include <sys/types.h>

#include "base/error.h"

#define BUILDER_ROLE "builder"
enum { BUILDER_FD_CONTROL = 3, BUILDER_FD_NETNS, BUILDER_FD_END };

/* Paths in the scratch directory. The agent creates BUILDER_WORK, and may put the cache mounts of
 * earlier builds in it. */
#define BUILDER_WORK    "build"
#define BUILDER_CACHE   BUILDER_WORK "/cache"
#define BUILDER_ARCHIVE ".archive.tar" /* In BUILDER_WORK. */

/* Returns true if this process was started as a builder. Call it before starting any thread. */
bool builder_wanted(int argc, char **argv);
/* Runs the build and returns the exit code. */
/* What the confined process runs, unless `setup` names a source to download. `why_root` says why it
 * has no user namespace, if so. */
typedef int builder_task(const json_t *setup, const struct error *why_root, struct error *error);
int builder_main(builder_task *build);

struct runtime_join;
struct builder {
    pid_t pid;
    int pidfd, control_fd; /* The caller closes them. */
};
/* Starts a builder, which waits for its setup. It dies with the calling thread. The scratch
 * directory of `join` must exist by then. `stream_fd` becomes its stdin and stdout. */
int builder_start(const struct runtime_join *join, int stream_fd, struct builder *ret_builder,
                  struct error *error);
/* Returns the part of the setup that describes the pod. `namespace_name` may be NULL. */
json_t *builder_setup(const struct runtime_join *join, const char *namespace_name);

/* Where the scratch directory appears in the sandbox. The image store is in its "images". */
#define SANDBOX_DATA_DIR "/data"

#define BUILDER_MESSAGE_BYTES_MAX ((size_t)64 << 10)
/* Sends a message and takes ownership of it. A lost peer shows in the next builder_receive(). */
void builder_send(int fd, json_t *message);
void builder_send_error(int fd, const struct error *error);
/* Waits for a message, which the caller owns. Returns NULL if it reports an error, or with
 * ERROR_UNAVAILABLE and `errnum` EPIPE if the peer has closed the socket. */
json_t *builder_receive(int fd, struct error *error);

#endif
