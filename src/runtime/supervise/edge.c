/* Configures the ingress proxy through the shim, and connects the agent to it. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "../common/ip.h"
#include "../common/unix_socket.h"
#include "../keeper/proto.h"
#include "../launch/launch.h"
#include "runtime_internal.h"

/* Retry interval, for example when another program is using the port. */
#define RETRY_MS 30000

static void on_reply(void *user, const struct decoded *reply, const struct error *error)
{
    struct runtime *runtime = user;
    const char *trouble = reply != NULL ? decode_text(reply, KEEPER_TEXT) : error->message;
    if (trouble != NULL)
        deadline_set(&runtime->deadlines, &runtime->edge_retry, RETRY_MS);
    if (runtime->callbacks.on_edge != NULL)
        runtime->callbacks.on_edge(runtime->callbacks.user, trouble);
}

void edge_tell(void *user)
{
    struct runtime *runtime = user;
    struct keeper_call call;
    char exe[64];
    char dir[RUNTIME_PATH_BYTES_MAX + 16];
    if (runtime->client == NULL || !runtime->edge_wanted || runtime->quitting)
        return;
    (void)snprintf(exe, sizeof(exe), "/proc/%d/exe", (int)getpid());
    (void)snprintf(dir, sizeof(dir), "%s/keeper", runtime->run_dir);
    const struct launch_edge launch = {
        .exe = runtime->keeper_exe != NULL ? runtime->keeper_exe : exe,
        .build = runtime->build,
        .dir = dir,
        .dns_ip = runtime->edge.dns_ip,
        .http_port = runtime->edge.http_port,
        .https_port = runtime->edge.https_port,
    };
    keeper_call_begin(runtime->client, &call, KEEPER_EDGE);
    encode_map_key_begin(&call.encoder, KEEPER_BODY);
    launch_edge_encode(&launch, &call.encoder);
    encode_end(&call.encoder);
    keeper_call_send(runtime->client, &call, on_reply, runtime);
}

void runtime_start_edge(struct runtime *runtime)
{
    if (!runtime->warm && !runtime->closing)
        deadline_set(&runtime->deadlines, &runtime->warm_turn, 0);
}

void runtime_serve_edge(struct runtime *runtime, const struct runtime_edge *edge)
{
    runtime->edge = *edge;
    runtime->edge_wanted = true;
    deadline_cancel(&runtime->deadlines, &runtime->edge_retry);
    edge_tell(runtime); /* Repeated when a shim connects. */
}

int runtime_connect_edge(const struct runtime *runtime, struct error *error)
{
    char dir[RUNTIME_PATH_BYTES_MAX + 16];
    (void)snprintf(dir, sizeof(dir), "%s/keeper", runtime->run_dir);
    int dir_fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int fd = dir_fd >= 0 ? unix_socket_connect(dir_fd, "edge") : -1;
    int errnum = errno;
    if (dir_fd >= 0)
        close(dir_fd);
    return fd >= 0 ? fd : error_set_errno(error, errnum, "%s/edge", dir);
}
