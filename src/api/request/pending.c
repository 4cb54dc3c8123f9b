#include "src/api/request/pending.h"

#include "shoal/coordinator.h"

struct submission {
    void (*done)(struct api_request *request); /* If NULL, `response` is sent. */
    json_t *response;
};

static void on_reply(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct api_request *request = request_resume(user);
    if (request == NULL)
        return;
    const struct submission *submission = request->pending.state;
    if (code != ERROR_NONE)
        respond_error(request, code, message);
    else if (submission->done != NULL)
        submission->done(request);
    else
        respond_json(request, 200, json_incref(submission->response));
}

static void submission_fini(void *state)
{
    json_decref(((struct submission *)state)->response);
}

static void submit(struct api_request *request, const struct core_request *core_request,
                   struct submission initial)
{
    const struct api_host *host = &request->api->host;
    struct submission *submission =
        request_suspend(request, sizeof(*submission), (struct pending){.release = submission_fini});
    *submission = initial;
    host->submit(host->context, core_request, on_reply, request_await(request, true));
}

void pending_submit(struct api_request *request, const struct core_request *core_request,
                    void (*done)(struct api_request *request))
{
    submit(request, core_request, (struct submission){.done = done});
}

void pending_submit_json(struct api_request *request, const struct core_request *core_request,
                         json_t *response)
{
    submit(request, core_request, (struct submission){.response = response});
}

static void on_fetched(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct api_request *request = request_resume(user);
    if (request != NULL && code == ERROR_LIMIT) {
        respond_header(request, "Retry-After", "1");
        respond_error(request, ERROR_UNAVAILABLE, message);
    } else if (request != NULL) {
        request_restart(request); /* After another failure, this node's copy has to do. */
    }
}

static void fetch_and_restart(struct api_request *request, const struct model_key *key,
                              enum core_commit commit)
{
    const struct api_host *host = &request->api->host;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const struct core_request core_request = {
        .verb = CORE_FETCH, .key = model_key_format(key, text), .commit = commit};
    host->submit(host->context, &core_request, on_fetched, request_await(request, true));
}

void pending_fetch_key(struct api_request *request, const struct model_key *key)
{
    fetch_and_restart(request, key, CORE_COMMIT_LOCAL);
}

/* Returns false if the request has already fetched the object, or if there is no node to query. */
static bool fetch_once(struct api_request *request, const struct resource_path *path,
                       enum core_commit commit)
{
    struct model_key key;
    if (request->fetched || !path->kind->writable || path->kind->unreplicated ||
        !core_has_coordinators(request->api->host.core) ||
        !model_key_of(&key, path->kind, path->kind->namespaced ? path->namespace_name : "",
                      path->name))
        return false;
    request->fetched = true;
    fetch_and_restart(request, &key, commit);
    return true;
}

void pending_fetch_missing(struct api_request *request, const struct resource_path *path)
{
    if (!fetch_once(request, path, CORE_COMMIT_LOCAL))
        respond_not_found(request, path->kind, path->name);
}

bool pending_fetch_workload(struct api_request *request, const struct resource_path *path)
{
    return path->name != NULL && path->kind->pod_keys != NULL && !path->kind->standalone &&
           fetch_once(request, path, CORE_COMMIT_PREFER_COORDINATED);
}

void pending_ignore_reply(void *user, enum error_code code, const char *message,
                          struct bytes object)
{
}
