#include "model/object/volume_policy.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "model/encoding/json_parser.h"
#include "model/pod/compose_settings.h"
#include "model/units/timestamp.h"
#include "src/model/kinds/common.h"

/* Each refresh of a replica freezes the volume's pods for a moment, so very short intervals would
 * do more harm than good. */
#define INTERVAL_MS_MIN     5000
#define INTERVAL_MS_MAX     (UINT64_C(7) * 24 * 3600 * 1000)
#define INTERVAL_MS_DEFAULT 60000
/* The default leaves time for the thaw itself, so that no pod stops for a whole second. */
#define FREEZE_MS_DEFAULT 900
#define FREEZE_MS_MAX     30000
/* This much data can be compared during a freeze. It is also the size that a Compose volume gets
 * without asking, so it is not enforced. */
#define DIRECTORY_BYTES_MAX ((uint64_t)1 << 30)
#define KEEP_DEFAULT        7
/* By default, a failover accepts a replica that has missed one or two refreshes. */
#define FAILOVER_AGE_INTERVALS 3
#define FAILOVER_AGE_MS_MAX    (UINT64_C(365) * 24 * 3600 * 1000)
/* Enough for a server that tests its memory and checks its file systems after a power failure. */
#define OUTAGE_DELAY_MS_DEFAULT (15 * 60 * 1000)

static int parse_count(const char *text, uint32_t min, uint32_t max, uint32_t *ret_count,
                       struct error *error)
{
    int64_t count = 0;
    if (!model_number_parse(text, strlen(text), &count) || count < min || count > max)
        return error_set(error, ERROR_INVALID, "must be a number from %u to %u", min, max);
    *ret_count = (uint32_t)count;
    return 0;
}

static int parse_choice(const char *text, const char *yes, const char *no, bool *ret_choice,
                        struct error *error)
{
    if (!string_equal(text, yes) && !string_equal(text, no))
        return error_set(error, ERROR_INVALID, "must be \"%s\" or \"%s\"", yes, no);
    *ret_choice = string_equal(text, yes);
    return 0;
}

static int parse_replicas(const char *text, struct model_volume_policy *policy, struct error *error)
{
    if (parse_count(text, 0, MODEL_VOLUME_REPLICAS_MAX, &policy->replicas, error) < 0)
        return -1;
    policy->sets_replicas = true;
    return 0;
}

static int parse_interval(const char *text, struct model_volume_policy *policy, struct error *error)
{
    uint64_t ms = 0;
    struct error ignored = ERROR_INIT;
    if (duration_parse(text, &ms, &ignored) < 0 || ms < INTERVAL_MS_MIN || ms > INTERVAL_MS_MAX)
        return error_set(error, ERROR_INVALID, "must be a duration from 5s to 7d, such as \"30s\"");
    policy->replication_interval_ms = ms;
    return 0;
}

static int parse_failover(const char *text, struct model_volume_policy *policy, struct error *error)
{
    return parse_choice(text, "automatic", "manual", &policy->fails_over, error);
}

static int parse_failover_seconds(const char *text, struct model_volume_policy *policy,
                                  struct error *error)
{
    return parse_count(text, MODEL_LEASE_S_MIN, MODEL_LEASE_S_MAX, &policy->failover_s, error);
}

static int parse_failover_limit(const char *text, uint64_t *ret_ms, struct error *error)
{
    uint64_t ms = 0;
    struct error ignored = ERROR_INIT;
    if (duration_parse(text, &ms, &ignored) < 0 || ms < INTERVAL_MS_MIN || ms > FAILOVER_AGE_MS_MAX)
        return error_set(error, ERROR_INVALID,
                         "must be a duration from 5s to 365d, such as \"5m\"");
    *ret_ms = ms;
    return 0;
}

static int parse_failover_age(const char *text, struct model_volume_policy *policy,
                              struct error *error)
{
    return parse_failover_limit(text, &policy->failover_age_ms_max, error);
}

static int parse_outage_delay(const char *text, struct model_volume_policy *policy,
                              struct error *error)
{
    return parse_failover_limit(text, &policy->outage_delay_ms, error);
}

/* An empty annotation turns off the schedule of the StorageClass. */
static int parse_schedule(const char *text, struct model_volume_policy *policy, struct error *error)
{
    struct model_schedule schedule = {.zone = NULL};
    if (text[0] != '\0' && model_schedule_parse(text, &schedule, error) < 0)
        return -1;
    policy->has_snapshot_schedule = text[0] != '\0';
    policy->snapshot_schedule = schedule;
    return 0;
}

static int parse_keep(const char *text, struct model_volume_policy *policy, struct error *error)
{
    if (parse_count(text, 0, MODEL_VOLUME_SNAPSHOT_KEEP_MAX, &policy->snapshot_keep, error) < 0)
        return -1;
    policy->sets_snapshot_keep = true;
    return 0;
}

static int parse_backup(const char *text, struct model_volume_policy *policy, struct error *error)
{
    if (parse_choice(text, "true", "false", &policy->backs_up, error) < 0)
        return -1;
    policy->sets_backup = true;
    return 0;
}

static int parse_freeze(const char *text, struct model_volume_policy *policy, struct error *error)
{
    uint64_t ms = 0;
    if (duration_parse(text, &ms, &ERROR_INIT) < 0 || ms < FREEZE_MS_DEFAULT || ms > FREEZE_MS_MAX)
        return error_set(error, ERROR_INVALID,
                         "must be a duration from 900ms to 30s, such as \"5s\"");
    policy->freeze_ms_max = (uint32_t)ms;
    return 0;
}

static int parse_filesystem(const char *text, struct model_volume_policy *policy,
                            struct error *error)
{
    static const char *const names[] = {[MODEL_FILESYSTEM_AUTO] = "auto",
                                        [MODEL_FILESYSTEM_DEDICATED] = "dedicated",
                                        [MODEL_FILESYSTEM_HOST] = "host"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (string_equal(text, names[i])) {
            policy->filesystem = (enum model_filesystem)i;
            return 0;
        }
    return error_set(error, ERROR_INVALID, "must be \"auto\", \"dedicated\" or \"host\"");
}

static const struct setting {
    const char *name;
    /* Leaves `policy` unchanged if it fails. */
    int (*parse)(const char *text, struct model_volume_policy *policy, struct error *error);
} settings[] = {
    {MODEL_VOLUME_REPLICAS, parse_replicas},
    {MODEL_VOLUME_REPLICATION_INTERVAL, parse_interval},
    {MODEL_VOLUME_FAILOVER, parse_failover},
    {MODEL_VOLUME_FAILOVER_SECONDS, parse_failover_seconds},
    {MODEL_VOLUME_SNAPSHOT_SCHEDULE, parse_schedule},
    {MODEL_VOLUME_SNAPSHOT_KEEP, parse_keep},
    {MODEL_VOLUME_SNAPSHOT_FREEZE, parse_freeze},
    {MODEL_VOLUME_FILESYSTEM, parse_filesystem},
    {MODEL_VOLUME_BACKUP, parse_backup},
    {MODEL_VOLUME_FAILOVER_MAX_AGE, parse_failover_age},
    {MODEL_VOLUME_FAILOVER_OUTAGE_DELAY, parse_outage_delay},
};

/* ---- Validation */

size_t model_check_volume_policy(struct model_checker *checker, const json_t *map,
                                 const struct model_path *path)
{
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(settings); i++) {
        const char *text = json_string_value(json_object_get(map, settings[i].name));
        struct model_volume_policy policy;
        struct error error = ERROR_INIT;
        count += text != NULL;
        if (text != NULL && settings[i].parse(text, &policy, &error) < 0)
            model_check_ratcheted(checker, MODEL_PATH_KEY(path, settings[i].name),
                                  MODEL_REASON_INVALID, "%s", error.message);
    }
    return count;
}

/* ---- Decoding */

uint32_t model_lease_ms(int64_t seconds)
{
    return 1000 * (seconds < MODEL_LEASE_S_MIN   ? MODEL_LEASE_S_MIN
                   : seconds > MODEL_LEASE_S_MAX ? MODEL_LEASE_S_MAX
                                                 : (uint32_t)seconds);
}

bool model_claim_class_key(const struct kube_persistent_volume_claim *claim,
                           char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    const char *name = claim->spec->storage_class_name;
    bool named = name[0] != '\0' && model_key_set(&key, MODEL_KIND_STORAGECLASS, "", name);
    if (named)
        model_key_format(&key, ret_key);
    return named;
}

static void apply(const struct model_pairs *map, struct model_volume_policy *policy)
{
    for (size_t i = 0; i < ARRAY_LENGTH(settings); i++) {
        const char *text = model_pairs_get(map, settings[i].name);
        struct error ignored = ERROR_INIT;
        if (text != NULL)
            (void)settings[i].parse(text, policy, &ignored);
    }
}

void model_volume_policy_decode(const struct kube_persistent_volume_claim *claim,
                                const struct kube_storage_class *class,
                                struct model_volume_policy *ret_policy)
{
    *ret_policy = (struct model_volume_policy){.replication_interval_ms = INTERVAL_MS_DEFAULT,
                                               .outage_delay_ms = OUTAGE_DELAY_MS_DEFAULT,
                                               .snapshot_keep = KEEP_DEFAULT,
                                               .freeze_ms_max = FREEZE_MS_DEFAULT,
                                               .backs_up = true};
    ret_policy->is_for_compose =
        model_pairs_get(&claim->metadata->labels, MODEL_LABEL_COMPOSE_PROJECT) != NULL;
    apply(&class->parameters, ret_policy);
    apply(&claim->metadata->annotations, ret_policy);
    if (ret_policy->failover_age_ms_max == 0)
        ret_policy->failover_age_ms_max =
            FAILOVER_AGE_INTERVALS * ret_policy->replication_interval_ms;
}

/* A dedicated file system is slower than a directory, so only the PVC or its StorageClass can ask
 * for one. The cluster's backups do not. */
struct model_volume_storage model_volume_storage_of(const struct model_volume_policy *policy,
                                                    uint64_t size_bytes, bool has_backups)
{
    const bool is_large = size_bytes > DIRECTORY_BYTES_MAX;
    const bool is_copied = policy->replicas > 0 || policy->has_snapshot_schedule ||
                           (policy->backs_up && policy->sets_backup);
    /* A Compose volume has this size even if its StorageClass asks for a file system. */
    const bool is_limit = !policy->is_for_compose || size_bytes != DIRECTORY_BYTES_MAX;
    if (policy->filesystem == MODEL_FILESYSTEM_DEDICATED)
        return (struct model_volume_storage){.is_dedicated = true,
                                             .is_advised = true,
                                             .is_limit = is_limit,
                                             .conversion = MODEL_CONVERSION_NOW};
    if (policy->filesystem == MODEL_FILESYSTEM_HOST)
        return (struct model_volume_storage){.is_limit = is_large};
    return (struct model_volume_storage){
        .is_dedicated = is_large && is_copied,
        .is_advised = is_large && (is_copied || (has_backups && policy->backs_up)),
        .is_limit = is_large,
        .conversion = is_copied ? MODEL_CONVERSION_IF_NEEDED : MODEL_CONVERSION_NEVER};
}
