#include "src/model/validation/own_names.h"

#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/status/port_list.h"
#include "base/text.h"
#include "model/decode/address_pool.h"
#include "model/decode/gateway.h"
#include "model/decode/ingress.h"
#include "model/decode/service.h"
#include "model/decode/workload.h"
#include "model/object/canary.h"
#include "model/object/concurrency.h"
#include "model/object/local_ports.h"
#include "model/object/network_names.h"
#include "model/object/revision.h"
#include "model/object/volume.h"
#include "model/object/volume_attachment.h"
#include "model/object/volume_group.h"
#include "model/object/volume_policy.h"
#include "model/object/workspace.h"
#include "model/pod/compose_network.h"
#include "model/pod/compose_settings.h"
#include "model/pod/finish_requests.h"
#include "model/pod/gpu_sharing.h"
#include "model/pod/seed_volumes.h"
#include "model/pod/snapshot_hooks.h"
#include "model/pod/task_template.h"
#include "model/pod/turns.h"
#include "model/pod/ulimits.h"
#include "model/pod/user.h"
#include "model/schema/limits.h"
#include "model/units/timestamp.h"
#include "src/features/certificates/model/acme.h"
#include "src/features/pipelines/model/grid.h"
#include "src/features/pipelines/model/pipeline.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"
#include "src/model/validation/formats.h"

#define PREFIX MODEL_OWN_PREFIX
/* Enough for any 64-bit number. */
#define NUMBER_DIGITS_MAX 20
/* Enough for the names of a container, a user and a group. */
#define USER_CHARS_MAX     255
#define HOSTNAME_CHARS_MAX 63
#define HOSTNAME_CHARS     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

/* Maximum canary-weight-total. Ingress validation later checks the steps against the Ingress's own
 * total. */
#define CANARY_WEIGHT_MAX 999999

/* ---- Values */

static bool is_number(const char *text)
{
    size_t length = strlen(text);
    return length > 0 && length <= NUMBER_DIGITS_MAX && strspn(text, "0123456789") == length;
}

static bool is_count(const char *text, unsigned long long count_max)
{
    const unsigned long long count = is_number(text) ? strtoull(text, NULL, 10) : 0;
    return count > 0 && count <= count_max;
}

static bool is_idle_seconds(const char *text)
{
    return is_count(text, MODEL_IDLE_CONNECTION_S_MAX);
}

static bool is_turn_seconds(const char *text)
{
    return is_count(text, MODEL_TURN_S_MAX);
}

static bool is_drain_seconds(const char *text)
{
    return is_count(text, MODEL_DRAIN_S_MAX);
}

static bool is_request_limit(const char *text)
{
    return is_count(text, MODEL_CONCURRENT_REQUESTS_MAX);
}

static bool is_time(const char *text)
{
    wall_ms_t wall_ms = 0;
    return timestamp_parse(text, &wall_ms);
}

static bool is_percent(const char *text)
{
    uint32_t percent = 0;
    return model_ingress_percent(text, &percent);
}

static bool is_canary_steps(const char *text)
{
    struct model_canary_steps steps;
    struct error ignored = ERROR_INIT;
    return model_canary_steps_parse(text, CANARY_WEIGHT_MAX, &steps, &ignored) == 0;
}

static bool is_floating_address(const char *text)
{
    return model_ipv4_parse(text) != 0 || string_equal(text, MODEL_FLOATING_ADDRESS_AUTO);
}

static bool is_step_name(const char *text)
{
    return text != NULL && model_format_fits(MODEL_FORMAT_LABEL_NAME, text);
}

static bool is_digest(const char *text)
{
    static const char algorithm[] = "sha256:";
    if (text == NULL || !string_has_prefix(text, algorithm))
        return false;
    text += strlen(algorithm);
    return strlen(text) == 64 && strspn(text, "0123456789abcdef") == 64;
}

/* Returns true for a list such as "web=sha256:... sidecar=sha256:...". */
static bool is_images(const char *text)
{
    while (*text != '\0') {
        size_t length = strcspn(text, " ");
        if (memchr(text, '=', length) == NULL)
            return false;
        text += length + (text[length] == ' ');
    }
    return true;
}

static bool is_user(const char *text)
{
    const char *user = strchr(text, '=');
    return user != NULL && user != text && user[1] != '\0' && strlen(text) <= USER_CHARS_MAX;
}

static bool is_hostname_template(const char *text)
{
    struct model_task task;
    buf_auto_t name = BUF_INIT;
    for (size_t i = 0; i < MODEL_TASK_FIELDS_COUNT; i++)
        task.values[i] = "x";
    model_template_expand(text, &task, &name);
    return name.size_bytes > 0 && name.size_bytes <= HOSTNAME_CHARS_MAX &&
           strspn(buf_text(&name), HOSTNAME_CHARS) == name.size_bytes;
}

static bool is_hostname_list(const char *text)
{
    return text[0] != '\0' && text[strspn(text, HOSTNAME_CHARS ",")] == '\0';
}

static bool is_port_list(const char *value)
{
    while (port_list_next(&value) != 0)
        if (*value == '\0')
            return true;
    return false;
}

static bool is_served_model(const char *text)
{
    size_t length = 0;
    while (text[length] > ' ' && text[length] <= '~' && strchr("\"\\", text[length]) == NULL)
        length++;
    return text[length] == '\0' && length > 0 && length <= MODEL_SERVED_MODEL_CHARS_MAX;
}

static bool is_ulimits(const char *text)
{
    struct model_ulimits limits;
    return model_ulimits_parse(text, &limits);
}

static bool is_files(const char *text)
{
    json_t *files = model_json_parse(text, MODEL_OBJECT_VALUES_MAX),
           *from = json_object_get(files, "from");
    const char *to = model_json_text(files, "to");
    size_t valid_count = (size_t)is_step_name(to) + (size_t)json_is_object(from);
    bool valid = json_is_object(files) && json_object_size(files) == valid_count &&
                 json_object_size(from) <= MODEL_FILES_SOURCES_MAX;
    JSON_OBJECT_FOREACH (step, digest, from) {
        const char *value = json_text(digest);
        valid = valid && is_step_name(step) && is_digest(value);
    }
    json_decref(files);
    return valid;
}

static bool is_grid_parameter(const json_t *parameter)
{
    const json_t *values = json_object_get(parameter, "values");
    const char *name = model_json_text(parameter, "name");
    JSON_ARRAY_FOREACH (value, values)
        if (!json_is_string(value))
            return false;
    return name != NULL && model_format_fits(MODEL_FORMAT_LABEL_VALUE, name) &&
           json_array_size(values) > 0 && json_array_size(values) <= MODEL_GRID_MAX &&
           json_object_size(parameter) == 2;
}

static bool is_grid(const char *text)
{
    json_auto_t *grid = model_json_parse(text, MODEL_GRID_VALUES_MAX);
    bool valid = json_is_array(grid) && json_array_size(grid) <= MODEL_GRID_PARAMETERS_MAX &&
                 model_grid_size(grid) <= MODEL_GRID_MAX;
    JSON_ARRAY_FOREACH (item, grid)
        valid = valid && is_grid_parameter(item);
    return valid;
}

static bool is_hook_setting(const char *key, const char *value)
{
    const struct model_pair pair = {key, value};
    struct model_snapshot_hooks hooks;
    struct error ignored = ERROR_INIT;
    if (model_snapshot_hooks_decode(&(struct model_pairs){&pair, 1}, &hooks, &ignored) < 0)
        return false;
    model_snapshot_hooks_fini(&hooks);
    return true;
}

static bool is_hook_command(const char *text)
{
    return is_hook_setting(MODEL_HOOK_PRE, text);
}

static bool is_hook_timeout(const char *text)
{
    return is_hook_setting(MODEL_HOOK_TIMEOUT, text);
}

static bool is_volume_group(const char *text)
{
    size_t count = 0;
    for (const char *name = text;; name++) {
        size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-");
        name += length;
        if (length == 0 || length > MODEL_NAME_CHARS_MAX || ++count > MODEL_VOLUME_GROUP_NAMES_MAX)
            return false;
        if (*name != ',')
            return *name == '\0';
    }
}

static bool is_copied_files(const char *text)
{
    json_auto_t *sources = json_loads(text, 0, NULL);
    JSON_OBJECT_FOREACH (path, volume, sources)
        if (path[0] != '/' || !json_is_string(volume))
            return false;
    return json_is_object(sources);
}

static bool is_copy_targets(const char *text)
{
    json_auto_t *targets = json_loads(text, 0, NULL);
    JSON_OBJECT_FOREACH (path, type, targets)
        if (!STRING_IS_ONE_OF(json_text(type), "file", "directory"))
            return false;
    return json_is_object(targets);
}

static bool is_overwrite_request(const char *text)
{
    json_auto_t *requests = json_loads(text, 0, NULL);
    JSON_OBJECT_FOREACH (path, request, requests) {
        if (json_unpack(request, "{s:s, s:s, s:[]}", "id", &(const char *){NULL}, "source",
                        &(const char *){NULL}, "paths") < 0)
            return false;
        JSON_ARRAY_FOREACH (item, json_object_get(request, "paths"))
            if (!json_is_string(item))
                return false;
    }
    return json_is_object(requests);
}

static bool is_snapshot_id(const char *text)
{
    return strlen(text) == MODEL_SNAPSHOT_ID_CHARS &&
           strspn(text, "0123456789abcdef") == MODEL_SNAPSHOT_ID_CHARS;
}

/* ---- The table */

static const struct model_own_level workloads = {"a workload",
                                                 {"Deployment", "StatefulSet", "DaemonSet",
                                                  "ReplicaSet", "ReplicationController", "Job",
                                                  "JobTemplateSpec", "Pod"}};
static const struct model_own_level rollouts = {"a Deployment, StatefulSet or DaemonSet",
                                                {"Deployment", "StatefulSet", "DaemonSet"}};
static const struct model_own_level deployments = {"a Deployment", {"Deployment"}};
static const struct model_own_level jobs = {"a Job or a CronJob's jobTemplate",
                                            {"Job", "JobTemplateSpec"}};
static const struct model_own_level pods = {"a Pod or a pod template", {"Pod", "PodTemplateSpec"}};
static const struct model_own_level services = {"a Service", {"Service"}};
static const struct model_own_level balancers = {"a Service or Gateway", {"Service"}};
static const struct model_own_level ingresses = {"an Ingress", {"Ingress"}};
static const struct model_own_level claims = {"a PVC", {"PersistentVolumeClaim"}};
static const struct model_own_level volumes = {"a PVC, or in the parameters of a StorageClass",
                                               {"PersistentVolumeClaim"}};
static const struct model_own_level namespaces = {"a Namespace", {"Namespace"}};

#define TEXT    .fits = NULL
#define FLAG    .choices = {"true", "false"}
#define COMMAND .fits = is_hook_command, .expected = "a shell script or a JSON array of strings"
#define NUMBER  .fits = is_number, .expected = "an integer"
#define LABEL   .is_label = true

const struct model_own_name model_own_names[] = {
    {MODEL_ANNOTATION_PLACEMENT, &workloads,
     "With pack, pods fill one node before the next. The default is spread.",
     .choices = {"spread", "pack"}},
    {MODEL_ANNOTATION_REBALANCE, &workloads,
     "With never, pods do not move just to even out the load.", .choices = {"always", "never"}},
    {PREFIX "restart-on-change", &rollouts,
     "Replaces the pods when one of their ConfigMaps or Secrets changes.", FLAG},
    {MODEL_ANNOTATION_UNDO, &deployments,
     "Returns to the last working template after a failed rollout.", FLAG},
    {MODEL_ANNOTATION_MAKE_ROOM, &deployments,
     "Stops an old pod first if nothing else keeps its replacement from fitting.", FLAG},
    {PREFIX "gang", &jobs, "Starts all pods of an Indexed Job together, or none.", FLAG},
    {PREFIX "volume-per-index", &pods,
     "Names a PVC volume of an Indexed Job. Each pod mounts the PVC VOLUME-JOB-INDEX in its place.",
     .fits = NULL},
    {MODEL_ANNOTATION_FINISH_REQUESTS, &pods, "Delays SIGTERM until the pod has no open request.",
     FLAG},
    {MODEL_ANNOTATION_IDLE_CONNECTION, &pods,
     "How long a connection is silent before it counts as idle. The default is 15, or 120 for a "
     "model.",
     .fits = is_idle_seconds, .expected = "a number of seconds from 1 to 86400"},
    {MODEL_ANNOTATION_TURN, &pods, "How long a pod keeps its GPUs while requests wait for a model.",
     .fits = is_turn_seconds, .expected = "a number of seconds from 1 to 300"},
    {MODEL_ANNOTATION_IDLE, &pods, "How long a model has no request before it yields its GPUs.",
     .fits = is_turn_seconds, .expected = "a number of seconds from 1 to 300"},
    {MODEL_ANNOTATION_DRAIN, &pods,
     "How long a model that stops waits for its open requests. The default is 300.",
     .fits = is_drain_seconds, .expected = "a number of seconds from 1 to 3600"},
    {MODEL_ANNOTATION_USER, &pods, "Runs a container as a user that is named in its image.",
     .fits = is_user, .expected = "CONTAINER=USER or CONTAINER=USER:GROUP"},
    {MODEL_ANNOTATION_ULIMITS, &pods, "Sets the resource limits of processes. -1 means no limit.",
     .fits = is_ulimits,
     .expected = "a list of NAME=SOFT:HARD, such as \"nofile=1024:4096,memlock=-1:-1\""},
    {MODEL_ANNOTATION_GPU_GROUP, &pods,
     "Pods that request one GPU share it with the namespace's pods that have the same value.",
     TEXT},
    {MODEL_ANNOTATION_GPU_IDS, &pods, "The GPUs of its node from which a pod gets its own.",
     .fits = model_gpu_ids_are_valid,
     .expected = "a list of indexes or UUIDs, such as \"0,GPU-8f6e\""},
    {MODEL_ANNOTATION_IMAGE_HEALTH_CHECK, &pods,
     "Uses the image's HEALTHCHECK if there is no readiness probe.", FLAG},
    {MODEL_ANNOTATION_AWAIT_PORTS, &pods,
     "Without a health check, a new pod is not Ready until it listens on one of these TCP ports.",
     .fits = is_port_list, .expected = "a list of ports, such as \"80,443\""},
    {MODEL_ANNOTATION_START_PERIOD, &pods,
     "How much longer the health check of a Compose service may fail before it is exhausted.",
     .fits = is_number, .expected = "a number of seconds"},
    {MODEL_ANNOTATION_HOST_GATEWAY, &pods, "Host names that lead to the pod's node.",
     .fits = is_hostname_list, .expected = "host names, separated by commas"},
    {MODEL_ANNOTATION_MAY_COMPLETE, &pods, "Does not restart a Deployment's pod that exits with 0.",
     FLAG},
    {MODEL_ANNOTATION_RESTART_LIMIT, &pods,
     "With shoal.dev/may-complete, restarts a pod that fails only this often, and never replaces "
     "it.",
     NUMBER},
    {MODEL_ANNOTATION_EXPAND_TEMPLATES, &pods,
     "Expands Swarm's templates in the values of variables.", FLAG},
    {MODEL_ANNOTATION_HOSTNAME_TEMPLATE, &pods,
     "Sets a host name that has dots, or is a Swarm template.", .fits = is_hostname_template,
     .expected = "a host name, which may have placeholders, such as \"db-{{.Task.Slot}}\""},
    {MODEL_ANNOTATION_SEED_VOLUMES, &pods,
     "Volumes, separated by commas, that start with the image's files.", TEXT},
    {MODEL_ANNOTATION_COPY_FILES, &pods,
     "Copies the files of a ConfigMap, Secret or image into a mounted PVC.",
     .fits = is_copied_files,
     .expected = "JSON that maps mount paths to volumes, such as {\"/conf\": \"files\"}"},
    {MODEL_ANNOTATION_COPY_TARGETS, &pods,
     "Lets such a copy go to a single file, or to an emptyDir.", .fits = is_copy_targets,
     .expected = "JSON that maps mount paths to \"file\" or \"directory\""},
    {MODEL_ANNOTATION_OVERWRITE_FILES, &pods,
     "Lets such a copy replace the service's files once. `shoal restart --overwrite` sets it.",
     .fits = is_overwrite_request,
     .expected = "JSON that maps mount paths to an id, a source and paths"},
    {MODEL_HOOK_PRE, &pods, "Runs before each snapshot of the pod's volumes.", COMMAND},
    {MODEL_HOOK_POST, &pods, "Runs after each snapshot of the pod's volumes.", COMMAND},
    {MODEL_HOOK_CONTAINER, &pods, "The container of both commands. The default is the first.",
     TEXT},
    {MODEL_HOOK_TIMEOUT, &pods, "The time for each command. The default is 30s.",
     .fits = is_hook_timeout, .expected = "a duration of at most 10m"},
    {MODEL_ANNOTATION_ALL_PORTS, &services, "Forwards every port of the cluster IP to the pods.",
     FLAG},
    {MODEL_ANNOTATION_DOTTED_NAME, &services,
     "Also resolves the Service's name with dots in place of dashes.", FLAG},
    {MODEL_ANNOTATION_AUTH_SERVER, &services,
     "Lets the Ingresses of all namespaces name it in auth-url.", FLAG},
    {MODEL_ANNOTATION_MAX_REQUESTS, &services,
     "Limits the concurrent Ingress and Gateway requests of each pod. Further requests wait.",
     .fits = is_request_limit, .expected = "a number from 1 to 1000"},
    {MODEL_ANNOTATION_FLOATING_ADDRESS, &balancers,
     "The address from an AddressPool. Set it to auto to get one.", .fits = is_floating_address,
     .expected = "an IPv4 address or \"" MODEL_FLOATING_ADDRESS_AUTO "\""},
    {MODEL_ANNOTATION_SERVED_MODEL, &ingresses,
     "Gets the OpenAI requests for this model. Ingresses for other models can share its host and "
     "path.",
     .fits = is_served_model,
     .expected = "at most 255 ASCII characters, without spaces, quotes and backslashes"},
    {MODEL_ANNOTATION_MODEL_PATHS, &ingresses,
     "The paths that the model's server gets besides those for inference.",
     .fits = model_ingress_is_model_paths,
     .expected = "at most 1024 bytes of paths that may end with '*', such as \"/props, "
                 "/v1/responses/*\""},
    {MODEL_ANNOTATION_CANARY_STEPS, &ingresses, "Raises a canary's weight over time.",
     .fits = is_canary_steps,
     .expected = "at most 20 increasing weights, each but the last with a pause, such as \"5:10m, "
                 "25:30m, 100\""},
    {MODEL_ANNOTATION_CANARY_ERRORS, &ingresses,
     "Stops a canary that has more 5xx responses than this.", .fits = is_percent,
     .expected = "a percentage of the canary's requests, such as \"5%\""},
    {MODEL_ANNOTATION_CANARY_MIRROR, &ingresses,
     "Sends the canary copies of requests, and discards its responses.", FLAG},
    {MODEL_ANNOTATION_VOLUME_GROUP, &claims, "Keeps these volumes on one node.",
     .fits = is_volume_group, .expected = "the names of at most 64 PVCs, separated by commas"},
    {MODEL_ANNOTATION_RESTORE, &claims,
     "Fills a new PVC from a scheduled snapshot of its dataSource.", .fits = is_snapshot_id,
     .expected = "an ID from `shoal volume snapshots`"},
    /* `model_check_volume_policy` checks the values of these. */
    {MODEL_VOLUME_REPLICAS, &volumes,
     "The number of copies on other nodes, from 0 (the default) to 4.", TEXT},
    {MODEL_VOLUME_REPLICATION_INTERVAL, &volumes,
     "The age that a replica should not exceed. The default is 1m.", TEXT},
    {MODEL_VOLUME_FAILOVER, &volumes,
     "How a replica is promoted: manual (the default) or automatic.", TEXT},
    {MODEL_VOLUME_FAILOVER_SECONDS, &volumes,
     "How long the volume's node may be silent before an automatic failover, from 15 to 600. The "
     "default is 60. A longer delay survives longer outages, but a failover comes later and can "
     "lose more writes.",
     TEXT},
    {MODEL_VOLUME_FAILOVER_MAX_AGE, &volumes,
     "The oldest replica that is promoted automatically. The default is three intervals.", TEXT},
    {MODEL_VOLUME_FAILOVER_OUTAGE_DELAY, &volumes,
     "The wait for the volume's node after an outage of the cluster. The default is 15m.", TEXT},
    {MODEL_VOLUME_SNAPSHOT_SCHEDULE, &volumes, "A cron schedule for snapshots, in UTC.", TEXT},
    {MODEL_VOLUME_SNAPSHOT_KEEP, &volumes,
     "How many snapshots to keep. The default is 7, and 0 removes all.", TEXT},
    {MODEL_VOLUME_SNAPSHOT_FREEZE, &volumes,
     "How long a snapshot may freeze the pods, up to 30s. The default is 900 ms.", TEXT},
    {MODEL_VOLUME_FILESYSTEM, &volumes,
     "The volume's file system: auto (the default), dedicated or host.", TEXT},
    {MODEL_VOLUME_BACKUP, &volumes, "With false, off-site backups leave out the volume's data.",
     TEXT},
    {PREFIX "service-account-issuer", &namespaces,
     "On kube-system, the issuer URL of service account tokens.", TEXT},
    {PREFIX "user-namespaces", &namespaces, "With required, pods must set hostUsers to false.",
     LABEL},
    {PREFIX "metadata-service", &namespaces,
     "With allow, pods may reach the cloud's metadata service.", LABEL},
    /* Shoal sets the rest. They are still validated, because clients can change them. */
    {MODEL_ANNOTATION_FILES, NULL, "The files that a pipeline's pod reads and writes.",
     .fits = is_files,
     .expected = "JSON such as {\"to\": \"train\", \"from\": {\"prepare\": \"sha256:DIGEST\"}}; "
                 "pipelines set it from the `files` of a step"},
    {MODEL_ANNOTATION_GRID, NULL, "The parameter grid of a pipeline's pod.", .fits = is_grid,
     .expected = "JSON such as [{\"name\": \"rate\", \"values\": [\"0.1\"]}]; pipelines set it "
                 "from the `grid` of a step"},
    {MODEL_ANNOTATION_IMAGES, NULL, "The image digests of a revision.", .fits = is_images,
     .expected = "CONTAINER=DIGEST pairs separated by spaces"},
    {MODEL_ANNOTATION_ROLLOUT, NULL, "The result of a revision's rollout.",
     .choices = {"complete", "failed"}},
    {MODEL_ANNOTATION_UNDONE, NULL, "Why a Deployment was rolled back.", TEXT},
    {PREFIX "reverted-revision", NULL, "The revision of a workload that `shoal up` has reverted.",
     NUMBER},
    {MODEL_ANNOTATION_CATCH_ALL_OWNER, NULL,
     "The namespace that had the catch-all host when a Gateway or route was written.", TEXT},
    {MODEL_ANNOTATION_CANARY_STOPPED, NULL, "Why a canary was stopped. Remove it to resume.", TEXT},
    {MODEL_ANNOTATION_ACME_SERVER, NULL, "The CA that issued a Secret's certificate.", TEXT},
    {MODEL_ANNOTATION_ACME_FINGERPRINT, NULL, "A hash of the certificate that Shoal stored.", TEXT},
    {PREFIX "scheduled-timestamp", NULL, "The time for which a PipelineRun was scheduled.",
     .fits = is_time, .expected = "a time such as 2030-01-31T08:00:00Z"},
    {PREFIX "forbids-concurrency", NULL, "Marks a Job that runs under its CronJob's lease.", TEXT},
    {PREFIX "configs-changed", NULL, "The change that last restarted a workload's pods.", NUMBER},
    {PREFIX "config-checksum", NULL, "A hash of a Compose service's ConfigMaps and Secrets.", TEXT},
    {PREFIX "fencing-token", NULL, "A number that increases when a Lease gets a new holder.",
     NUMBER},
    {PREFIX "slot", NULL, "The index of the replica that a pod runs.", NUMBER},
    {PREFIX "workload-uid", NULL, "The workload of a pod that a revision owns.", TEXT},
    {PREFIX "idle-replicas", NULL, "The stored count of a workload that is scaled to zero.",
     NUMBER},
    {PREFIX "adopted", NULL, "Marks a pod that was running before its agent started.", FLAG},
    {PREFIX "leased-name", NULL, "Marks a Pod that runs only under a lease on its name.", FLAG},
    {PREFIX "written-by-tenant", NULL, "Marks an object whose writer was no cluster administrator.",
     FLAG},
    {PREFIX "granted-by-tenant", NULL, "Marks a binding whose writer was no cluster administrator.",
     FLAG},
    {PREFIX "used-by", NULL, "Whether a namespace has had tenants, or is trusted with the nodes.",
     TEXT},
    {PREFIX "host-ports", NULL, "The host ports that a namespace was granted on first use.", TEXT},
    {PREFIX "written-by", NULL, "The users who have written a workload, Pod or binding.", TEXT},
    {PREFIX "pending-owners", NULL, "The owners of a restored object that do not exist yet.", TEXT},
    {PREFIX "delete-when-scaled", NULL, "Marks a PVC that a StatefulSet's scale-down may delete.",
     TEXT},
    {PREFIX "delete-when-scaled-version", NULL, "The version of the StatefulSet that marked a PVC.",
     TEXT},
    {MODEL_LABEL_RUN_JOB, NULL, "Marks the Job of `shoal run`.", LABEL},
    {MODEL_ANNOTATION_RUN_COMMAND, NULL, "The command of a run, quoted for a shell.", TEXT},
    {MODEL_ANNOTATION_RUN_COMMIT, NULL, "The Git commit of the directory that a run was sent.",
     TEXT},
    {MODEL_ANNOTATION_RUN_USER, NULL, "The credential and the login name of whoever started a run.",
     TEXT},
    {MODEL_ANNOTATION_RUN_RETURNED, NULL,
     "Identifies the files of a workspace that have come back.", TEXT},
    {MODEL_ANNOTATION_COMPOSE_BIND, NULL, "Marks a PVC that replaces a bind mount.", FLAG},
    {PREFIX "compose-result", NULL, "The result of a Compose project's revision.", TEXT},
    {PREFIX "compose-used-by", NULL, "The last revision that used a ConfigMap or Secret.", NUMBER},
    {"compose.shoal.dev/directory", NULL, "Identifies the directory of a Compose project.", TEXT},
    {"compose.shoal.dev/earlier-directories", NULL,
     "The other directories from which a Compose service was deployed.", TEXT},
    {"compose.shoal.dev/author", NULL, "The user who has deployed a project's revision.", TEXT},
    {"compose.shoal.dev/commit", NULL, "The Git commit of a project's revision.", TEXT},
    {"compose.shoal.dev/values", NULL,
     "Who has set the values in a project's Secret, and from what.", TEXT},
    {"compose.shoal.dev/files-sent-at", NULL,
     "The revision of a service at which `shoal run` has changed its files.", TEXT},
    {"compose.shoal.dev/files-sent-from", NULL,
     "The hosts and directories that last sent files to the bind mounts in a PVC.", TEXT},
    {"compose.shoal.dev/ignored-files", NULL,
     "On a pod template, who has sent the files that Git ignores in each copy of a local path.",
     TEXT},
    {"compose.shoal.dev/local-paths", NULL,
     "The local paths that a service mounts, or a PVC holds.", TEXT},
    {"compose.shoal.dev/stopped", NULL, "Marks a stopped workload, and has its replica count.",
     NUMBER},
    {"compose.shoal.dev/image-digest", NULL,
     "On a pod template, the image that was last built or loaded again under the same name.", TEXT},
    {"compose.shoal.dev/image-volume", NULL, "The service and path of a PVC for an image's VOLUME.",
     TEXT},
    {"compose.shoal.dev/volume-name", NULL, "The `name` of the Compose volume of a PVC.", TEXT},
    {"compose.shoal.dev/project-name", NULL, "The name of a project whose label is ambiguous.",
     TEXT},
    {"restore.shoal.dev/backup", NULL, "The backup from which a PVC got its data.", TEXT},
    {MODEL_ANNOTATION_CAPACITY, NULL,
     "On a PersistentVolume: how much of the request its node provides.", TEXT},
    {"shoal.dev/first-name", NULL, "A label of a node that stays when it is renamed.", TEXT},
    {"shoal.dev/renamed-at", NULL,
     "When a node got its name, in Unix milliseconds. It binds no older local volume.", TEXT},
    {MODEL_ANNOTATION_NETWORK_NAMES, NULL, "The names of a Compose service in its networks.",
     .fits = model_network_names_are_valid,
     .expected = "words such as \"private:shop_default=db\", separated by spaces"},
    {MODEL_ANNOTATION_OFFER_NETWORK, NULL, "Lets other pods join the pod's network namespace.",
     TEXT},
    {MODEL_ANNOTATION_JOIN_NETWORK, NULL, "The offered network namespace in which a pod runs.",
     TEXT},
    {MODEL_ANNOTATION_LOCALHOST, NULL, "Opens a project's ports on 127.0.0.1 of every node.", FLAG},
    {MODEL_ANNOTATION_ADOPTING, NULL, "Marks a PVC that waits to adopt a volume.", FLAG},
    {MODEL_ANNOTATION_ATTACHED_NODE, NULL, "The node of a VolumeAttachment.", TEXT},
    {MODEL_ANNOTATION_RELEASED, NULL, "The deleted PVC of a PersistentVolume.", TEXT},
    {MODEL_ANNOTATION_PINNED_NODE, NULL, "A node that may have a PersistentVolume mounted.", TEXT},
    {MODEL_ANNOTATION_LOCAL_HTTP_PORT, NULL, "The host's HTTP port, on a Node of a local cluster.",
     TEXT},
    {MODEL_ANNOTATION_LOCAL_HTTPS_PORT, NULL,
     "The host's HTTPS port, on a Node of a local cluster.", TEXT},
    {MODEL_LABEL_RUN, NULL, "The PipelineRun of a Job or pod.", LABEL},
    {MODEL_LABEL_STEP, NULL, "The step of a Job or pod.", .fits = is_step_name,
     .expected = "the name of a step", LABEL},
    {MODEL_LABEL_SNAPSHOT_OF, NULL, "The PVC of which this one is a copy.", LABEL},
    {MODEL_LABEL_RESTORE_OF, NULL, "The PVC that a temporary one restores.", LABEL},
    {MODEL_LABEL_COMPOSE_PROJECT, NULL, "The Compose project of an object.", LABEL},
    {"compose.shoal.dev/base-name", NULL,
     "The name that a project's object has unless it is taken.", LABEL},
    {MODEL_LABEL_COMPOSE_REVISION, NULL, "The number of a project's revision.", LABEL},
    {MODEL_LABEL_COMPOSE_ONE_OFF, NULL, "Marks a pod that no Service selects.", LABEL},
    {PREFIX "build", NULL, "Marks a pod that builds an image.", LABEL},
    {PREFIX "fetch", NULL, "Marks a pod that downloads a source volume.", LABEL},
    {.name = NULL},
};
