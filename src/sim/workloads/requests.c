/* Sends client requests to a node, and checks the replies. */
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "model/load.h"
#include "sim_internal.h"

void request_send(struct sim *sim, struct sim_node *node, struct core_request request)
{
    request.id = ++sim->requests;
    node_step(sim, node, &(struct event){.kind = EVENT_REQUEST, .request = request});
}

void request_delete(struct sim *sim, struct sim_node *node, const char *key)
{
    request_send(sim, node, (struct core_request){.verb = CORE_DELETE, .key = key});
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

void request_write(struct sim *sim, struct sim_node *node, enum core_verb verb, const char *key,
                   const char *manifest)
{
    struct core_request request = {.verb = verb, .key = key};
    char *canonical = request_canonical(manifest, &request.body.size_bytes);
    request.body.data = (const uint8_t *)canonical;
    request_send(sim, node, request);
    mem_free(canonical);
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
