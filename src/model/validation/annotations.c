/* Validates the annotations and labels under shoal.dev/ in every ObjectMeta, including templates,
 * because they change Shoal's behavior. Code that reads them must still tolerate any value, because
 * an older version may have stored the object. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/ascii.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "checker.h"
#include "encoding/json/json.h"
#include "formats.h"
#include "model/decode/address_pool.h"
#include "model/decode/gateway.h"
#include "model/decode/ingress.h"
#include "model/decode/service.h"
#include "model/decode/workload.h"
#include "model/object/acme.h"
#include "model/object/canary.h"
#include "model/object/revision.h"
#include "model/object/volume.h"
#include "model/object/volume_attachment.h"
#include "model/object/volume_group.h"
#include "model/object/volume_policy.h"
#include "model/pipeline/grid.h"
#include "model/pipeline/pipeline.h"
#include "model/pod/compose_settings.h"
#include "model/pod/finish_requests.h"
#include "model/pod/seed_volumes.h"
#include "model/pod/snapshot_hooks.h"
#include "model/pod/task_template.h"
#include "model/pod/ulimits.h"
#include "model/pod/user.h"
#include "model/schema/limits.h"
#include "model/units/timestamp.h"
#include "model/validation/suggest.h"

#define PREFIX "shoal.dev/"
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

static bool is_idle_seconds(const char *text)
{
    const unsigned long long seconds = is_number(text) ? strtoull(text, NULL, 10) : 0;
    return seconds > 0 && seconds <= MODEL_IDLE_CONNECTION_S_MAX;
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
    return model_ipv4_parse(text) != 0 || strcmp(text, MODEL_FLOATING_ADDRESS_AUTO) == 0;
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

static bool is_snapshot_id(const char *text)
{
    return strlen(text) == MODEL_SNAPSHOT_ID_CHARS &&
           strspn(text, "0123456789abcdef") == MODEL_SNAPSHOT_ID_CHARS;
}

/* ---- The table */

struct known {
    const char *name;
    const char *choices[2]; /* If set, the only valid values. */
    /* Validates the value if `choices` is empty. NULL accepts any string. */
    bool (*fits)(const char *value);
    const char *expected; /* The text after "must be" in the error message. */
    bool is_for_claims;
    bool is_label;
};

#define FLAG    .choices = {"true", "false"}
#define COMMAND .fits = is_hook_command, .expected = "a shell script or a JSON array of strings"
#define NUMBER  .fits = is_number, .expected = "an integer"

static const struct known table[] = {
    /* The following annotations are set by users. */
    {MODEL_ANNOTATION_PLACEMENT, .choices = {"spread", "pack"}},
    {MODEL_ANNOTATION_REBALANCE, .choices = {"always", "never"}},
    {MODEL_ANNOTATION_UNDO, FLAG},
    {MODEL_ANNOTATION_ALL_PORTS, FLAG},
    {MODEL_ANNOTATION_DOTTED_NAME, FLAG},
    {MODEL_ANNOTATION_AUTH_SERVER, FLAG},
    {MODEL_ANNOTATION_IMAGE_HEALTH_CHECK, FLAG},
    {MODEL_ANNOTATION_MAY_COMPLETE, FLAG},
    {MODEL_ANNOTATION_EXPAND_TEMPLATES, FLAG},
    {MODEL_ANNOTATION_HOSTNAME_TEMPLATE, .fits = is_hostname_template,
     .expected = "a host name with placeholders, such as \"db-{{.Task.Slot}}\""},
    {MODEL_ANNOTATION_ULIMITS, .fits = is_ulimits,
     .expected = "a list of NAME=SOFT:HARD, such as \"nofile=1024:4096,memlock=-1:-1\""},
    {PREFIX "gang", FLAG},
    {MODEL_ANNOTATION_FINISH_REQUESTS, FLAG},
    {MODEL_ANNOTATION_IDLE_CONNECTION, .fits = is_idle_seconds,
     .expected = "a number of seconds from 1 to 86400"},
    {PREFIX "restart-on-change", FLAG},
    {.name = PREFIX "service-account-issuer"},
    {MODEL_ANNOTATION_CANARY_MIRROR, FLAG},
    {MODEL_ANNOTATION_CANARY_ERRORS, .fits = is_percent,
     .expected = "a percentage of the canary's requests, such as \"5%\""},
    {MODEL_ANNOTATION_CANARY_STEPS, .fits = is_canary_steps,
     .expected = "at most 20 increasing weights, each but the last with a pause, such as \"5:10m, "
                 "25:30m, 100\""},
    {.name = MODEL_ANNOTATION_SEED_VOLUMES},
    {MODEL_ANNOTATION_COPY_FILES, .fits = is_copied_files,
     .expected = "JSON that maps mount paths to volumes, such as {\"/conf\": \"files\"}"},
    {MODEL_ANNOTATION_VOLUME_GROUP, .fits = is_volume_group,
     .expected = "the names of at most 64 PVCs, separated by commas"},
    {MODEL_ANNOTATION_USER, .fits = is_user, .expected = "CONTAINER=USER or CONTAINER=USER:GROUP"},
    {MODEL_HOOK_PRE, COMMAND},
    {MODEL_HOOK_POST, COMMAND},
    {.name = MODEL_HOOK_CONTAINER},
    {MODEL_HOOK_TIMEOUT, .fits = is_hook_timeout, .expected = "a duration of at most 10m"},
    {MODEL_ANNOTATION_RESTORE, .fits = is_snapshot_id,
     .expected = "an ID from `shoal volume snapshots`"},
    /* Shoal sets the following annotations, but they are still validated because any client that
     * can write the object can change them. */
    {MODEL_ANNOTATION_FILES, .fits = is_files,
     .expected = "JSON such as {\"to\": \"train\", \"from\": {\"prepare\": \"sha256:DIGEST\"}}; "
                 "pipelines set it from the `files` of a step"},
    {MODEL_ANNOTATION_GRID, .fits = is_grid,
     .expected = "JSON such as [{\"name\": \"rate\", \"values\": [\"0.1\"]}]; pipelines set it "
                 "from the `grid` of a step"},
    {MODEL_ANNOTATION_IMAGES, .fits = is_images,
     .expected = "CONTAINER=DIGEST pairs separated by spaces"},
    {MODEL_ANNOTATION_FLOATING_ADDRESS, .fits = is_floating_address,
     .expected = "an IPv4 address or \"" MODEL_FLOATING_ADDRESS_AUTO "\""},
    {.name = MODEL_ANNOTATION_CATCH_ALL_OWNER},
    {MODEL_ANNOTATION_ROLLOUT, .choices = {"complete", "failed"}},
    {.name = MODEL_ANNOTATION_UNDONE},
    {PREFIX "reverted-revision", NUMBER},
    {.name = MODEL_ANNOTATION_CANARY_STOPPED},
    {.name = MODEL_ANNOTATION_ACME_SERVER},
    {.name = MODEL_ANNOTATION_ACME_FINGERPRINT},
    {PREFIX "scheduled-timestamp", .fits = is_time,
     .expected = "a time such as 2030-01-31T08:00:00Z"},
    {PREFIX "configs-changed", NUMBER},
    {.name = PREFIX "config-checksum"},
    {PREFIX "fencing-token", NUMBER},
    {PREFIX "slot", NUMBER},
    {PREFIX "idle-replicas", NUMBER},
    {PREFIX "adopted", FLAG},
    {PREFIX "leased-name", FLAG},
    {PREFIX "written-by-tenant", FLAG},
    {PREFIX "granted-by-tenant", FLAG},
    {.name = PREFIX "written-by"},
    {.name = PREFIX "pending-owners"},
    {.name = PREFIX "delete-when-scaled"},
    {.name = PREFIX "delete-when-scaled-version"},
    {PREFIX "compose-bind", FLAG},
    {.name = PREFIX "compose-result"},
    {PREFIX "compose-used-by", NUMBER},
    {MODEL_ANNOTATION_ADOPTING, FLAG},
    {.name = MODEL_ANNOTATION_ATTACHED_NODE},
    {.name = MODEL_ANNOTATION_RELEASED},
    {.name = MODEL_ANNOTATION_PINNED_NODE},
    /* `model_check_volume_policy` checks the values of these. */
    {MODEL_VOLUME_REPLICAS, .is_for_claims = true},
    {MODEL_VOLUME_REPLICATION_INTERVAL, .is_for_claims = true},
    {MODEL_VOLUME_FAILOVER, .is_for_claims = true},
    {MODEL_VOLUME_FAILOVER_MAX_AGE, .is_for_claims = true},
    {MODEL_VOLUME_FAILOVER_OUTAGE_DELAY, .is_for_claims = true},
    {MODEL_VOLUME_SNAPSHOT_SCHEDULE, .is_for_claims = true},
    {MODEL_VOLUME_SNAPSHOT_KEEP, .is_for_claims = true},
    {MODEL_VOLUME_SNAPSHOT_FREEZE, .is_for_claims = true},
    {MODEL_VOLUME_FILESYSTEM, .is_for_claims = true},
    {MODEL_VOLUME_BACKUP, .is_for_claims = true},
    /* The following entries are labels, whose syntax has already been validated. */
    {PREFIX "user-namespaces", .is_label = true},
    {PREFIX "metadata-service", .is_label = true},
    {MODEL_LABEL_RUN, .is_label = true},
    {MODEL_LABEL_STEP, .fits = is_step_name, .expected = "the name of a step", .is_label = true},
    {MODEL_LABEL_SNAPSHOT_OF, .is_label = true},
    {MODEL_LABEL_RESTORE_OF, .is_label = true},
    {MODEL_LABEL_COMPOSE_PROJECT, .is_label = true},
    {MODEL_LABEL_COMPOSE_REVISION, .is_label = true},
};

static bool is_in_claim(const struct model_checker *checker)
{
    const struct model_check_frame *frame = checker->frame;
    while (frame != NULL && frame->schema->check != model_check_claim)
        frame = frame->parent;
    return frame != NULL;
}

static void check_value(struct model_checker *checker, const struct known *known, const char *value,
                        const struct model_path *path)
{
    const char *const *choices = known->choices;
    if (choices[0] != NULL && strcmp(value, choices[0]) != 0 && strcmp(value, choices[1]) != 0)
        model_check_report(checker, path, MODEL_REASON_NOT_SUPPORTED,
                           "unsupported value '%.*s': must be %s or %s", MODEL_SHOWN_CHARS_MAX,
                           value, choices[0], choices[1]);
    else if (known->fits != NULL && !known->fits(value))
        model_check_report(checker, path, MODEL_REASON_INVALID, "must be %s", known->expected);
    else if (known->is_for_claims && !is_in_claim(checker))
        model_check_warn(checker, path,
                         "ignored: set it on a PVC, or in the parameters of a StorageClass");
}

/* Warns about an unknown shoal.dev/ key. It is not an error, because a newer Shoal version may have
 * set it. */
static void warn_unknown(struct model_checker *checker, const char *name, bool is_label,
                         const struct model_path *path)
{
    struct model_nearest nearest;
    model_nearest_init(&nearest, name + strlen(PREFIX));
    bool is_shown = checker->warnings_kept < MODEL_ISSUES_PER_DOCUMENT_MAX;
    for (size_t i = 0; i < MODEL_COUNT(table) && is_shown; i++)
        if (table[i].is_label == is_label)
            model_nearest_offer(&nearest, table[i].name + strlen(PREFIX));
    const char *what = is_label ? "label" : "annotation";
    if (nearest.best != NULL)
        model_check_warn(checker, path, "ignored: unknown %s; did you mean " PREFIX "%s?", what,
                         nearest.best);
    else
        model_check_warn(checker, path, "ignored: unknown %s", what);
}

static void check_map(struct model_checker *checker, json_t *map, bool is_label,
                      const struct model_path *path)
{
    JSON_OBJECT_FOREACH (name, value, map) {
        size_t i = 0;
        if (strncasecmp(name, PREFIX, strlen(PREFIX)) != 0)
            continue;
        while (i < MODEL_COUNT(table) &&
               (table[i].is_label != is_label || strcmp(table[i].name, name) != 0))
            i++;
        if (i < MODEL_COUNT(table))
            check_value(checker, &table[i], json_text(value), MODEL_PATH_MAP_KEY(path, name));
        else
            warn_unknown(checker, name, is_label, MODEL_PATH_MAP_KEY(path, name));
    }
}

void model_check_annotations(struct model_checker *checker, const json_t *metadata,
                             const struct model_path *path)
{
    check_map(checker, json_object_get(metadata, "annotations"), false,
              MODEL_PATH_KEY(path, "annotations"));
    check_map(checker, json_object_get(metadata, "labels"), true, MODEL_PATH_KEY(path, "labels"));
}
