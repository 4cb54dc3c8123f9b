/* /shoal/v1/leave: this node leaves the cluster, and its agent ends. */
#include <stdlib.h>

#include "api_internal.h"
#include "base/memory.h"

/* For its pods to start elsewhere: images may have to be pulled. */
#define MOVE_S_DEFAULT 120
#define MOVE_S_MAX     3600

struct leaving {
    struct api *api;
    struct api_connection *connection; /* NULL: the client is gone */
    uint32_t move_ms;
};

static void abandon(void *state)
{
    ((struct leaving *)state)->connection = NULL;
}

static void on_reply(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct leaving *leaving = user;
    const struct api_host *host = &leaving->api->host;
    (void)object;
    if (leaving->connection != NULL) {
        leaving->connection->ongoing = (struct ongoing){.state = NULL};
        if (code == ERROR_NONE)
            respond_json(leaving->connection, 200,
                         json_pack("{s:s, s:s}", "kind", "Left", "node", host->node_name));
        else
            respond_error(leaving->connection, code, message);
    }
    mem_free(leaving);
}

static void on_left(void *user, enum error_code code, const char *message, struct bytes object)
{
    const struct api_host *host = &((struct leaving *)user)->api->host;
    on_reply(user, code, message, object);
    if (code == ERROR_NONE)
        host->left(host->context);
    else
        host->stays(host->context);
}

static void on_last_request(void *user)
{
    struct leaving *leaving = user;
    const struct api_host *host = &leaving->api->host;
    const struct brain_request request = {.verb = BRAIN_LEAVE, .ack_timeout_ms = leaving->move_ms};
    host->submit(host->context, &request, on_left, leaving);
}

void leave_handle(struct api_connection *connection)
{
    struct api *api = connection->api;
    const char *text = request_query(&connection->request, "timeoutSeconds");
    long seconds = text != NULL ? strtol(text, NULL, 10) : MOVE_S_DEFAULT;
    if (seconds < 0 || seconds > MOVE_S_MAX) {
        respond_failure(connection, 400, "BadRequest", NULL, "timeoutSeconds must be 0 to %d",
                        MOVE_S_MAX);
        return;
    }
    struct leaving *leaving = MEM_NEW(struct leaving);
    *leaving =
        (struct leaving){.api = api, .connection = connection, .move_ms = (uint32_t)seconds * 1000};
    connection->ongoing = (struct ongoing){.state = leaving, .abandon = abandon};
    if (!api->host.await_last_requests(api->host.context, on_last_request, leaving))
        on_reply(leaving, ERROR_CONFLICT, "this node is leaving already", (struct bytes){0});
}
