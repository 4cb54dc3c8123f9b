/* Responds to identity checks and reports cloned disks (shoal/identity.h). */
#include <stdio.h>

#include "brain_internal.h"
#include "shoal/identity.h"

/* How long a clone is reported after its last attempt to start. A service manager keeps restarting
 * a rejected agent, so the report lasts until an operator stops it. */
#define COPY_REPORT_MS 45000

static void report_copy(struct brain *brain, const struct address *address)
{
    char text[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1], where[ADDRESS_TEXT_BYTES_MAX];
    (void)snprintf(text, sizeof(text),
                   "a copy of this node's disk tried to start at %s and was rejected. Shut that "
                   "machine down, or join it with a new, empty --data-dir",
                   address_format(address, where));
    if (brain_set_problem(brain, "ClonedDisk", PROBLEM_WARNING, text))
        effects_trace(brain->effects, "%s", text);
    brain->copy_seen_boot_ms = brain->now.boot_ms;
}

void copies_answer(struct brain *brain, const struct wire_identity_query *query, struct buf *answer)
{
    struct member_view view;
    struct address address = swim_address_of(&query->address);
    struct wire_identity_reply reply = {.node = query->node};
    reply.alive = member_find(brain->members, query->node, &view) && view.status == MEMBER_ALIVE;
    wire_put_identity_reply(answer, &reply);
    if (query->node == brain->node)
        report_copy(brain, &address);
}

void copies_tend(struct brain *brain)
{
    if (brain->copy_seen_boot_ms == 0 ||
        brain->now.boot_ms < brain->copy_seen_boot_ms + COPY_REPORT_MS)
        return;
    brain->copy_seen_boot_ms = 0;
    problems_set(brain, "ClonedDisk", PROBLEM_WARNING, NULL);
}

bool brain_is_displaced(const struct brain *brain)
{
    return member_is_displaced(brain->members);
}
