#include "device/gpu_labels.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "model/validation/node.h"

#define LABEL_VALUE_CHARS_MAX 63

/* Joins the words with hyphens, and drops whatever would make the label invalid. */
static json_t *product_label(const char *model, const char *suffix)
{
    char value[LABEL_VALUE_CHARS_MAX];
    size_t count = 0;
    for (const char *c = model; *c != '\0' && count + strlen(suffix) < sizeof(value); c++)
        if (isalnum((unsigned char)*c) || (count > 0 && strchr("-_.", *c) != NULL) ||
            (count > 0 && *c == ' ' && value[count - 1] != ' '))
            value[count++] = *c;
    while (count > 0 && !isalnum((unsigned char)value[count - 1]))
        count--;
    for (size_t i = 0; i < count; i++)
        if (value[i] == ' ')
            value[i] = '-';
    return count > 0 ? json_sprintf("%.*s%s", (int)count, value, suffix) : NULL;
}

/* Returns the first of the GPUs with the most memory, or NULL. */
static const struct device_gpu *find_largest(const struct device_table *table)
{
    const struct device_gpu *largest = NULL;
    for (size_t i = 0; i < table->gpus_count; i++) {
        const struct device_gpu *gpu = &table->gpus[i];
        if (gpu->is_present && !string_equal(gpu->model, "Unknown") &&
            (largest == NULL || gpu->memory_total_bytes > largest->memory_total_bytes))
            largest = gpu;
    }
    return largest;
}

json_t *device_gpu_labels(const struct device_table *table, bool is_shared, const json_t *previous)
{
    const struct device_gpu *largest = find_largest(table);
    const char *version = table->driver_version;
    size_t count = 0;
    if (largest == NULL)
        return table->gpus_count > 0 && previous != NULL ? json_deep_copy(previous) : json_object();
    for (size_t i = 0; i < table->gpus_count; i++)
        count += table->gpus[i].is_present && string_equal(table->gpus[i].model, largest->model);
    json_t *product = product_label(largest->model, is_shared ? "-SHARED" : ""), *memory = NULL;
    if (largest->memory_total_bytes > 0)
        memory = json_sprintf("%" PRId64, largest->memory_total_bytes >> 20);
    else if (json_equal(product, json_object_get(previous, MODEL_LABEL_GPU_PRODUCT)))
        memory = json_incref(json_object_get(previous, MODEL_LABEL_GPU_MEMORY));
    json_t *labels =
        json_pack("{s:o*, s:o*, s:o}", MODEL_LABEL_GPU_PRODUCT, product, MODEL_LABEL_GPU_MEMORY,
                  memory, MODEL_LABEL_GPU_COUNT, json_sprintf("%zu", count));
    if (version[0] != '\0') {
        json_object_set_new(labels, MODEL_LABEL_GPU_DRIVER, product_label(version, ""));
        json_object_set_new(labels, MODEL_LABEL_GPU_DRIVER_MAJOR,
                            json_stringn(version, strcspn(version, ".")));
    }
    return labels;
}
