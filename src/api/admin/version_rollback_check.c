/* /shoal/v1/rollback: the objects with which an agent of an earlier schema would not start. */
#include <stdlib.h>

#include "shoal/features.h"
#include "src/api/admin/admin.h"

/* More than anyone deletes by hand. The response also has their total number. */
#define ROLLBACK_ITEMS_MAX 1000

struct obstacles {
    json_t *items;
    size_t count;
};

static void add_obstacle(void *context, const char *key, const struct core_feature *feature)
{
    struct obstacles *obstacles = context;
    if (obstacles->count++ < ROLLBACK_ITEMS_MAX)
        json_array_append_new(obstacles->items, json_pack("{s:s, s:s*}", "key", key, "feature",
                                                          feature != NULL ? feature->name : NULL));
}

void rollback_handle(struct api_request *request)
{
    const char *text = request_query_text(request, "schema");
    char *end = NULL;
    const unsigned long schema = strtoul(text, &end, 10);
    if (end == text || *end != '\0' || schema > UINT16_MAX) {
        respond_failure(request, 400, "BadRequest", NULL, "the schema must be a number");
        return;
    }
    struct obstacles obstacles = {.items = json_array()};
    core_each_above_schema(request->api->host.core, (uint16_t)schema, add_obstacle, &obstacles);
    respond_json(request, 200,
                 json_pack("{s:s, s:I, s:o}", "kind", "RollbackCheck", "count",
                           (json_int_t)obstacles.count, "items", obstacles.items));
}
