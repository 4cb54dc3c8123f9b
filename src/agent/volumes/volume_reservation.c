#include "src/agent/volumes/volume_reservation.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "api/adopt.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/clock.h"
#include "runtime/active_pods.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/volumes/volume_facts.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/volume.h"

#define EXIT_POLL_MS 50
/* How long after its grace period a pod may take to be killed and cleaned up. */
#define EXIT_SLACK_MS 60000

struct volume_reservation {
    LIST_ENTRY(volume_reservation) link;
    const struct api_volume_assignment *assignment;
    bool is_sealed;
};

/* The pod with the longest grace period among those that have the volume. */
struct last_user {
    const struct api_volume_assignment *assignment;
    char name[MODEL_NAME_CHARS_MAX + 1]; /* "" if there is none. */
    uint32_t grace_ms;
    bool is_unknown; /* The agent is stopping, and its pods outlive it. */
};

static struct volume_reservation *find_reservation(const struct agent *agent,
                                                   const struct api_volume_assignment *assignment)
{
    struct volume_reservation *reservation;
    LIST_FOREACH (reservation, &agent->volumes->reservations, link)
        if (reservation->assignment == assignment)
            break;
    return reservation;
}

void volume_reservation_hold(struct agent *agent, const struct api_volume_assignment *assignment)
{
    if (find_reservation(agent, assignment) != NULL)
        return;
    struct volume_reservation *reservation = MEM_NEW(struct volume_reservation);
    reservation->assignment = assignment;
    LIST_INSERT_HEAD(&agent->volumes->reservations, reservation, link);
}

static void reserve_and_stop(void *owner, void *context)
{
    struct agent *agent = owner;
    struct last_user *user = context;
    buf_auto_t path = BUF_INIT;
    volume_reservation_hold(agent, user->assignment);
    volume_facts_stop_users(agent, user->assignment->name);
    volume_data_path(agent->options->data_dir, user->assignment->name, &path);
    user->is_unknown = agent->closing;
    if (user->is_unknown)
        return;
    RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime)
        for (size_t i = 0; i < pod->volumes_count; i++)
            if (pod->volumes[i].host_path != NULL && pod->grace_ms >= user->grace_ms &&
                string_equal(pod->volumes[i].host_path, buf_text(&path))) {
                TEXT_COPY(user->name, pod->name);
                user->grace_ms = pod->grace_ms;
            }
}

int volume_reservation_begin(struct agent *agent, const struct api_volume_assignment *assignment,
                             struct error *error)
{
    const uint64_t began_ms = monotonic_ms();
    while (!atomic_load(jobs_closing(agent->jobs))) {
        struct last_user user = {.assignment = assignment};
        jobs_call(agent->jobs, reserve_and_stop, &user);
        if (user.is_unknown)
            break;
        if (user.name[0] == '\0')
            return 0;
        if (monotonic_ms() > began_ms + user.grace_ms + EXIT_SLACK_MS)
            return error_set(error, ERROR_TIMEOUT,
                             "pod %.100s has not stopped; see `shoal describe pod`", user.name);
        usleep(EXIT_POLL_MS * 1000);
    }
    return error_set(error, ERROR_UNAVAILABLE, "node %s is stopping", agent->name);
}

void volume_reservation_seal(struct agent *agent, const struct api_volume_assignment *assignment)
{
    struct volume_reservation *reservation = find_reservation(agent, assignment);
    ASSERT(reservation != NULL);
    reservation->is_sealed = true;
}

void volume_reservation_end(struct agent *agent, const struct api_volume_assignment *assignment)
{
    struct volume_reservation *reservation = find_reservation(agent, assignment);
    if (reservation == NULL)
        return;
    LIST_REMOVE(reservation, link);
    mem_free(reservation);
    if (!agent->closing)
        agent_due(agent, WORK_WAITING_PODS);
}

static bool has_reservation(const struct agent *agent, const char *claim_key, bool must_be_sealed)
{
    const struct volume_reservation *reservation;
    LIST_FOREACH (reservation, &agent->volumes->reservations, link)
        if (string_equal(reservation->assignment->pvc, claim_key) &&
            (reservation->is_sealed || !must_be_sealed))
            return true;
    return false;
}

bool volume_is_reserved(const struct agent *agent, const char *claim_key)
{
    return has_reservation(agent, claim_key, false);
}

bool volume_is_sealed(const struct agent *agent, const char *claim_key)
{
    return has_reservation(agent, claim_key, true);
}

bool volumes_begin_copy(struct agent *agent)
{
    struct volumes *volumes = agent->volumes;
    if (volumes->copying || (volumes->reviewing && !volumes->cleaned))
        return false;
    volumes->copying = volumes->cleaned = true;
    return true;
}

void volumes_end_copy(struct agent *agent)
{
    agent->volumes->copying = false;
}
