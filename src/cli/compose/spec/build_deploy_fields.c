/* The field table: the `build` and `deploy` sections of a service. */
#include "src/cli/compose/spec/table.h"

/* clang-format off */
#define ONE_FILE    "the Dockerfile's `--mount` sets this"
#define LOCAL_CACHE "builds use only the cache of their node"
#define NO_ATTESTATIONS "builds create no attestations"
#define CONFINED    "build steps run with fixed privileges and limits"

static const struct spec_field build_secret[] = {
    {IS("gid", TEXT, 0), WARNED(ONE_FILE)},
    {IS("mode", MODE, ZERO), WARNED(ONE_FILE)},
    {IS("source", TEXT, 0)},
    {IS("target", TEXT, 0), HONORED(NULL, "the ID of the secret")},
    {IS("uid", TEXT, 0), WARNED(ONE_FILE)},
    {.name = NULL},
};

const struct spec_field spec_build[] = {
    {IS("additional_contexts", PAIRS, 0), REJECTED("a build has one context; use a stage")},
    {IS("args", PAIRS, NULLS)},
    {IS("cache_from", TEXT, LIST), HARMLESS(LOCAL_CACHE)},
    {IS("cache_to", TEXT, LIST), HARMLESS(LOCAL_CACHE)},
    {IS("context", TEXT, 0), HONORED(NULL, "a local directory")},
    {IS("dockerfile", TEXT, 0)},
    {IS("dockerfile_inline", TEXT, 0)},
    {IS("entitlements", TEXT, LIST), WARNED(CONFINED)},
    {IS("extra_hosts", HOSTS, 0), WARNED("build steps resolve names as pods do")},
    {IS("isolation", TEXT, 0), HARMLESS("it applies only to Windows")},
    {IS("labels", PAIRS, 0)},
    {IS("network", TEXT, 0), WARNED("the network of build steps cannot be chosen")},
    {IS("no_cache", BOOLEAN, 0)},
    {IS("no_cache_filter", TEXT, SINGLE), HONORED(NULL, "disables the cache for all stages")},
    {IS("platforms", TEXT, LIST), WARNED("an image has the platform of the node that builds it")},
    {IS("privileged", BOOLEAN, 0), WARNED(CONFINED)},
    {IS("provenance", SCALAR, 0), HARMLESS(NO_ATTESTATIONS)},
    {IS("pull", BOOLEAN, 0)},
    {IS("sbom", SCALAR, 0), HARMLESS(NO_ATTESTATIONS)},
    {MAP("secrets", build_secret, LIST), .short_key = "source"},
    {IS("shm_size", BYTES, 0), WARNED(CONFINED)},
    {IS("ssh", PAIRS, 0), WARNED("no SSH agent is forwarded; pass a key under `secrets`")},
    {DISTINCT("tags", LIST)},
    {IS("target", TEXT, 0)},
    {IS("ulimits", INTEGER, NAMED | REPLACE), .fields = spec_ulimit, WARNED(CONFINED)},
    {.name = NULL},
};

const struct spec_field spec_device_request[] = {
    {IS("capabilities", TEXT, SET), HONORED(NULL, "must not ask for a `tpu`")},
    {IS("count", COUNT, 0), HONORED(NULL, "`all` requests one GPU, with a note")},
    {IS("device_ids", TEXT, SET), HONORED(NULL, "selects GPUs by index or UUID; services that name the same single GPU share it")},
    {IS("driver", TEXT, 0), HONORED(NULL, "`nvidia` or `cdi`")},
    {IS("options", PAIRS, 0), WARNED("device requests have no options")},
    {.name = NULL},
};

static const struct spec_field limits[] = {
    {IS("cpus", NUMBER, 0), HONORED(deploy_cpu_limit, NULL)},
    {IS("memory", BYTES, 0), HONORED(deploy_memory_limit, NULL)},
    {IS("pids", INTEGER, 0), WARNED("each node sets the process limit for its pods")},
    {.name = NULL},
};

static const struct spec_field discrete_resource[] = {
    {IS("kind", TEXT, ZERO)},
    {IS("value", INTEGER, ZERO)},
    {.name = NULL},
};

static const struct spec_field generic_resource[] = {
    {MAP("discrete_resource_spec", discrete_resource, 0)},
    {.name = NULL},
};

static const struct spec_field reservations[] = {
    {IS("cpus", NUMBER, 0), HONORED(deploy_cpu_request, NULL)},
    {MAP("devices", spec_device_request, LIST), HONORED(deploy_gpus, "`nvidia.com/gpu`")},
    {MAP("generic_resources", generic_resource, LIST), WARNED("request GPUs under `devices`")},
    {IS("memory", BYTES, 0), HONORED(deploy_memory_request, NULL)},
    {.name = NULL},
};

static const struct spec_field resources[] = {
    {MAP("limits", limits, 0)},
    {MAP("reservations", reservations, 0), HONORED(NULL, "resource requests")},
    {.name = NULL},
};

static const struct spec_field preference[] = {
    {IS("spread", TEXT, 0)},
    {.name = NULL},
};

static const struct spec_field placement[] = {
    {IS("constraints", TEXT, LIST), HONORED(deploy_constraints, "node affinity")},
    {IS("max_replicas_per_node", INTEGER, 0), HONORED(deploy_per_node, "1; others cause a note")},
    {MAP("preferences", preference, LIST), HONORED(deploy_preferences, "topology spread")},
    {.name = NULL},
};

#define BACKOFF "containers restart with exponential backoff"

static const struct spec_field restart_policy[] = {
    {IS("condition", TEXT, 0), HONORED(NULL, "like `restart`")},
    {IS("delay", DURATION, ZERO), HARMLESS(BACKOFF)},
    {IS("max_attempts", INTEGER, ZERO), HONORED(NULL, "like the N of `restart: on-failure:N`")},
    {IS("window", DURATION, ZERO), HARMLESS(BACKOFF)},
    {.name = NULL},
};

#define DEADLINE "an update fails if it makes no progress for 10 minutes"
#define ORDER    IS("order", TEXT, 0), .choices = "start-first|stop-first"

static const struct spec_field update[] = {
    {IS("delay", DURATION, 0), HONORED(NULL, "`minReadySeconds`")},
    {IS("failure_action", TEXT, 0), HONORED(NULL, "`rollback`; otherwise the update pauses")},
    {IS("max_failure_ratio", NUMBER, 0), HARMLESS(DEADLINE)},
    {IS("monitor", DURATION, 0), HARMLESS(DEADLINE)},
    {ORDER},
    {IS("parallelism", INTEGER, ZERO)},
    {.name = NULL},
};

static const struct spec_field rollback[] = {
    {IS("delay", DURATION, 0)},
    {IS("failure_action", TEXT, 0)},
    {IS("max_failure_ratio", NUMBER, 0)},
    {IS("monitor", DURATION, 0)},
    {ORDER},
    {IS("parallelism", INTEGER, ZERO)},
    {.name = NULL},
};

const struct spec_field spec_deploy[] = {
    {IS("endpoint_mode", TEXT, 0), HONORED(NULL, "`dnsrr` is a headless Service")},
    {IS("labels", PAIRS, 0), HONORED(service_workload_labels, "annotations of the workload")},
    {IS("mode", TEXT, 0), HONORED(NULL, "`replicated`, `global` or `replicated-job`")},
    {MAP("placement", placement, ALWAYS)},
    {IS("replicas", INTEGER, ZERO)},
    {MAP("resources", resources, ALWAYS)},
    {MAP("restart_policy", restart_policy, 0)},
    {MAP("rollback_config", rollback, 0), HARMLESS("rollbacks follow `update_config`")},
    {MAP("update_config", update, 0), HONORED(deploy_update, "the rolling update strategy")},
    {.name = NULL},
};
/* clang-format on */
