/* Sends a request to a webhook or an extension API server, and collects its response. A call waits
 * until the limits admit it, runs on a link, and is then reported as `struct work`. A link is a
 * connection. It belongs to one call, or is idle. */
#include "src/api/calls/call.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/share.h"
#include "base/text.h"
#include "base/tree.h"
#include "http1/request.h"
#include "http1/response.h"
#include "seal/digest.h"
#include "src/api/calls/destination.h"
#include "src/api/request/request.h"

/* Idle links are closed before most servers would close them. Each holds about 50 kB. */
#define IDLE_MS        30000
#define IDLE_LINKS_MAX 32

struct load {
    size_t count, active_count, size_bytes;
};

/* Exists while the tenant has calls. */
struct tenant {
    LIST_ENTRY(tenant) entry;
    uint64_t id;
    struct load load;
};

/* Exists while there are calls to the server. */
struct server {
    RB_ENTRY(server) by_authority;
    char *authority;
    size_t calls_count, active_count;
};

struct link {
    TAILQ_ENTRY(link) entry; /* While idle. */
    struct api *api;
    void *stream;                   /* NULL once it has ended. */
    uint8_t key[SEAL_DIGEST_BYTES]; /* See link_key(). */
    struct call *call;              /* NULL while idle. */
    boot_ms_t idle_until_boot_ms;   /* 0 until the link has been idle. */
};

struct call {
    TAILQ_ENTRY(call) entry;
    struct api *api;
    struct tenant *tenant; /* May be NULL. */
    struct server *server;
    struct call_destination destination;
    struct buf label; /* For errors: `Post "URL"`. */
    struct buf request;
    boot_ms_t due_boot_ms;
    struct link *link;  /* NULL unless the call is active. */
    struct work report; /* Waits once the call has finished. */
    call_done done;
    void *user;

    struct http1_response response;
    bool is_throttled;
    struct error error;
};

struct calls {
    TAILQ_HEAD(, call) all;  /* Oldest first. */
    TAILQ_HEAD(, link) idle; /* Oldest first. */
    LIST_HEAD(, tenant) tenants;
    RB_HEAD(servers, server) servers;
    struct load load, tenants_load;
    size_t idle_count;
    bool may_admit; /* A call has ended since the waiting calls were last examined. */
};

TREE_GENERATE_BY_STRING(servers, server, by_authority, authority)

/* ---- Budgets */

static void server_free(struct server *server)
{
    mem_free(server->authority);
    mem_free(server);
}

static struct server *server_hold(struct calls *calls, const char *authority)
{
    struct server *server = MEM_NEW(struct server);
    server->authority = mem_strdup(authority);
    struct server *known = RB_INSERT(servers, &calls->servers, server);
    if (known != NULL) {
        server_free(server);
        server = known;
    }
    server->calls_count++;
    return server;
}

static void server_release(struct calls *calls, struct server *server)
{
    if (--server->calls_count == 0)
        server_free(RB_REMOVE(servers, &calls->servers, server));
}

static struct tenant *tenant_of(struct calls *calls, uint64_t id)
{
    struct tenant *tenant = NULL;
    LIST_FOREACH (tenant, &calls->tenants, entry)
        if (tenant->id == id)
            return tenant;
    tenant = MEM_NEW(struct tenant);
    tenant->id = id;
    LIST_INSERT_HEAD(&calls->tenants, tenant, entry);
    return tenant;
}

/* Adds `change` to the loads that include the call, or subtracts it. */
static void count_load(const struct call *call, struct load change, bool adds)
{
    struct calls *calls = call->api->calls;
    struct load *loads[] = {&calls->load, &calls->tenants_load,
                            call->tenant != NULL ? &call->tenant->load : NULL};
    for (size_t i = 0; i < (call->tenant != NULL ? 3 : 1); i++) {
        loads[i]->count += adds ? change.count : -change.count;
        loads[i]->active_count += adds ? change.active_count : -change.active_count;
        loads[i]->size_bytes += adds ? change.size_bytes : -change.size_bytes;
    }
}

/* Returns why the call, which has not been counted yet, must not be made, or NULL. */
static const char *why_throttle(const struct call *call)
{
    const struct calls *calls = call->api->calls;
    const struct load *all = &calls->tenants_load;
    const struct load *own = call->tenant != NULL ? &call->tenant->load : NULL;
    const size_t size_bytes = call->request.size_bytes;
    if (own != NULL &&
        (!share_allows(SHARED_CALLS, (struct share_usage){own->count, all->count}, 1) ||
         !share_allows(SHARED_CALL_BYTES, (struct share_usage){own->size_bytes, all->size_bytes},
                       size_bytes)))
        return "too many calls are in progress for this user or namespace";
    if (calls->load.count >= CALLS_MAX || calls->load.size_bytes + size_bytes > CALLS_BYTES_MAX)
        return "too many calls are in progress on this node";
    return NULL;
}

/* A tenant's calls to other servers also count toward its share of this server's connections. */
static bool may_send(const struct call *call)
{
    const size_t all_count = call->api->calls->load.active_count;
    const size_t server_count = call->server->active_count;
    if (call->tenant == NULL)
        return all_count < CALLS_ACTIVE_MAX && server_count < CALLS_ACTIVE_PER_SERVER_MAX;
    const size_t own_count = call->tenant->load.active_count;
    return share_allows(SHARED_ACTIVE_CALLS, (struct share_usage){own_count, all_count}, 1) &&
           share_fits(CALLS_ACTIVE_PER_SERVER_MAX, (struct share_usage){own_count, server_count},
                      1);
}

/* ---- Links */

/* Hashes everything that the handshake depends on. Calls with equal keys may share a link. */
static void link_key(const struct call_destination *destination,
                     uint8_t ret_key[static SEAL_DIGEST_BYTES])
{
    const struct api_https_target target = call_destination_target(destination);
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%d%d %s %s %s", target.skips_verification, target.as_front_proxy,
               target.authority, target.endpoint, target.ca_pem);
    seal_digest(bytes_of_buf(&text), ret_key);
}

static void link_free(struct link *link)
{
    const struct api_host *host = &link->api->host;
    if (link->stream != NULL)
        host->https->close(host->context, link->stream);
    mem_free(link);
}

static struct link *take_idle(struct link *link)
{
    TAILQ_REMOVE(&link->api->calls->idle, link, entry);
    link->api->calls->idle_count--;
    return link;
}

static void keep_idle(struct link *link)
{
    struct calls *calls = link->api->calls;
    if (calls->idle_count == IDLE_LINKS_MAX)
        link_free(take_idle(TAILQ_FIRST(&calls->idle)));
    link->idle_until_boot_ms = api_now(link->api).boot_ms + IDLE_MS;
    TAILQ_INSERT_TAIL(&calls->idle, link, entry);
    calls->idle_count++;
}

/* ---- The end of a call */

static void release_link(struct call *call, bool is_reusable)
{
    struct link *link = call->link;
    if (link == NULL)
        return;
    call->link = NULL;
    link->call = NULL;
    (is_reusable ? keep_idle : link_free)(link);
    call->server->active_count--;
    count_load(call, (struct load){.active_count = 1}, false);
    call->api->calls->may_admit = true;
}

static void finish(struct call *call, bool is_reusable)
{
    release_link(call, is_reusable);
    work_later(call->api, &call->report);
}

static void fail(struct call *call, enum error_code code, const char *message)
{
    error_set(&call->error, code, "%s", message);
    finish(call, false);
}

void call_cancel(struct call *call)
{
    if (call == NULL)
        return;
    struct api *api = call->api;
    bool was_active = call->link != NULL;
    release_link(call, false);
    work_cancel(api, &call->report);
    TAILQ_REMOVE(&api->calls->all, call, entry);
    count_load(call, (struct load){.count = 1, .size_bytes = call->request.size_bytes}, false);
    if (call->tenant != NULL && call->tenant->load.count == 0) {
        LIST_REMOVE(call->tenant, entry);
        mem_free(call->tenant);
    }
    server_release(api->calls, call->server);
    call_destination_fini(&call->destination);
    buf_fini(&call->label);
    buf_fini(&call->request);
    http1_response_fini(&call->response);
    mem_free(call);
    if (was_active)
        api->host.wake(api->host.context);
}

static void report(void *state)
{
    struct call *call = state;
    struct call_result result = {.status = (unsigned)call->response.status,
                                 .location = http1_response_header(&call->response, "location", 0),
                                 .body = bytes_of_buf(&call->response.body)};
    if (call->error.code != ERROR_NONE) {
        error_prefix(&call->error, "%s", buf_text(&call->label));
        result = (struct call_result){.error = &call->error, .is_throttled = call->is_throttled};
    }
    call->done(call->user, &result);
    call_cancel(call);
}

/* ---- The response */

static void read_response(struct call *call, struct bytes data)
{
    struct http1_response *response = &call->response;
    const bool is_valid = http1_response_feed(response, data, &ERROR_INIT) == 0;
    if (response->complete) /* Extra bytes only prevent the reuse of the link. */
        finish(call, is_valid && response->keep_alive);
    else if (response->body.overflowed)
        fail(call, ERROR_LIMIT, "the response is too large");
    else if (!is_valid)
        fail(call, ERROR_CORRUPT,
             response->head_complete ? "the response body is malformed"
                                     : "the response is not valid HTTP/1.1");
}

static void on_data(void *user, struct bytes data)
{
    struct link *link = user;
    if (link->call == NULL)
        link_free(take_idle(link));
    else
        read_response(link->call, data);
}

static void on_sent(void *user)
{
}

static void send_request(struct call *call, bool may_reuse);

static void on_ended(void *user, const struct error *error)
{
    struct link *link = user;
    struct call *call = link->call;
    link->stream = NULL;
    if (call == NULL) {
        link_free(take_idle(link));
    } else if (link->idle_until_boot_ms != 0 &&
               call->response.heads_bytes + call->response.head.size_bytes == 0) {
        /* The server closed the idle connection while the request was on its way. */
        release_link(call, false);
        send_request(call, false);
    } else if (error != NULL) {
        fail(call, error->code, error->message);
    } else if (http1_response_eof(&call->response, &ERROR_INIT) == 0) {
        finish(call, false);
    } else {
        fail(call, ERROR_UNAVAILABLE, "unexpected EOF");
    }
}

/* ---- The request */

/* Returns NULL with `call->error` on failure. */
static struct link *find_link(struct call *call, bool may_reuse)
{
    const struct api_host *host = &call->api->host;
    const struct api_https_target target = call_destination_target(&call->destination);
    struct link *link = NULL;
    uint8_t key[SEAL_DIGEST_BYTES];
    link_key(&call->destination, key);
    TAILQ_FOREACH (link, &call->api->calls->idle, entry)
        if (may_reuse && ARRAY_EQUAL(key, link->key))
            return take_idle(link);
    link = MEM_NEW(struct link);
    link->api = call->api;
    memcpy(link->key, key, sizeof(key));
    const struct api_dial_callbacks callbacks = {
        .user = link, .on_data = on_data, .on_sent = on_sent, .on_ended = on_ended};
    if (host->https->open(host->context, &target, &callbacks, &link->stream, &call->error) == 0)
        return link;
    link_free(link);
    return NULL;
}

static void send_request(struct call *call, bool may_reuse)
{
    const struct api_host *host = &call->api->host;
    call->link = find_link(call, may_reuse);
    if (call->link == NULL) {
        finish(call, false);
        return;
    }
    call->link->call = call;
    call->server->active_count++;
    count_load(call, (struct load){.active_count = 1}, true);
    host->https->write(host->context, call->link->stream, bytes_of_buf(&call->request));
}

static void admit(struct call *call)
{
    if (call->link == NULL && !call->report.waits && may_send(call))
        send_request(call, true);
}

static void format_request(struct call *call, const struct call_request *request)
{
    const char *authority = buf_text(&call->destination.authority);
    const char *path = buf_text(&call->destination.path);
    const char *suffix = string_or_empty(request->suffix);
    const char *headers = string_or_empty(request->headers);
    const char *slash = (path[0] != '\0' ? path : suffix)[0] == '/' ? "" : "/";
    bool posts = request->body.size_bytes > 0;
    buf_printf(&call->label, "%s \"https://%s%s%s%s\"", posts ? "Post" : "Get", authority, slash,
               path, suffix);
    http1_request_begin(&call->request, posts ? "POST" : "GET", authority, "%s%s%s", slash, path,
                        suffix);
    buf_printf(&call->request, "User-Agent: shoal\r\n%s", headers);
    if (strstr(headers, "Accept:") == NULL)
        buf_append_text(&call->request, "Accept: application/json, */*\r\n");
    (void)http1_request_field(&call->request, "Content-Type", posts ? "application/json" : NULL);
    http1_request_end_with(&call->request, request->body);
}

struct call *call_start(struct api *api, const struct call_request *request, call_done done,
                        void *user)
{
    struct call *call = MEM_NEW(struct call);
    call->api = api;
    call->due_boot_ms = api_now(api).boot_ms + request->timeout_ms;
    call->report = (struct work){.run = report, .state = call};
    call->done = done;
    call->user = user;
    buf_init(&call->response.body,
             request->response_bytes_max != 0 ? request->response_bytes_max : API_BODY_BYTES_MAX);
    TAILQ_INSERT_TAIL(&api->calls->all, call, entry);
    call->tenant = request->tenant != 0 ? tenant_of(api->calls, request->tenant) : NULL;
    int result = call_destination_init(&call->destination, api, &request->server, &call->error);
    call->server = server_hold(api->calls, buf_text(&call->destination.authority));
    format_request(call, request);
    const char *excess = result == 0 ? why_throttle(call) : NULL;
    count_load(call, (struct load){.count = 1, .size_bytes = call->request.size_bytes}, true);
    call->is_throttled = excess != NULL;
    if (result < 0)
        finish(call, false);
    else if (call->is_throttled)
        fail(call, ERROR_LIMIT, excess);
    else if (!api->calls->may_admit) /* Otherwise, older calls go first. */
        admit(call);
    api->host.wake(api->host.context);
    return call;
}

/* ---- All calls */

struct calls *calls_new(void)
{
    struct calls *calls = MEM_NEW(struct calls);
    TAILQ_INIT(&calls->all);
    TAILQ_INIT(&calls->idle);
    return calls;
}

void calls_free(struct api *api)
{
    while (!TAILQ_EMPTY(&api->calls->all))
        call_cancel(TAILQ_FIRST(&api->calls->all));
    while (!TAILQ_EMPTY(&api->calls->idle))
        link_free(take_idle(TAILQ_FIRST(&api->calls->idle)));
    mem_free(api->calls);
}

boot_ms_t calls_deadline(const struct api *api)
{
    const struct link *oldest = TAILQ_FIRST(&api->calls->idle);
    boot_ms_t deadline_boot_ms = oldest != NULL ? oldest->idle_until_boot_ms : BOOT_MS_NEVER;
    const struct call *call = NULL;
    TAILQ_FOREACH (call, &api->calls->all, entry)
        if (call->due_boot_ms < deadline_boot_ms)
            deadline_boot_ms = call->due_boot_ms;
    return api->calls->may_admit ? 0 : deadline_boot_ms;
}

void calls_tick(struct api *api)
{
    struct calls *calls = api->calls;
    boot_ms_t boot_ms = api_now(api).boot_ms;
    struct call *call = NULL;
    while (!TAILQ_EMPTY(&calls->idle) && TAILQ_FIRST(&calls->idle)->idle_until_boot_ms <= boot_ms)
        link_free(take_idle(TAILQ_FIRST(&calls->idle)));
    TAILQ_FOREACH (call, &calls->all, entry)
        if (call->due_boot_ms <= boot_ms && !call->report.waits)
            fail(call, ERROR_TIMEOUT, "context deadline exceeded");
    if (!calls->may_admit)
        return;
    calls->may_admit = false;
    TAILQ_FOREACH (call, &calls->all, entry)
        admit(call);
}
