/* Rate-limits container logs. The shim's one thread serves all containers, so it stops reading from
 * a container that exceeds its rate. The container then blocks on its full pipe, and no output is
 * lost. The limit applies to bytes written to disk, because a 1-byte line becomes a 45-byte
 * record. */
#include "base/status/log_throttle.h"
#include "base/minmax.h"
#include "src/node/runtime/shim/shim_internal.h"

/* Burst size, for startup output and stack traces. */
#define BURST_BYTES ((uint64_t)16 << 20)
/* A throttled container resumes once it has regained this much of BURST_BYTES. */
#define PAUSE_BYTES ((uint64_t)1 << 20)

static uint64_t bytes_per_ms(const struct instance *instance)
{
    const uint64_t rate =
        instance->log_bytes_per_s != 0 ? instance->log_bytes_per_s : LOG_BYTES_PER_S_DEFAULT;
    return min_u64(max_u64(rate, LOG_BYTES_PER_S_MIN), LOG_BYTES_PER_S_MAX) / 1000;
}

void throttle_charge(struct shim *shim, struct instance *instance, uint64_t size_bytes)
{
    uint64_t now_ms = shim_boot_ms();
    uint64_t paid_bytes = (now_ms - instance->log_debt_ms) * bytes_per_ms(instance);
    uint64_t debt_bytes =
        instance->log_debt_bytes > paid_bytes ? instance->log_debt_bytes - paid_bytes : 0;
    instance->log_debt_bytes = debt_bytes + size_bytes;
    instance->log_debt_ms = now_ms;
    if (instance->is_throttled || instance->log_debt_bytes <= BURST_BYTES)
        return;
    instance->is_throttled = true;
    instance->log_resume_ms =
        now_ms + (instance->log_debt_bytes - BURST_BYTES + PAUSE_BYTES) / bytes_per_ms(instance);
    LIST_INSERT_HEAD(&shim->throttled, instance, in_throttled);
    instance_update_reading(shim, instance);
    serve_send(shim, &(struct shim_message){.type = SHIM_THROTTLED,
                                            .pod_id = instance->pod->id,
                                            .name = instance->name,
                                            .attempt = instance->attempt});
}

void throttle_forget(struct instance *instance)
{
    if (instance->is_throttled)
        LIST_REMOVE(instance, in_throttled);
    instance->is_throttled = false;
}

uint64_t throttle_resume(struct shim *shim, uint64_t now_ms)
{
    uint64_t next_ms = UINT64_MAX;
    struct instance *instance = LIST_FIRST(&shim->throttled);
    while (instance != NULL) {
        struct instance *next = LIST_NEXT(instance, in_throttled);
        if (instance->log_resume_ms <= now_ms) {
            throttle_forget(instance);
            instance_update_reading(shim, instance);
        } else if (instance->log_resume_ms < next_ms) {
            next_ms = instance->log_resume_ms;
        }
        instance = next;
    }
    return next_ms;
}
