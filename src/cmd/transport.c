/* Selects the transport to the cluster from `--server`. */
#include <string.h>

#include "base/text.h"
#include "src/cmd/cmd_internal.h"

int transport_create(uv_loop_t *loop, const struct cli_server *server,
                     struct cli_transport *ret_transport, struct error *error)
{
    if (server->urls_count > 0)
        return transport_https_create(loop, server, ret_transport, error);
    if (string_has_prefix(server->address, "unix:"))
        return transport_unix_create(loop, server, ret_transport, error);
    return error_set(error, ERROR_INVALID,
                     "--server must be unix:PATH, not '%.200s'; to reach another node, use "
                     "--kubeconfig with the file that `shoal kubeconfig` prints",
                     server->address);
}
