#include "src/agent/volumes/capture_report.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/agent/agent_internal.h"
#include "src/agent/state/problems.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/volumes_internal.h"

/* At most one for each stage of each PVC on this node. */
struct capture_failure {
    LIST_ENTRY(capture_failure) in_volumes;
    char claim_key[MODEL_KEY_TEXT_BYTES_MAX];
    enum capture_stage stage;
    char message[ERROR_MESSAGE_BYTES_MAX];
    boot_ms_t until_boot_ms;
};

static void publish(struct agent *agent)
{
    const struct capture_failure *latest = LIST_FIRST(&agent->volumes->capture_failures);
    char message[ERROR_MESSAGE_BYTES_MAX] = "";
    if (latest != NULL)
        TEXT_FORMAT(message, "snapshot of PVC %.80s%s: %.800s", strchr(latest->claim_key, '/') + 1,
                    LIST_NEXT(latest, in_volumes) != NULL ? " and others" : "", latest->message);
    agent_problem(agent, "SnapshotFailed", PROBLEM_WARNING, message);
}

static void forget(struct capture_failure *failure)
{
    LIST_REMOVE(failure, in_volumes);
    mem_free(failure);
}

static void forget_stage(struct agent *agent, const char *claim_key, enum capture_stage stage)
{
    struct capture_failure *failure, *next;
    LIST_FOREACH_SAFE(failure, &agent->volumes->capture_failures, in_volumes, next)
    if (failure->stage == stage && string_equal(failure->claim_key, claim_key))
        forget(failure);
}

void capture_report_freeze(struct agent *agent, uint64_t duration_ms)
{
    struct api_snapshot_stats *stats = &agent->volumes->snapshot_stats;
    stats->freezes_count++;
    stats->frozen_ms += duration_ms;
    if (duration_ms > stats->longest_freeze_ms)
        stats->longest_freeze_ms = duration_ms;
}

void capture_report_success(struct agent *agent, const char *claim_key, enum capture_stage stage)
{
    agent->volumes->snapshot_stats.taken_count += stage == CAPTURE_TAKING;
    forget_stage(agent, claim_key, stage);
    publish(agent);
}

void capture_report_failure(struct agent *agent, const char *claim_key, enum capture_stage stage,
                            const struct error *error, boot_ms_t until_boot_ms)
{
    struct capture_failure *failure = MEM_NEW(struct capture_failure);
    *failure = (struct capture_failure){.stage = stage, .until_boot_ms = until_boot_ms};
    TEXT_COPY(failure->claim_key, claim_key);
    ARRAY_COPY(failure->message, error->message);
    forget_stage(agent, claim_key, stage);
    LIST_INSERT_HEAD(&agent->volumes->capture_failures, failure, in_volumes);
    agent->volumes->snapshot_stats.failures_count++;
    pvc_warn(agent, claim_key, "SnapshotFailed", error->message);
    publish(agent);
}

void capture_report_expire(struct agent *agent)
{
    struct capture_failure *failure, *next;
    struct bound_pvc bound;
    LIST_FOREACH_SAFE(failure, &agent->volumes->capture_failures, in_volumes, next)
    if (failure->until_boot_ms <= agent_now().boot_ms ||
        !pvc_find(agent, failure->claim_key, &bound) || bound.binding.node != agent->identity.id)
        forget(failure);
    publish(agent);
}

void capture_report_stats(void *context, struct api_snapshot_stats *ret_stats)
{
    const struct agent *agent = context;
    *ret_stats = agent->volumes->snapshot_stats;
}

void capture_report_free(struct agent *agent)
{
    while (!LIST_EMPTY(&agent->volumes->capture_failures))
        forget(LIST_FIRST(&agent->volumes->capture_failures));
}
