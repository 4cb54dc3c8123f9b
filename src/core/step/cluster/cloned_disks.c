/* Responds to identity checks and reports cloned disks (shoal/identity.h). */
#include <stdio.h>

#include "base/text.h"
#include "shoal/identity.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/members/members.h"
#include "src/core/step/problems.h"

/* How long a clone is reported after its last attempt to start. Service managers keep restarting
 * the clone, so the report lasts until an operator stops the clone. */
#define COPY_REPORT_MS 45000

static void report_copy(struct core *core, const struct address *address)
{
    char text[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1], where[ADDRESS_TEXT_BYTES_MAX];
    TEXT_FORMAT(text,
                "a copy of this node's disk tried to start at %s and was rejected. Shut that "
                "host down, or join it with a new, empty --data-dir",
                address_format(address, where));
    if (problems_set(core, "ClonedDisk", PROBLEM_WARNING, text))
        effects_warn(core->effects, "%s", text);
    core->clone_seen_boot_ms = core->now.boot_ms;
}

void clones_respond(struct core *core, const struct wire_identity_query *query,
                    struct buf *response)
{
    struct member_view view;
    struct address address = swim_address_of(&query->address);
    struct wire_identity_reply reply = {.node = query->node};
    reply.alive = member_find(core->members, query->node, &view) && view.status == MEMBER_ALIVE;
    wire_put_identity_reply(response, &reply);
    if (query->node == core->node)
        report_copy(core, &address);
}

void clones_tick(struct core *core)
{
    if (core->clone_seen_boot_ms == 0 ||
        core->now.boot_ms < core->clone_seen_boot_ms + COPY_REPORT_MS)
        return;
    core->clone_seen_boot_ms = 0;
    problems_set(core, "ClonedDisk", PROBLEM_WARNING, NULL);
}

bool core_is_displaced(const struct core *core)
{
    return member_is_displaced(core->members);
}
