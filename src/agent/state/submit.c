/* Matches the core's replies to the requests that wait for them. A reply's callback may submit the
 * next request, so it runs only after the step. */
#include "src/agent/state/submit.h"

#include <stdio.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "disk/disk.h"
#include "src/agent/agent_internal.h"
#include "src/agent/state/persistence.h"
#include "src/agent/state/step.h"

struct pending_submit {
    uint64_t id;
    bool waits_for_disk; /* Waits only for this node's disk. */
    void (*reply)(void *user, enum error_code code, const char *message, struct bytes object);
    void *user;
    struct pending_submit *next;
    enum error_code code; /* The response, once available. */
    struct buf message, object;
};

struct submits {
    struct pending_submit *pending;
    /* Replies to deliver after the current `core_step`, oldest first. */
    struct pending_submit *replied;
    bool delivering;
    uint64_t created_count;
};

/* Returns true if the disk cannot store the write. A nearly full disk accepts only deletions. */
static bool cannot_store(const struct agent *agent, const struct core_request *request,
                         struct error *error)
{
    const struct error *disk_error = state_error(agent);
    if (disk_error->code != ERROR_NONE)
        error_set(error, disk_error->code,
                  "this node cannot store data: %.900s; run the command on another node",
                  disk_error->message);
    else if (disk_is_low(agent->disk) && request->verb != CORE_DELETE)
        error_set(error, ERROR_NO_SPACE,
                  "the disk of node %s is full and accepts only deletions; run the command on "
                  "another node",
                  agent->name);
    return error->code != ERROR_NONE;
}

void host_submit(void *context, const struct core_request *request,
                 void (*reply)(void *user, enum error_code code, const char *message,
                               struct bytes object),
                 void *user)
{
    struct agent *agent = context;
    struct pending_submit *submit = MEM_NEW(struct pending_submit);
    *submit = (struct pending_submit){.id = ++agent->submits->created_count,
                                      .reply = reply,
                                      .user = user,
                                      .next = agent->submits->pending};
    submit->waits_for_disk = (request->ack == CORE_ACK_LOCAL || request->ack == CORE_ACK_SHOWN) &&
                             request->strong == NULL;
    agent->submits->pending = submit;
    struct event event = {.kind = EVENT_REQUEST, .request = *request};
    event.request.id = submit->id;
    struct error error = ERROR_INIT;
    if (request->verb != CORE_FETCH && cannot_store(agent, request, &error)) {
        agent->submits->pending = submit->next;
        if (reply != NULL)
            reply(user, error.code, error.message, (struct bytes){.data = NULL});
        mem_free(submit);
        return;
    }
    agent_step(agent, &event);
}

/* Moves the request from the pending list to the reply queue, with its response. */
static void queue_reply(struct agent *agent, struct pending_submit **link, enum error_code code,
                        const char *message, struct bytes object)
{
    struct pending_submit *submit = *link;
    struct pending_submit **end = &agent->submits->replied;
    *link = submit->next;
    submit->next = NULL;
    submit->code = code;
    buf_append_text(&submit->message, message);
    buf_append_bytes(&submit->object, object);
    while (*end != NULL)
        end = &(*end)->next;
    *end = submit;
}

static void free_submit(struct pending_submit *submit)
{
    buf_fini(&submit->message);
    buf_fini(&submit->object);
    mem_free(submit);
}

/* Delivers replies one at a time, and never during `core_step`. A reply callback may submit the
 * next request, as a pipelined connection does, and that calls `core_step`. */
void host_deliver(struct agent *agent)
{
    if (agent->stepping || agent->submits->delivering)
        return;
    agent->submits->delivering = true;
    while (agent->submits->replied != NULL) {
        struct pending_submit *submit = agent->submits->replied;
        agent->submits->replied = submit->next;
        if (submit->reply != NULL)
            submit->reply(submit->user, submit->code, buf_text(&submit->message),
                          (struct bytes){submit->object.data, submit->object.size_bytes});
        free_submit(submit);
    }
    agent->submits->delivering = false;
}

void submits_init(struct agent *agent)
{
    agent->submits = MEM_NEW(struct submits);
}

void submits_free(struct agent *agent)
{
    struct pending_submit **const lists[] = {&agent->submits->pending, &agent->submits->replied};
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++) {
        while (*lists[i] != NULL) {
            struct pending_submit *next = (*lists[i])->next;
            free_submit(*lists[i]);
            *lists[i] = next;
        }
    }
    mem_free(agent->submits);
}

void host_disk_failed(struct agent *agent, const struct error *disk_error)
{
    char message[ERROR_MESSAGE_BYTES_MAX];
    TEXT_FORMAT(message, "this node could not store the write, but other nodes may have it: %.900s",
                disk_error->message);
    for (struct pending_submit **link = &agent->submits->pending; *link != NULL;) {
        if ((*link)->waits_for_disk)
            queue_reply(agent, link, disk_error->code, message, (struct bytes){.data = NULL});
        else
            link = &(*link)->next;
    }
    host_deliver(agent);
}

void host_reply(struct agent *agent, const struct effect *effect)
{
    struct pending_submit **link = &agent->submits->pending;
    while (*link != NULL && (*link)->id != effect->request)
        link = &(*link)->next;
    if (*link != NULL)
        queue_reply(agent, link, effect->code, (const char *)effect->text.data, effect->payload);
}
