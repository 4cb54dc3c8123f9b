/* Asks nvidia-smi about the health, memory and usage of the GPUs, because a static program cannot
 * load NVML. The program is optional, and may hang on a GPU that has failed. A GPU therefore keeps
 * its state unless the output says something about it. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "os/program.h"
#include "src/node/device/internal.h"

#define SMI_PATH      "/usr/bin/nvidia-smi"
#define SMI_MS_MAX    30000 /* Without nvidia-persistenced, it initializes every GPU. */
#define SMI_BYTES_MAX ((size_t)64 << 10)
/* The exit status of a program that was killed. nvidia-smi does not use it for any of its errors.
 */
#define STATUS_KILLED 1

static const char has_failed[] = "nvidia-smi reports that it has failed; look for Xid errors in "
                                 "`dmesg`, and reset the GPU or reboot";
static const char is_omitted[] =
    "nvidia-smi does not list it; look for \"RmInitAdapter failed\" in "
    "`dmesg`, and reset the GPU or reboot";

/* Parses a column, which is a text such as "[N/A]" for an unknown value. */
static int64_t parse_column(const char *text, int64_t unit)
{
    return is_digit(text[0]) ? saturate_u32(strtoull(text, NULL, 10)) * unit : -1;
}

static int64_t host_memory_bytes(const char *root)
{
    char path[DEVICE_PATH_BYTES_MAX], text[4096], amount[32] = "";
    TEXT_FORMAT(path, "%s/proc/meminfo", root);
    (void)file_read_string(AT_FDCWD, path, text, sizeof(text));
    (void)sscanf(text, "MemTotal: %31s", amount);
    return parse_column(amount, 1 << 10);
}

static bool is_failure(const char *text)
{
    static const char *const failures[] = {"the device handle", "GPU is lost",
                                           "GPU requires reset"};
    for (size_t i = 0; i < ARRAY_LENGTH(failures); i++)
        if (strstr(text, failures[i]) != NULL)
            return true;
    return false;
}

/* Parses "00000000:3B:00.0, 45, 1024, 81920, Disabled", or a message about the GPU. */
static void parse_line(const char *root, const char *line, struct device_gpu *gpu)
{
    char columns[4][32];
    if (is_failure(line)) {
        gpu->problem = has_failed;
        return;
    }
    if (sscanf(line, "%*[^,], %31[^,], %31[^,], %31[^,], %31s", columns[0], columns[1], columns[2],
               columns[3]) != 4)
        return;
    gpu->problem = NULL;
    gpu->is_reported = true;
    gpu->has_mig = string_equal(columns[3], "Enabled");
    gpu->utilization_percent = parse_column(columns[0], 1);
    gpu->memory_used_bytes = parse_column(columns[1], 1 << 20);
    if (is_digit(columns[2][0]))
        gpu->memory_total_bytes = parse_column(columns[2], 1 << 20);
    else if (string_equal(columns[2], "[N/A]") && !gpu->has_mig)
        gpu->memory_total_bytes = host_memory_bytes(root); /* Unified memory, as on a DGX Spark. */
}

/* Returns true if the output lists all GPUs that work. The kernel module also knows those that it
 * could not initialize, but nvidia-smi omits them without a message. Some versions stop at the
 * first GPU that is lost, which says nothing about the others. */
static bool is_complete(const struct device_table *table, int status, const char *output)
{
    bool has_rows = false;
    for (size_t i = 0; i < table->gpus_count; i++)
        has_rows |= table->gpus[i].is_reported;
    return status != STATUS_KILLED &&
           (strstr(output, "No devices were found") != NULL ||
            strstr(output, "couldn't communicate with the NVIDIA driver") != NULL ||
            (has_rows && !is_failure(output)));
}

void nvidia_check_gpus(struct device_table *table, const char *root)
{
    struct error error = ERROR_INIT;
    buf_auto_t command = BUF_INIT;
    buf_auto_t output = {.limit_bytes = SMI_BYTES_MAX};
    buf_printf(&command, "%s" SMI_PATH, root);
    if (access(buf_text(&command), F_OK) < 0) {
        table->smi = DEVICE_SMI_IS_MISSING;
        return;
    }
    buf_append_text(&command, " --format=csv,noheader,nounits --query-gpu=pci.bus_id,"
                              "utilization.gpu,memory.used,memory.total,mig.mode.current");
    const int status = program_read_within(buf_text(&command), SMI_MS_MAX, &output, &error);
    MEM_AUTO char *text = mem_strdup(buf_text(&output));
    for (size_t i = 0; i < table->gpus_count; i++)
        table->gpus[i].is_reported = false;
    TOKENS_FOREACH (line, text, "\n")
        for (size_t i = 0; i < table->gpus_count; i++)
            if (table->gpus[i].is_present && strcasestr(line, table->gpus[i].bus) != NULL)
                parse_line(root, line, &table->gpus[i]);
    const bool is_whole = is_complete(table, status, buf_text(&output));
    table->smi = status == 0 || is_whole || is_failure(buf_text(&output)) ? DEVICE_SMI_WORKS
                                                                          : DEVICE_SMI_FAILS;
    for (size_t i = 0; i < table->gpus_count && is_whole; i++)
        if (table->gpus[i].is_present && !table->gpus[i].is_reported &&
            table->gpus[i].problem == NULL)
            table->gpus[i].problem = is_omitted;
}

/* ---- The state across restarts. Each line of the file is "BUS MEMORY_BYTES HAS_MIG PROBLEM". */

static const char *const problems[] = {NULL, has_failed, is_omitted};

void device_gpus_save(const struct device_table *table, const char *dir)
{
    char path[DEVICE_PATH_BYTES_MAX];
    buf_auto_t text = BUF_INIT;
    TEXT_FORMAT(path, "%s/" DEVICE_GPUS_FILE, dir);
    for (size_t i = 0; i < table->gpus_count; i++)
        for (size_t j = 0; j < ARRAY_LENGTH(problems); j++) {
            const struct device_gpu *gpu = &table->gpus[i];
            if (gpu->is_present && gpu->problem == problems[j])
                buf_printf(&text, "%s %" PRId64 " %d %zu\n", gpu->bus, gpu->memory_total_bytes,
                           gpu->has_mig, j);
        }
    (void)unlink(path);
    fd_auto_t fd =
        text.size_bytes > 0 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644) : -1;
    if (fd >= 0)
        (void)fd_write_all(fd, text.data, text.size_bytes);
}

void device_gpus_load(const char *dir, struct device_table *ret_table)
{
    char path[DEVICE_PATH_BYTES_MAX], text[DEVICE_ITEMS_MAX * 64];
    *ret_table = (struct device_table){.problems = BUF_INIT};
    arena_init(&ret_table->arena, SIZE_MAX); /* The size of the file is limited. */
    TEXT_FORMAT(path, "%s/" DEVICE_GPUS_FILE, dir);
    (void)file_read_string(AT_FDCWD, path, text, sizeof(text));
    TOKENS_FOREACH (line, text, "\n") {
        struct device_gpu gpu = {.is_present = true};
        unsigned has_mig, problem;
        if (sscanf(line, "%31s %" SCNd64 " %u %u", gpu.bus, &gpu.memory_total_bytes, &has_mig,
                   &problem) != 4 ||
            problem >= ARRAY_LENGTH(problems))
            continue;
        gpu.has_mig = has_mig != 0;
        gpu.problem = problems[problem];
        DEVICE_APPEND(&ret_table->arena, ret_table->gpus, ret_table->gpus_count, gpu);
    }
}
