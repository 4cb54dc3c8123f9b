/* The last step of a drain: waits until the replicas of the node's volumes are complete. The
 * agents refresh them by themselves once the last pod has stopped (docs/adr/0144). */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/cluster/drain.h"
#include "src/cli/volumes/volume.h"

#define REPLICAS_POLL_MS 500

/* Returns true if a pod that is not evicted, such as that of a DaemonSet, still uses the PVC. */
static bool claim_stays_mounted(const json_t *pods, const json_t *claim)
{
    JSON_ARRAY_FOREACH (pod, pods) {
        const char *phase = field_text(pod, "status.phase");
        if (!STRING_IS_ONE_OF(phase, "Succeeded", "Failed") &&
            string_equal(field_text(pod, "metadata.namespace"),
                         field_text(claim, "metadata.namespace")) &&
            field_find(field_at(pod, "spec.volumes"), "persistentVolumeClaim.claimName",
                       field_text(claim, "metadata.name")) != NULL)
            return true;
    }
    return false;
}

/* Returns why waiting would not give the PVC a complete replica, or NULL if it may. */
static const char *find_replica_obstacle(const json_t *pods, const json_t *claim)
{
    const char *problem = field_text(claim, "status.shoal.replication.problem");
    if (json_array_size(volume_replicas(claim)) == 0 && problem[0] != '\0')
        return problem;
    return claim_stays_mounted(pods, claim) ? "a DaemonSet's pod still uses it" : NULL;
}

/* Returns what the PVC's replicas wait for, or NULL if one is complete and no other is about to be.
 * A replica that fails, or is still being created, does not hold up the drain then. */
static const char *find_replica_delay(const json_t *claim)
{
    const json_t *replicas = volume_replicas(claim);
    const char *delay = "no replica is on a node that is up";
    bool has_complete = false;
    JSON_ARRAY_FOREACH (replica, replicas) {
        const char *error = field_text(replica, "error");
        if (!field_true(replica, "nodeIsUp"))
            continue;
        if (field_true(replica, "complete"))
            has_complete = true;
        else if (error[0] != '\0')
            delay = error;
        else if (field_at(replica, "instantMs") != NULL && !field_true(replica, "surplus"))
            return "a replica is being refreshed";
        else
            delay = "a replica is being created";
    }
    return has_complete ? NULL : delay;
}

/* Describes the first PVC whose replicas are not complete, and prints each message once. */
static void describe_replica_waits(const struct drain *drain, const char *node,
                                   const json_t *claims, const json_t *pods, json_t *printed,
                                   struct buf *ret_wait)
{
    buf_auto_t line = BUF_INIT;
    buf_clear(ret_wait);
    JSON_ARRAY_FOREACH (claim, claims) {
        const char *delay = find_replica_delay(claim);
        if (!string_equal(field_text(claim, "status.shoal.node"), node) ||
            field_number(claim, "status.shoal.replication.wanted", 0) <= 0 || delay == NULL)
            continue;
        const char *obstacle = find_replica_obstacle(pods, claim);
        buf_clear(&line);
        buf_printf(&line, "persistentvolumeclaim/%s in %s %s: %s",
                   field_text(claim, "metadata.name"), field_text(claim, "metadata.namespace"),
                   obstacle != NULL ? "gets no complete replica"
                                    : "is waiting for a complete replica",
                   obstacle != NULL ? obstacle : delay);
        if (json_object_get(printed, buf_text(&line)) == NULL)
            fprintf(drain->cli->io.out, "%s\n", buf_text(&line));
        json_object_set_new(printed, buf_text(&line), json_true());
        if (obstacle == NULL && ret_wait->size_bytes == 0)
            buf_append_text(ret_wait, buf_text(&line));
    }
    (void)fflush(drain->cli->io.out);
}

int drain_await_replicas(const struct drain *drain, const char *node, const json_t *pods,
                         struct error *error)
{
    json_auto_t *printed = json_object();
    buf_auto_t wait = BUF_INIT;
    int result = 0;
    while (result == 0) {
        json_auto_t *claims = NULL;
        result =
            resource_list(drain->client, &model_kind_persistentvolumeclaim, NULL, &claims, error);
        describe_replica_waits(drain, node, claims, pods, printed, &wait);
        if (result < 0 && error->code == ERROR_DENIED) {
            fprintf(drain->cli->io.err, "Warning: not waiting for the replicas of volumes: %s\n",
                    error->message);
            *error = ERROR_INIT;
            result = 0;
        }
        if (wait.size_bytes == 0)
            break;
        if (client_now_ms(drain->client) >= drain->until_ms)
            result = error_set(error, ERROR_TIMEOUT, "node %s has no pods left, but %s", node,
                               buf_text(&wait));
        else
            client_sleep(drain->client, REPLICAS_POLL_MS);
    }
    return result;
}
