/* Sends the writes of users to a node's API, and requests to its core. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "model/load.h"
#include "tests/sim/src/workloads/http_client.h"

/* ---- Requests to the core */

void request_send(struct sim *sim, struct sim_node *node, struct core_request request)
{
    /* A reply within the step may free the caller's key. */
    char *key = request.key != NULL ? mem_strdup(request.key) : NULL;
    request.key = key;
    request.id = ++sim->requests;
    users_submitting(sim, node, &request);
    node_step(sim, node, &(struct event){.kind = EVENT_REQUEST, .request = request});
    users_submitted(sim, node, &request);
    mem_free(key);
}

void request_check_reply(struct sim *sim, const struct sim_node *node, uint64_t request)
{
    while (sim->replied_count <= sim->requests) {
        MEM_GROW(sim->replied, sim->replied_count, sim->replied_capacity);
        sim->replied[sim->replied_count++] = false;
    }
    if (request == 0 || request > sim->requests || sim->replied[request])
        sim_break(sim, "unexpected reply: m%u answers request %llu, which is not waiting",
                  node->index, (unsigned long long)request);
    else
        sim->replied[request] = true;
}

char *request_canonical(const char *manifest, size_t *ret_size_bytes)
{
    struct model_objects objects;
    struct model_issues issues;
    int result = model_load(manifest, strlen(manifest), NULL, NULL, &objects, &issues);
    ASSERT(result == 0 && objects.count == 1);
    char *canonical = mem_strndup(objects.items[0].canonical, objects.items[0].size_bytes);
    *ret_size_bytes = objects.items[0].size_bytes;
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    return canonical;
}

void request_to_core(struct sim *sim, struct sim_node *node, const struct user_write *write)
{
    struct core_request request = {
        .verb = write->verb, .key = write->key, .ack = write->ack, .foreground = write->foreground};
    char *canonical = write->manifest != NULL
                          ? request_canonical(write->manifest, &request.body.size_bytes)
                          : NULL;
    request.body.data = (const uint8_t *)canonical;
    request_send(sim, node, request);
    mem_free(canonical);
}

/* ---- Requests to the API */

struct sim_write {
    struct sim_http http; /* Must be first. */
    LIST_ENTRY(sim_write) link;
    uint32_t node;
    const char *method;
    struct buf target;
};

static void free_write(struct sim_write *write)
{
    LIST_REMOVE(write, link);
    sim_http_reset(&write->http);
    buf_fini(&write->target);
    mem_free(write);
}

/* Returns true if a valid write can get this status. 0 means that the connection was lost. */
static bool is_expected(int status)
{
    return status == 0 || status == 200 || status == 201 || status == 404 || status == 409 ||
           (status >= 502 && status <= 504);
}

static void on_response(struct sim_http *http)
{
    struct sim_write *write = (struct sim_write *)(void *)http;
    const char *message =
        http->response.status >= 400 ? strstr(buf_text(&http->response.body), "\"message\"") : NULL;
    sim_trace(http->sim, "m%u responds %d to %s %s %s", write->node, http->response.status,
              write->method, buf_text(&write->target), message != NULL ? message : "");
    http->sim->failed_writes_count += http->response.status / 100 != 2;
    if (!is_expected(http->response.status))
        sim_break(http->sim, "a valid write is rejected: %d to %s %s: %s", http->response.status,
                  write->method, buf_text(&write->target), message != NULL ? message : "");
    free_write(write);
}

static void format_target(const struct user_write *write, struct buf *target)
{
    static const char *const levels[] = {
        [CORE_ACK_LOCAL] = "local", [CORE_ACK_MAJORITY] = "majority", [CORE_ACK_ALL] = "all"};
    struct model_key key;
    ASSERT(model_key_parse(write->key, &key) && write->ack <= CORE_ACK_ALL);
    const struct model_kind_info *kind = model_kind_info(key.kind);
    buf_printf(target, "/%s/%s", kind->group[0] != '\0' ? "apis" : "api", kind->api_version);
    if (kind->namespaced)
        buf_printf(target, "/namespaces/%s", key.namespace_name);
    buf_printf(target, "/%s", kind->plural);
    if (write->verb != CORE_CREATE)
        buf_printf(target, "/%s", key.name);
    buf_printf(target, "%sack=%s%s", write->verb == CORE_APPLY ? SIM_APPLY_QUERY "&" : "?",
               levels[write->ack], write->foreground ? "&propagationPolicy=Foreground" : "");
}

void request_to_api(struct sim *sim, struct sim_node *node, const struct user_write *user_write)
{
    static const char *const methods[] = {
        [CORE_CREATE] = "POST", [CORE_APPLY] = "PATCH", [CORE_DELETE] = "DELETE"};
    if (sim->options.no_api) {
        request_to_core(sim, node, user_write);
        return;
    }
    ASSERT(user_write->verb <= CORE_DELETE && methods[user_write->verb] != NULL);
    struct sim_write *write = MEM_NEW(struct sim_write);
    *write = (struct sim_write){
        .http = {.on_done = on_response}, .node = node->index, .method = methods[user_write->verb]};
    format_target(user_write, &write->target);
    LIST_INSERT_HEAD(&sim->writes, write, link);
    sim_http_send(sim, &write->http, node,
                  &(struct sim_http_request){
                      .method = write->method,
                      .target = buf_text(&write->target),
                      .content_type = user_write->verb == CORE_APPLY ? SIM_APPLY : SIM_YAML,
                      .body = user_write->manifest});
}

void request_write(struct sim *sim, struct sim_node *node, enum core_verb verb, const char *key,
                   const char *manifest)
{
    request_to_api(sim, node, &(struct user_write){.verb = verb, .key = key, .manifest = manifest});
}

void request_delete(struct sim *sim, struct sim_node *node, const char *key)
{
    request_to_api(sim, node, &(struct user_write){.verb = CORE_DELETE, .key = key});
}

bool requests_await(struct sim *sim)
{
    const uint64_t give_up_ms = sim->now_ms + SIM_RESPONSE_MS_MAX;
    while (!LIST_EMPTY(&sim->writes) && sim_run_until(sim, sim->now_ms + 1))
        if (sim->now_ms > give_up_ms && !LIST_EMPTY(&sim->writes))
            sim_break(sim, "a write gets no response: %s at m%u",
                      buf_text(&LIST_FIRST(&sim->writes)->target), LIST_FIRST(&sim->writes)->node);
    return !sim->result->broken;
}

void requests_free(struct sim *sim)
{
    while (!LIST_EMPTY(&sim->writes))
        free_write(LIST_FIRST(&sim->writes));
    mem_free(sim->replied);
}

void request_cordon(struct sim *sim, struct sim_node *node, bool cordoned)
{
    struct buf encoded = BUF_INIT;
    struct core_member self;
    if (!core_member(node->core, node->node_id, &self) || self.record->unschedulable == cordoned)
        return;
    struct wire_member record = *self.record;
    record.unschedulable = cordoned;
    sim_trace(sim, "user %s m%u", cordoned ? "cordons" : "uncordons", node->index);
    wire_member_encode(&record, &encoded);
    node_step(sim, node,
              &(struct event){.kind = EVENT_NODE_METADATA,
                              .payload = {encoded.data, encoded.size_bytes}});
    buf_fini(&encoded);
}
