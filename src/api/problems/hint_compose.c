/* The hints for the objects of a Compose project, where they differ from those in hint_texts.c.
 * They name the setting of the Compose file, which is the only source that the user has. The next
 * `shoal up` would also undo most changes to the objects themselves.
 *
 * {service} stands for the arguments that name the workload. */
#include "src/api/problems/hints.h"

static const char *const templates[HINT_FIRST_CONDITION] = {
    /* Pods that are on a node */
    [HINT_POD_NODE_DOWN] = "The service's node is down, so ask an administrator to restart or "
                           "remove it. `shoal why {service}` shows when the service moves.",
    [HINT_POD_FAILED] = "Read why the container failed with `shoal logs {pod} -n {namespace}`. "
                        "Then fix the cause, and run `shoal up` in the project's directory.",
    [HINT_POD_INTERRUPTED] = "The container was stopped through no fault of its own. If it is not "
                             "replaced, run `shoal up` in the project's directory.",
    [HINT_COMPLETES] = "The container exits successfully, so it is restarted. For a task that "
                       "finishes, set `restart: on-failure` {edit}.",
    [HINT_CANNOT_START] =
        "Correct the service's `command`, `entrypoint`, `user` or `volumes` {edit}.",
    [HINT_HOOK] = "Correct the service's `post_start` {edit}.",
    [HINT_PORT_CLOSED] =
        "Make the server listen on 0.0.0.0, or correct `ports` or "
        "`x-shoal.ingress.port` {edit}. A server that starts slowly needs a `healthcheck`.",
    [HINT_READINESS] =
        "Read why the service is not healthy with `shoal logs {pod} -n {namespace}`. "
        "If its `healthcheck` is wrong, or needs a longer `start_period`, correct it {edit}.",
    [HINT_MEMORY_LIMIT] =
        "Raise the service's `mem_limit` or `deploy.resources.limits.memory` {edit}.",
    [HINT_MEMORY_REQUEST] = "The node ran out of memory. Set a `mem_reservation` and a `mem_limit` "
                            "that cover the service's usage {edit}.",
    [HINT_STORAGE] = "The container used too much disk space. Add its data directory to the "
                     "service's `volumes` {edit}.",
    [HINT_IMAGE_NAME] = "Correct the service's `image` {edit}.",
    [HINT_IMAGE_ACCESS] = "The registry denies access to the image, or hides that it does not "
                          "exist. Give the namespace credentials for the registry, or correct the "
                          "service's `image` {edit}.",
    [HINT_IMAGE_PULL] = "Check that the nodes can reach the registry. If the service's `image` is "
                        "wrong, correct it {edit}.",
    [HINT_IMAGE_ABSENT] = "Load the image into the cluster, or correct the service's `image` or "
                          "`pull_policy` {edit}.",
    [HINT_SOURCE] = "Check that the nodes can reach the source. If the `url` or `secret` of "
                    "`x-shoal.source` is wrong, correct it {edit}.",
    [HINT_SECRET_MISSING] =
        "Run `shoal up` in the project's directory. If the file declares `{other}` as "
        "`external`, create that Secret in namespace {namespace} first.",
    [HINT_CONFIGMAP_MISSING] =
        "Run `shoal up` in the project's directory. If the file declares `{other}` as "
        "`external`, create that ConfigMap in namespace {namespace} first.",
    [HINT_SECRET_KEY_MISSING] = "The Secret `{other}` needs a key with the name of the entry under "
                                "`secrets`. Add that key, or rename the entry {edit}.",
    [HINT_CONFIGMAP_KEY_MISSING] =
        "The ConfigMap `{other}` needs a key with the name of the entry under "
        "`configs`. Add that key, or rename the entry {edit}.",
    [HINT_CONFIG_REPLACED] = "Check the new values before the container is replaced. To apply them "
                             "now, run `shoal restart {service}` in the project's directory.",

    /* Pods that are on no node, and workloads */
    [HINT_WHY] = "See the verdict of each node with `shoal why {service}`.",
    [HINT_DEVICES_HELD] = "Give that workload a lower priority than the model, such as with "
                          "`x-shoal.priority_class: shoal-preemptible`, or wait until it ends. "
                          "`shoal why {service}` shows the queue.",
    [HINT_RESOURCES] =
        "Add a node, or lower the service's `deploy.resources.reservations`, "
        "`mem_reservation` or `gpus` {edit}. `shoal why {service}` shows what each node lacks.",
    [HINT_CONSTRAINTS] = "Label or add a node, or relax the service's `deploy.placement` or "
                         "`platform` {edit}. `shoal why {service}` shows the verdict of each node.",
    [HINT_TAINTS] = "Ask an administrator to remove the taint from a node, or to add one. `shoal "
                    "why {service}` shows the verdict of each node.",
    [HINT_CORDONED] = "Ask an administrator to uncordon a node. `shoal why {service}` shows which "
                      "nodes are cordoned.",
    [HINT_KILLS_NODES] = "The service may be crashing nodes. Set a `mem_limit`, and review "
                         "`privileged` and `cap_add` {edit}.",
    [HINT_CLAIM_MISSING] = "Restore the volume `{other}` in namespace {namespace}. Unless it is "
                           "`external`, you can also run `shoal up` in the project's directory, "
                           "which creates an empty one.",
    [HINT_CLAIM_FAILS_OVER] =
        "Wait for the volume's lease to expire, or bring its node back. To "
        "shorten later waits, set the volume's `x-shoal.failover_seconds` {edit}.",
    [HINT_ROLLOUT_FAILED] =
        "Fix the service, and run `shoal up` in the project's directory. To "
        "return to the previous revision instead, run `shoal rollback {project} -n {namespace}`.",
    [HINT_UPDATE_DATA] =
        "The old container serves while the download is retried. Fix the cause, or run "
        "`shoal rollback {project} -n {namespace}`. If the disk cannot hold both versions, stop "
        "the service first.",
    [HINT_JOB_FAILED] = "Read why the service failed with `shoal logs {service}`. Then fix the "
                        "cause, and run `shoal up` in the project's directory.",

    /* Autoscalers */
    [HINT_AUTOSCALER_TARGET] =
        "Run `shoal up` in the project's directory to create the service again.",

    /* Problems with a memory */
    [HINT_REPEATED_OOM] = "Raise the service's `mem_limit` or `deploy.resources.limits.memory` "
                          "{edit}. `shoal top {object} --since 7d` shows how its usage has grown.",
    [HINT_CRONJOB_FAILED] =
        "Read why the run failed with `shoal logs {object} --since 7d --tail 20`. "
        "The problem ends when a scheduled run succeeds.",
    [HINT_RUN_OVERDUE] = "See which runs are active with `shoal describe {object}`, and delete one "
                         "that hangs. If runs take this long, change `x-shoal.schedule` {edit}.",

    /* Volumes */
    [HINT_REPLICA_NO_NODE] = "Add a node that meets the conditions in the message, or lower the "
                             "volume's `x-shoal.replicas` {edit}.",
    [HINT_NOT_REPLICATED] =
        "To keep a copy on another node, give the named volume `x-shoal.replicas: 1` "
        "{edit}. If the data needs none, use 0 instead of 1.",

    /* Services and Ingresses */
    [HINT_NO_ENDPOINTS] = "The service has no container that is ready. If it should run, use "
                          "`shoal up` in the project's directory.",
    [HINT_TARGET_PORT] =
        "Make the server listen on 0.0.0.0, or correct `ports` or "
        "`x-shoal.ingress.port` {edit}. A server that starts slowly needs a `healthcheck`.",
    [HINT_PORT_TAKEN] = "Free the port, or publish another one under `ports` {edit}.",
    [HINT_INGRESS_SETTING] = "Correct the service's `x-shoal.ingress` {edit}.",
    [HINT_INGRESS_BACKEND] = "Run `shoal up` in the project's directory to complete the route.",
    [HINT_INGRESS_NO_PODS] = "The service has no container that is ready. `shoal ps --all` in the "
                             "project's directory shows their states.",
    [HINT_INGRESS_HOST_TAKEN] = "Deploy the project to the namespace that owns the host, or choose "
                                "another `x-shoal.ingress.host` {edit}.",
    [HINT_INGRESS_USERS] =
        "Run `shoal up` in the project's directory to store `x-shoal.ingress.token` again.",
};

const char *hint_compose_template(enum hint hint)
{
    return hint < HINT_FIRST_CONDITION ? templates[hint] : NULL;
}
