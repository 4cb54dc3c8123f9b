/* Fuzzes the parser of the Prometheus text that pods send. Checks that its result does not depend
 * on how the input is split into reads. */
#include "src/agent/scrapes/gauges.h"
#include "base/assert.h"

static void read_gauges(struct bytes input, size_t split_bytes, struct gauges *gauges)
{
    json_t *plain = json_pack("{s:s}", "name", "queue");
    json_t *selected =
        json_pack("{s:s, s:{s:{s:s}}}", "name", "queue", "selector", "matchLabels", "model", "a");
    KUBE_LOCAL_TREE(metric_identifier, plain_metric, plain);
    gauges_add(gauges, plain_metric, 1);
    KUBE_LOCAL_TREE(metric_identifier, selected_metric, selected);
    gauges_add(gauges, selected_metric, 2);
    gauges_feed(gauges, (struct bytes){input.data, split_bytes});
    gauges_feed(gauges, (struct bytes){input.data + split_bytes, input.size_bytes - split_bytes});
    json_decref(plain);
    json_decref(selected);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct gauges whole = {.count = 0}, split = {.count = 0};
    if (size == 0)
        return 0;
    read_gauges((struct bytes){data, size}, size, &whole);
    read_gauges((struct bytes){data, size}, size / 2, &split);
    for (size_t i = 0; i < whole.count; i++)
        ASSERT(whole.items[i].sum_milli == split.items[i].sum_milli &&
               whole.items[i].is_found == split.items[i].is_found &&
               whole.items[i].is_invalid == split.items[i].is_invalid);
    gauges_fini(&whole);
    gauges_fini(&split);
    return 0;
}
