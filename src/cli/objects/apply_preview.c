/* Previews the effect of `apply` on pods. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/objects/apply.h"

/* Prints one line per action, such as "2 pods are replaced on m1 m3". */
static void show_action(const struct cli *cli, const json_t *pods, const char *action,
                        const char *one, const char *many)
{
    buf_auto_t where = BUF_INIT;
    const char *reason = "";
    size_t count = 0;
    JSON_ARRAY_FOREACH (pod, pods) {
        if (!string_equal(field_text(pod, "action"), action))
            continue;
        count++;
        buf_printf(&where, " %s", field_text(pod, "node"));
        reason = field_text(pod, "reason");
    }
    if (count > 0 && reason[0] != '\0')
        fprintf(cli->io.out, "  %zu %s: %s\n", count, count == 1 ? one : many, reason);
    else if (count > 0)
        fprintf(cli->io.out, "  %zu %s on%s\n", count, count == 1 ? one : many, buf_text(&where));
}

int plan_print(const struct cli *cli, struct client *client, const struct model_key *key,
               const json_t *wanted, struct error *error)
{
    json_t *plan = NULL;
    buf_auto_t path = BUF_INIT;
    resource_path(model_kind_info(key->kind), key->namespace_name, key->name, &path);
    buf_append_text(&path, "/plan");
    const struct client_request request = {.method = "POST",
                                           .path = buf_text(&path),
                                           .content_type = "application/json",
                                           .json = wanted};
    int result = client_call(client, &request, &plan, error);
    if (result == 0) {
        const json_t *pods = field_at(plan, "pods");
        show_action(cli, pods, "starts", "pod starts", "pods start");
        show_action(cli, pods, "is replaced", "pod is replaced", "pods are replaced");
        show_action(cli, pods, "stops", "pod stops", "pods stop");
        show_action(cli, pods, "stays", "pod stays", "pods stay");
        show_action(cli, pods, "waits", "pod waits", "pods wait");
        show_action(cli, pods, "is not due", "pod does not start now", "pods do not start now");
        json_decref(plan);
    }
    return result;
}
