#include "src/agent/podspec/gpu_checks.h"

#include "base/backoff.h"
#include "base/text.h"
#include "runtime/active_pods.h"
#include "src/agent/agent_internal.h"
#include "src/agent/podspec/devices_internal.h"

/* A check is current for as long as the interval between scans. */
#define CURRENT_MS 10000
/* A pod waits this long for a check. If nvidia-smi hangs, it then gets GPUs by their known state.
 */
#define WAIT_MS 5000
/* A GPU can stay broken for months, so the checks for its repair become rare. */
#define RECHECK_MS_MAX 900000

uint32_t gpus_held_by(const struct agent *agent, const char *pod_id)
{
    uint32_t held = 0;
    if (agent->devices->table.gpus_count == 0)
        return 0;
    RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime)
        for (size_t i = 0; i < pod->containers_count; i++)
            if (pod->containers[i].allocated_devices_count > 0 &&
                (pod_id == NULL || string_equal(pod->id, pod_id)))
                held |=
                    device_gpus_among(pod->containers[i].devices, pod->containers[i].devices_count);
    return held;
}

void gpu_checks_open(struct agent *agent, void (*start_scan)(struct agent *agent))
{
    agent->devices->start_scan = start_scan;
}

bool gpu_checks_are_awaited(const struct agent *agent)
{
    return agent->devices->check_wanted_boot_ms != 0;
}

enum device_scan_depth gpu_checks_depth(const struct agent *agent)
{
    const struct devices *devices = agent->devices;
    const bool is_recheck_due =
        device_table_awaits_repair(&devices->table) &&
        agent_now().boot_ms >= devices->checked_boot_ms + devices->recheck_ms;
    return devices->checked_boot_ms == 0 || gpu_checks_are_awaited(agent) || is_recheck_due ||
                   gpus_held_by(agent, NULL) != 0
               ? DEVICE_SCAN_CHECK
               : DEVICE_SCAN_QUIET;
}

bool gpu_checks_note(struct devices *devices, const struct device_table *table)
{
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    const bool was_awaited = devices->check_wanted_boot_ms != 0 ||
                             (devices->checked_boot_ms == 0 && table->gpus_count > 0);
    if (now_boot_ms >= devices->checked_boot_ms + devices->recheck_ms)
        devices->recheck_ms = backoff_next_ms(devices->recheck_ms, CURRENT_MS / 2, RECHECK_MS_MAX);
    devices->checked_boot_ms = now_boot_ms;
    devices->check_wanted_boot_ms = 0;
    return was_awaited;
}

bool gpu_checks_must_wait(struct agent *agent)
{
    struct devices *devices = agent->devices;
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (devices->table.gpus_count == 0)
        return false;
    if (devices->checked_boot_ms == 0) /* Nothing is known yet, and the first scan is under way. */
        return true;
    if (now_boot_ms < devices->checked_boot_ms + CURRENT_MS)
        return false;
    if (devices->check_wanted_boot_ms == 0) {
        devices->check_wanted_boot_ms = now_boot_ms;
        devices->start_scan(agent);
    }
    return now_boot_ms < devices->check_wanted_boot_ms + WAIT_MS;
}
