/* Fake lease voters: a single list of leases, which are granted as long as a majority is
 * available. */
#include <string.h>

#include "tests/unit/core/controllers/world.h"

static struct world_lease *lease_of(struct world *world, struct bytes name)
{
    struct world_lease *lease = world->leases;
    ck_assert_uint_lt(name.size_bytes, sizeof(lease->name));
    while (lease->name[0] != '\0' && (strlen(lease->name) != name.size_bytes ||
                                      memcmp(lease->name, name.data, name.size_bytes) != 0))
        ck_assert(++lease < world->leases + WORLD_LEASES_MAX);
    memcpy(lease->name, name.data, name.size_bytes);
    return lease;
}

static bool holds(const struct world_lease *lease, struct bytes holder)
{
    return strlen(lease->holder) == holder.size_bytes &&
           memcmp(lease->holder, holder.data, holder.size_bytes) == 0;
}

void voters_ask(struct world *world, struct control *control, boot_ms_t now_boot_ms,
                const struct control_lease_request *request)
{
    struct control_lease_response response = {.ticket = request->ticket};
    struct world_lease *lease = lease_of(world, request->name);
    bool is_free = lease->holder[0] == '\0' || world->now_ms > lease->until_ms;
    if (request->verb == CONTROL_LEASE_EXTEND)
        world->extended_ms = world->now_ms;
    if (!world->no_majority && request->verb == CONTROL_LEASE_RELEASE) {
        if (holds(lease, request->holder))
            lease->holder[0] = '\0';
        response.outcome = CONTROL_LEASE_GRANTED;
    } else if (!world->no_majority && (is_free || holds(lease, request->holder))) {
        memcpy(lease->holder, request->holder.data, request->holder.size_bytes);
        lease->holder[request->holder.size_bytes] = '\0';
        lease->until_ms = world->now_ms + request->duration_ms;
        response.outcome = CONTROL_LEASE_GRANTED;
        response.token = 1;
        response.duration_ms = request->duration_ms;
        response.ballot.counter = world->extends_leases;
        response.until_boot_ms = now_boot_ms + request->duration_ms;
    } else if (!world->no_majority) {
        response.outcome = CONTROL_LEASE_TAKEN;
        response.holder = (struct bytes){(const uint8_t *)lease->holder, strlen(lease->holder)};
    }
    control_on_lease_response(control, &response, now_boot_ms);
}
