/* Builds the table of devices from all sources. */
#include "src/node/device/internal.h"

#define PROBLEMS_BYTES_MAX 4096

void device_table_find(const char *root, const struct device_table *previous,
                       struct device_table *ret_table)
{
    *ret_table = (struct device_table){.kinds_count = 0};
    arena_init(&ret_table->arena, SIZE_MAX); /* The number and size of the files are limited. */
    buf_init(&ret_table->problems, PROBLEMS_BYTES_MAX);
    if (root == NULL)
        return;
    device_find_nvidia(ret_table, root, previous);
    device_find_cdi(ret_table, root);
}
