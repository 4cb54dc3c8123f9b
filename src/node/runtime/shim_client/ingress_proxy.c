/* Configures the ingress proxy through the shim, and connects the agent to it. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/text.h"
#include "os/file.h"
#include "runtime/runtime.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/common/unix_socket.h"
#include "src/node/runtime/runtime_internal.h"

/* Retry interval after the proxy fails to listen, for example because its port is in use. */
#define RETRY_MS 30000

static void on_reply(void *user, const struct shim_message *reply, const struct error *error)
{
    struct runtime *runtime = user;
    const char *problem = reply != NULL ? reply->failure.text : error->message;
    runtime->has_ingress_port_failed[0] = reply != NULL && reply->http_failed;
    runtime->has_ingress_port_failed[1] = reply != NULL && reply->https_failed;
    if (problem != NULL)
        deadline_set(&runtime->deadlines, &runtime->ingress_proxy_retry, RETRY_MS);
    if (runtime->callbacks.on_ingress_proxy != NULL)
        runtime->callbacks.on_ingress_proxy(runtime->callbacks.user, problem);
}

void ingress_proxy_send_config(void *user)
{
    struct runtime *runtime = user;
    buf_auto_t body = BUF_INIT;
    char exe[64];
    char dir[RUNTIME_PATH_BYTES_MAX + 16];
    if (runtime->client == NULL || !runtime->ingress_proxy_wanted || runtime->quitting)
        return;
    TEXT_FORMAT(exe, "/proc/%d/exe", (int)getpid());
    TEXT_FORMAT(dir, "%s/shim", runtime->run_dir);
    const struct launch_ingress_proxy launch = {
        .exe = runtime->shim_exe != NULL ? runtime->shim_exe : exe,
        .build = runtime->build,
        .dir = dir,
        .dns_ip = runtime->ingress_proxy.dns_ip,
        .dns_port = runtime->ingress_proxy.dns_port,
        .http_port = runtime->ingress_proxy.http_port,
        .https_port = runtime->ingress_proxy.https_port,
    };
    launch_ingress_proxy_encode(&launch, &body);
    const struct shim_message call = {.type = SHIM_INGRESS_PROXY,
                                      .body = {body.data, body.size_bytes}};
    shim_call(runtime->client, &call, on_reply, runtime);
}

void runtime_start_ingress_proxy(struct runtime *runtime)
{
    if (!runtime->warm && !runtime->closing)
        deadline_set(&runtime->deadlines, &runtime->warm_up_timer, 0);
}

void runtime_serve_ingress_proxy(struct runtime *runtime,
                                 const struct runtime_ingress_proxy *ingress_proxy)
{
    runtime->ingress_proxy = *ingress_proxy;
    runtime->ingress_proxy_wanted = true;
    deadline_cancel(&runtime->deadlines, &runtime->ingress_proxy_retry);
    ingress_proxy_send_config(runtime); /* The settings are sent again when a shim connects. */
}

bool runtime_has_ingress_port_failed(const struct runtime *runtime, size_t index)
{
    return runtime->has_ingress_port_failed[index];
}

int runtime_connect_ingress_proxy(const struct runtime *runtime, struct error *error)
{
    char dir[RUNTIME_PATH_BYTES_MAX + 16];
    TEXT_FORMAT(dir, "%s/shim", runtime->run_dir);
    fd_auto_t dir_fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int fd = dir_fd >= 0 ? unix_socket_connect(dir_fd, "edge") : -1;
    return fd >= 0 ? fd : error_set_errno(error, errno, "%s/edge", dir);
}
