/* Scans for devices and connects device plugins. A scan runs in a job, because it runs other
 * programs, which can hang. */
#include "src/agent/device_scan.h"

#include <string.h>

#include "base/memory.h"
#include "device/plugins.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/labels.h"
#include "src/agent/jobs.h"
#include "src/agent/pods/pods.h"
#include "src/agent/podspec/devices.h"
#include "src/agent/podspec/gpu_checks.h"
#include "src/agent/state/problems.h"

#define PROBLEM_REASON "DevicesUnavailable"
/* Longer than the timeouts of the programs that a scan runs. Only the kernel can delay it more. */
#define SCAN_MS_MAX 60000

struct device_scan {
    struct agent *agent;
    const struct device_table *previous; /* Stays valid until the scan has ended. */
    enum device_scan_depth depth;
    struct device_table found;
};

/* A node's problem has space for about one line. */
static void report_device_problems(struct agent *agent)
{
    buf_auto_t all = BUF_INIT;
    buf_auto_t message = BUF_INIT;
    device_table_explain(devices_inventory(agent), &all);
    if (all.size_bytes == 0) {
        agent_problem(agent, PROBLEM_REASON, PROBLEM_WARNING, devices_inventory(agent)->warning);
        return;
    }
    const size_t first_bytes = strcspn(buf_text(&all), "\n");
    buf_append(&message, all.data, first_bytes);
    if (first_bytes + 1 < all.size_bytes)
        buf_append_text(&message, " (the agent's log has more)");
    agent_problem(agent, PROBLEM_REASON, PROBLEM_ERROR, buf_text(&message));
}

static void run_device_scan(void *context)
{
    struct device_scan *scan = context;
    device_table_find(scan->agent->options->hides_devices ? NULL : "", scan->previous, scan->depth,
                      &scan->found);
    if (scan->found.is_checked)
        device_gpus_save(&scan->found, scan->agent->options->run_dir);
}

static void update_inventory(struct agent *agent, const struct device_table *table)
{
    const bool has_changed = devices_replace(agent, table);
    if (agent->closing)
        return;
    report_device_problems(agent);
    const bool has_new_labels = table != NULL && labels_detect_gpus(agent);
    if (has_changed || has_new_labels) {
        labels_report(agent);
        pods_try_waiting(agent);
    }
}

static void on_device_scan_ended(void *context)
{
    struct device_scan *scan = context;
    scan->agent->device_scan_boot_ms = 0;
    update_inventory(scan->agent, &scan->found);
    if (gpu_checks_are_awaited(scan->agent)) /* A pod has arrived during a quiet scan. */
        device_scan_start(scan->agent);
    mem_free(scan);
}

void device_scan_start(struct agent *agent)
{
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (agent->device_scan_boot_ms != 0 && now_boot_ms - agent->device_scan_boot_ms > SCAN_MS_MAX)
        agent_problem(
            agent, PROBLEM_REASON, PROBLEM_ERROR,
            "the GPU driver does not respond; see `dmesg`, and drain and reboot the node");
    if (agent->device_scan_boot_ms != 0 || agent->closing)
        return;
    struct device_scan *scan = MEM_NEW(struct device_scan);
    scan->agent = agent;
    scan->previous = devices_inventory(agent);
    scan->depth = gpu_checks_depth(agent);
    if (jobs_start(agent->jobs, run_device_scan, on_device_scan_ended, scan))
        agent->device_scan_boot_ms = now_boot_ms;
    else
        mem_free(scan);
}

/* ---- Device plugins */

static void on_plugin_devices(void *user)
{
    update_inventory(user, NULL);
    device_scan_start(user); /* The plugin may have written a CDI file. */
}

static void on_plugin_allocation(void *user)
{
    pods_try_waiting(user);
}

bool device_scan_open_plugins(struct agent *agent)
{
    const struct device_plugins_callbacks callbacks = {agent, on_plugin_devices,
                                                       on_plugin_allocation};
    struct error error = ERROR_INIT;
    gpu_checks_open(agent, device_scan_start);
    const bool is_open = devices_open_plugins(agent, &callbacks, &error) == 0;
    if (!is_open)
        agent_log("device plugins cannot register with this agent: %s", error.message);
    if (devices_replace(agent, NULL))
        labels_report(agent);
    return is_open;
}
