#include "pending.h"

#include "base/memory.h"
#include "shoal/coordinator.h"

struct submission {
    struct api_connection *connection;               /* NULL if the client has disconnected. */
    void (*done)(struct api_connection *connection); /* If NULL, `response` is sent. */
    json_t *response;
};

static void clear_slot(void *slot)
{
    *(struct api_connection **)slot = NULL;
}

void pending_wait(struct api_connection *connection, struct api_connection **slot, bool times_out)
{
    *slot = connection;
    connection->pending =
        (struct pending){.state = slot, .cancel = clear_slot, .times_out = times_out};
}

static void on_reply(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct submission *submission = user;
    struct api_connection *connection = submission->connection;
    (void)object;
    if (connection != NULL) {
        connection->pending = (struct pending){.state = NULL};
        if (code != ERROR_NONE)
            respond_error(connection, code, message);
        else if (submission->done != NULL)
            submission->done(connection);
        else
            respond_json(connection, 200, json_incref(submission->response));
    }
    json_decref(submission->response);
    mem_free(submission);
}

static void submit(struct api_connection *connection, const struct core_request *request,
                   struct submission initial)
{
    struct submission *submission = MEM_NEW(struct submission);
    *submission = initial;
    pending_wait(connection, &submission->connection, true);
    connection->api->host.submit(connection->api->host.context, request, on_reply, submission);
}

void pending_submit(struct api_connection *connection, const struct core_request *request,
                    void (*done)(struct api_connection *connection))
{
    submit(connection, request, (struct submission){.done = done});
}

void pending_submit_json(struct api_connection *connection, const struct core_request *request,
                         json_t *response)
{
    submit(connection, request, (struct submission){.response = response});
}

void pending_restart(struct api_connection *connection)
{
    connection->pending = (struct pending){.state = NULL};
    connection->request.attempt = (struct attempt){.is_admitted = false};
    buf_clear(&connection->warnings);
    limits_route(connection);
}

static void on_fetched(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct submission *submission = user;
    struct api_connection *connection = submission->connection;
    (void)code, (void)message, (void)object; /* After a failure, this node's copy has to do. */
    mem_free(submission);
    if (connection != NULL)
        pending_restart(connection);
}

void pending_fetch_key(struct api_connection *connection, const struct model_key *key)
{
    const struct api_host *host = &connection->api->host;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const struct core_request request = {.verb = CORE_FETCH, .key = model_key_format(key, text)};
    struct submission *submission = MEM_NEW(struct submission);
    pending_wait(connection, &submission->connection, true);
    host->submit(host->context, &request, on_fetched, submission);
}

bool pending_fetch(struct api_connection *connection, const struct resource_path *path)
{
    const struct api_host *host = &connection->api->host;
    struct model_key key;
    if (connection->request.fetched || !path->kind->writable || path->kind->unreplicated ||
        !core_has_coordinators(host->core) ||
        !model_key_of(&key, path->kind, path->kind->namespaced ? path->namespace_name : "",
                      path->name))
        return false;
    connection->request.fetched = true;
    pending_fetch_key(connection, &key);
    return true;
}

void pending_fetch_missing(struct api_connection *connection, const struct resource_path *path)
{
    if (!pending_fetch(connection, path))
        respond_not_found(connection, path->kind, path->name);
}

void pending_ignore_reply(void *user, enum error_code code, const char *message,
                          struct bytes object)
{
    (void)user, (void)code, (void)message, (void)object;
}
