/* shoal doctor --gpu: reports what the agent finds on this host, and then has it run
 * doctor_gpu.py in a pod with one GPU. */
#include <stdarg.h>
#include <string.h>
#include <sys/utsname.h>

#include "base/architecture.h"
#include "base/memory.h"
#include "base/text.h"
#include "cli/run.h"
#include "device/device.h"
#include "src/cmd/cmd_internal.h"

static const unsigned char doctor_gpu_script[] = {
#embed "doctor_gpu.py"
};

#define GPU_RESOURCE "nvidia.com/gpu"

__attribute__((format(printf, 4, 5))) static void
print_finding(struct cli *cli, const char *status, const char *name, const char *format, ...)
{
    buf_auto_t line = BUF_INIT;
    va_list arguments;
    buf_printf(&line, "%-6s %-8s ", status, name);
    va_start(arguments, format);
    buf_vprintf(&line, format, arguments);
    va_end(arguments);
    cli_print(cli, buf_text(&line));
}

static void print_gpus(struct cli *cli, const struct device_table *table)
{
    struct utsname system;
    uname(&system);
    print_finding(cli, "ok", "host", "Shoal %s (%s), Linux %s on %s", SHOAL_VERSION, build_commit,
                  system.release, ARCHITECTURE);
    if (table->driver_version[0] != '\0')
        print_finding(cli, "ok", "driver", "NVIDIA %s", table->driver_version);
    else
        print_finding(cli, "warn", "driver", "the NVIDIA kernel module is not loaded");
    for (const struct device_gpu *gpu = table->gpus; gpu < table->gpus + table->gpus_count; gpu++)
        if (gpu->is_present)
            print_finding(cli, gpu->problem != NULL ? "FAIL" : "ok", "gpu", "%u: %s, %s, %s%s%s",
                          gpu->index, gpu->bus, gpu->node.path, gpu->model,
                          gpu->has_mig ? ", MIG mode" : "",
                          gpu->memory_total_bytes < 0 ? ", no usage from nvidia-smi" : "");
}

/* Returns false if a device is unavailable. */
static bool print_inventory(struct cli *cli, const struct device_table *table)
{
    buf_auto_t problems = BUF_INIT;
    const struct device_kind *kind = device_table_get(table, GPU_RESOURCE);
    if (kind != NULL && kind->count > 0 && device_kind_offered_count(kind) > 0) {
        const struct device_edits *common = kind->items[0].common;
        print_finding(cli, "ok", "devices", "%zu from %s, with %zu mounts and %zu hooks in common",
                      device_kind_offered_count(kind),
                      kind->source == DEVICE_SOURCE_CDI ? "a CDI file" : "built-in discovery",
                      common != NULL ? common->files_count : 0,
                      common != NULL ? common->hooks_count : 0);
    }
    device_table_explain(table, &problems);
    MEM_AUTO char *lines = mem_strdup(buf_text(&problems));
    TOKENS_FOREACH (line, lines, "\n")
        print_finding(cli, "FAIL", "devices", "%s", line);
    if (table->warning != NULL)
        print_finding(cli, "warn", "devices", "%s", table->warning);
    return problems.size_bytes == 0;
}

int doctor_check_gpu(struct cli *cli, const struct cli_arguments *arguments)
{
    const char *image = cli_value(arguments, "image");
    struct device_table first, table;
    device_table_find("", NULL, DEVICE_SCAN_FIRST, &first);
    device_table_find("", &first, DEVICE_SCAN_CHECK,
                      &table); /* Only a second scan runs nvidia-smi. */
    print_gpus(cli, &table);
    const bool is_complete = print_inventory(cli, &table);
    device_table_fini(&first);
    device_table_fini(&table);
    image = image != NULL ? image : DOCTOR_IMAGE_DEFAULT;
    const int code = cli_run_on_node(
        cli, arguments,
        json_pack("{s:s, s:s, s:[s, s, s%], s:{s:{s:s}}}", "name", "doctor", "image", image,
                  "command", "python3", "-c", (const char *)doctor_gpu_script,
                  sizeof(doctor_gpu_script), "resources", "limits", GPU_RESOURCE, "1"));
    print_finding(cli, code == CLI_OK ? "ok" : "FAIL", "pod", "with the image %s", image);
    cli_print(cli, code != CLI_OK ? "\nNo pod has computed on a GPU here."
                   : is_complete
                       ? "\nA pod has computed on a GPU here."
                       : "\nA pod has computed on a GPU here, but some devices are unavailable.");
    cli_print(cli, "Shoal's developers have no GPU. Please send them this report, whatever its "
                   "result.");
    return code == CLI_OK && is_complete ? CLI_OK : CLI_FAILURE;
}
