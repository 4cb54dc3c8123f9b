#include "src/cli/client/usage_history.h"

#include <inttypes.h>

#include "base/json_text.h"
#include "model/encoding/json_field.h"

int past_get(struct cli *cli, struct client *client, const struct past_query *query,
             json_t **ret_items, struct error *error)
{
    buf_auto_t path = BUF_INIT, subject = BUF_INIT;
    json_auto_t *response = NULL;
    if (query->name != NULL)
        buf_printf(&subject, "%s/%s", query->kind->name, query->name);
    buf_printf(&path, "/shoal/v1/history/%s?", query->section);
    resource_query(&path, "namespace", query->namespace_name);
    resource_query(&path, "for", query->name != NULL ? buf_text(&subject) : NULL);
    buf_printf(&path, "sinceSeconds=%" PRIu64, (query->since_ms + 999) / 1000);
    if (client_get(client, buf_text(&path), &response, error) < 0)
        return -1;
    const json_t *unavailable = field_at(response, "unavailable");
    if (json_array_size(unavailable) > 0)
        fprintf(cli->io.err, "Warning: the history of node %s%s is unavailable.\n",
                json_text(json_array_get(unavailable, 0)),
                json_array_size(unavailable) > 1 ? " and others" : "");
    if (field_true(response, "truncated"))
        fprintf(cli->io.err,
                "Warning: some warnings are left out. Name one object, or a shorter time.\n");
    *ret_items = json_incref(field_at(response, "items"));
    return 0;
}
