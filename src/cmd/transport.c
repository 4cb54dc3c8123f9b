#include <string.h>

#include "cmd_internal.h"

int transport_create(uv_loop_t *loop, const struct cli_server *server,
                     struct cli_transport *ret_transport, struct error *error)
{
    if (server->urls_count > 0)
        return transport_https_create(loop, server, ret_transport, error);
    if (strncmp(server->address, "unix:", 5) == 0)
        return transport_unix_create(loop, server, ret_transport, error);
    if (strchr(server->address, '/') != NULL)
        return error_set(error, ERROR_INVALID,
                         "--server must be unix:PATH or HOST[:PORT], not '%.200s'; for the HTTPS "
                         "API, use --kubeconfig",
                         server->address);
    return transport_tunnel_create(loop, server, ret_transport, error);
}
