/* Waits for changes of PVCs and their volumes. */
#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/volumes/volume.h"

#define POLL_MS 250
/* How long to wait for the volume's node to see the PersistentVolume of a new PVC. */
#define POLICY_WAIT_MS 30000
/* How long to wait for a replica whose refresh fails. The first one after an adoption always does.
 */
#define FAILING_REPLICA_WAIT_MS 20000

int volume_get_users(struct client *client, const json_t *claim, json_t **ret_pods,
                     struct error *error)
{
    if (resource_list(client, &model_kind_pod, field_text(claim, "metadata.namespace"), ret_pods,
                      error) < 0)
        return -1;
    for (size_t i = json_array_size(*ret_pods); i-- > 0;)
        if (!volume_is_used(claim, json_array_get(*ret_pods, i)))
            json_array_remove(*ret_pods, i);
    return 0;
}

/* Returns false if no running pod keeps the PVC, or if the user may not list pods. */
static bool explain_wait(struct client *client, const json_t *claim, struct error *ret_reason)
{
    json_auto_t *pods = NULL;
    const json_t *user = NULL;
    (void)volume_get_users(client, claim, &pods, &ERROR_INIT);
    JSON_ARRAY_FOREACH (pod, pods)
        if (field_at(pod, "spec.nodeName") != NULL &&
            field_at(pod, "metadata.deletionTimestamp") == NULL)
            user = pod;
    const bool is_found = user != NULL;
    if (is_found)
        error_set(ret_reason, ERROR_TIMEOUT,
                  "pvc/%s stays while pod %s uses it; it is deleted with its data as soon "
                  "as that pod is stopped or replaced",
                  field_text(claim, "metadata.name"), field_text(user, "metadata.name"));
    return is_found;
}

int volume_await_deletion(struct cli *cli, struct client *client, const json_t *claim,
                          uint64_t timeout_ms, struct error *error)
{
    const char *name = field_text(claim, "metadata.name");
    const uint64_t until_ms = client_now_ms(client) + timeout_ms;
    for (bool is_explained = false;; client_sleep(client, POLL_MS)) {
        struct error failure = ERROR_INIT;
        json_t *current = NULL;
        if (resource_get(client, &model_kind_persistentvolumeclaim,
                         field_text(claim, "metadata.namespace"), name, &current, &failure) < 0 &&
            failure.code != ERROR_NOT_FOUND && failure.code != ERROR_DENIED) {
            *error = failure;
            return -1;
        }
        bool remains =
            json_equal(field_at(current, "metadata.uid"), field_at(claim, "metadata.uid"));
        json_decref(current);
        if (!remains)
            return 0;
        if (!is_explained && (is_explained = explain_wait(client, claim, &failure)))
            output_warning(cli, failure.message);
        if (client_now_ms(client) >= until_ms)
            return error_set(error, ERROR_TIMEOUT,
                             "pvc/%s is still terminating; see `shoal get pvc %s -n %s -o yaml`",
                             name, name, field_text(claim, "metadata.namespace"));
    }
}

int volume_await_discardable(struct client *client, const char *node, const char *volume,
                             struct error *error)
{
    const uint64_t until_ms = client_now_ms(client) + POLICY_WAIT_MS;
    for (;; client_sleep(client, POLL_MS)) {
        json_auto_t *nodes = NULL;
        if (client_get(client, "/shoal/v1/volumes", &nodes, error) < 0)
            return -1;
        const json_t *found = volume_on_node(nodes, node, volume);
        bool ready = string_equal(field_text(found, "state"), "Bound") &&
                     string_equal(field_text(found, "reclaimPolicy"), "Delete");
        if (ready)
            return 0;
        if (client_now_ms(client) >= until_ms)
            return error_set(error, ERROR_TIMEOUT, "the volume's node did not respond");
    }
}

int volume_await_adoption(struct client *client, const char *path, uint64_t timeout_ms,
                          json_t **ret_response, struct error *error)
{
    const struct client_request request = {.method = "POST",
                                           .path = path,
                                           .idle_timeout_ms = timeout_ms < UINT32_MAX
                                                                  ? (uint32_t)timeout_ms
                                                                  : CLIENT_IDLE_TIMEOUT_NEVER};
    return client_call(client, &request, ret_response, error);
}

/* ---- Replicas after a restore */

static bool has_new_data(const json_t *replica)
{
    return field_at(replica, "instantMs") != NULL && !field_true(replica, "replaced");
}

/* Returns a replica that is getting the new data, or NULL. Prefers one that is not failing. */
static const json_t *find_refreshing(const json_t *replicas)
{
    const json_t *found = NULL;
    JSON_ARRAY_FOREACH (replica, replicas) {
        if (!has_new_data(replica) && field_true(replica, "nodeIsUp") &&
            !field_true(replica, "surplus") && (found == NULL || field_at(found, "error") != NULL))
            found = replica;
    }
    return found;
}

static void report_replicas(struct cli *cli, const json_t *replicas)
{
    buf_auto_t text = BUF_INIT;
    size_t count = 0;
    JSON_ARRAY_FOREACH (replica, replicas) {
        const char *error = field_text(replica, "error");
        count += has_new_data(replica);
        if (has_new_data(replica) ||
            (field_true(replica, "surplus") && !field_true(replica, "replaced")))
            continue;
        buf_clear(&text);
        buf_printf(&text, "the replica on %s does not have the restored data: %s",
                   field_text(replica, "node"),
                   !field_true(replica, "nodeIsUp") ? "that node is down"
                   : field_true(replica, "surplus") ? "it is no longer refreshed"
                   : error[0] != '\0'               ? error
                                                    : "its refresh has not finished");
        buf_append_text(&text, ". Until it does, it is not promoted automatically");
        output_warning(cli, buf_text(&text));
    }
    if (count > 0)
        fprintf(cli->io.out, "%zu replica%s the restored data\n", count,
                count == 1 ? " has" : "s have");
}

void volume_await_replicas(struct cli *cli, struct client *client, const json_t *claim,
                           int64_t epoch, uint64_t timeout_ms)
{
    const uint64_t began_ms = client_now_ms(client);
    uint64_t progressed_ms = began_ms;
    struct error error = ERROR_INIT;
    json_t *current = NULL;
    bool is_known = false; /* The node that responds has the binding of `epoch`. */
    while (resource_get(client, &model_kind_persistentvolumeclaim,
                        field_text(claim, "metadata.namespace"), field_text(claim, "metadata.name"),
                        &current, &error) == 0) {
        const json_t *refreshing = find_refreshing(volume_replicas(current));
        const uint64_t now_ms = client_now_ms(client);
        is_known = field_number(current, "status.shoal.replication.epoch", epoch) >= epoch;
        if (refreshing != NULL && field_at(refreshing, "error") == NULL)
            progressed_ms = now_ms;
        if ((is_known && refreshing == NULL) || client_is_interrupted(client) ||
            now_ms >= began_ms + timeout_ms || now_ms >= progressed_ms + FAILING_REPLICA_WAIT_MS)
            break;
        output_progress(cli, "refreshing its replicas");
        json_decref(current);
        current = NULL;
        client_sleep(client, POLL_MS);
    }
    output_progress_end(cli);
    if (current != NULL && is_known)
        report_replicas(cli, volume_replicas(current));
    else
        output_warning(cli, "its replicas may not have the restored data; see `shoal volume list`");
    json_decref(current);
}
